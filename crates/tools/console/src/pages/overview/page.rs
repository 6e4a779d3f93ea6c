//! Puts the overview together.

use maud::{Markup, html};

use super::{events, figures, health, overload, picture};
use crate::pages::groups;
use crate::pages::topic::traffic;
use crate::problem::Answer;
use crate::sampler::Snapshot;
use crate::ui::chart::{Chart, Unit};
use crate::ui::{Card, Page, Section};
use crate::visit::Visit;

/// The overview.
pub(crate) async fn page(visit: &Visit) -> Page {
    let latest = visit.viewer.sampler.latest().await;
    let mut page = Page::new(Section::Overview, "Overview");
    let chart = match &latest {
        Ok(snapshot) => chart(visit, snapshot).await,
        Err(_) => html! {},
    };
    let body = body(visit, &mut page, &latest.as_deref().map_err(Clone::clone), chart);
    page.body(body)
}

async fn chart(visit: &Visit, snapshot: &Snapshot) -> Markup {
    const LABEL: &str = "Records a second";
    let traffic = traffic::load(visit, snapshot, None).await;
    let line = Chart::new(LABEL, Unit::RecordsPerSecond, &traffic.points);
    let line = traffic
        .by_record_time_until
        .map_or(line, |until| line.earlier(until, "by record time"));
    Card::new(LABEL).aside("without internal topics").with(line)
}

fn body(visit: &Visit, page: &mut Page, latest: &Answer<&Snapshot>, chart: Markup) -> Markup {
    let part = |render: &dyn Fn(&Snapshot) -> Markup| latest.as_ref().map(|it| render(it)).unwrap_or_default();
    let headline = match latest {
        Ok(snapshot) => health::headline(snapshot),
        Err(problem) => Card::default().with(problem),
    };
    html! {
        (page.live("headline", headline))
        (page.live("overload", part(&overload::card)))
        (page.live("troubled-groups", part(&groups::needing_care)))
        (page.live("figures", part(&figures::figures)))
        div.overview {
            (page.live("problems", part(&health::problems)))
            (page.live("picture", part(&|snapshot| picture::picture(visit, snapshot))))
            (page.live("events", part(&events::events)))
            (page.live("traffic", chart))
        }
    }
}
