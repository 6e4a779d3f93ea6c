//! Answers the requests that only read.

use axum::http::StatusCode;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse as _, Response};
use futures::future::join;
use maud::Markup;

use super::responses;
use super::visitor::Visitor;
use crate::problem::Problem;
use crate::sampler::Broker;
use crate::ui::shell::{self, Surroundings};
use crate::url::{DIALOG, RECORD};
use crate::visit::Visit;
use crate::{changes, messages, pages};

/// The most links to the consoles of other nodes.
const OTHER_CONSOLES_MAX: usize = 5;

/// A page with the dialog or side panel that its URL opens.
pub(super) async fn page(visitor: &Visitor) -> Response {
    with_overlay(visitor, Box::pin(overlay(&visitor.visit()))).await
}

/// The page below `overlay`, or only the overlay if the script has asked for it.
pub(super) async fn with_overlay(visitor: &Visitor, overlay: impl Future<Output = Option<Markup>>) -> Response {
    if visitor.caller.wants_overlay {
        return responses::markup(StatusCode::OK, overlay.await.unwrap_or_default());
    }
    // The page gets the URL that its event stream gets, so that its links don't keep the overlay open.
    let mut visit = visitor.visit();
    visit.url = visit.url.page();
    let (Some(page), overlay) = join(pages::page(&visit), overlay).await else {
        return responses::not_found();
    };
    let around = Surroundings {
        overlay,
        notice: visitor.session.as_ref().and_then(|it| it.notice.lock().take()),
        can_sign_out: visitor.is_signed_in(),
        other_consoles: other_consoles(visitor),
    };
    responses::markup(StatusCode::OK, shell::document(&visit, &page, &around))
}

/// The results of the palette.
pub(super) async fn matches(visitor: &Visitor) -> Response {
    responses::markup(StatusCode::OK, pages::find::results(&visitor.visit()).await)
}

/// A record's key or value. The browser saves it, and never shows it as a page.
pub(super) async fn download(visitor: &Visitor) -> Response {
    match messages::download(&visitor.visit()).await {
        Ok((name, bytes)) => {
            let plain = |it: char| {
                if it.is_ascii_alphanumeric() || ".-".contains(it) {
                    it
                } else {
                    '_'
                }
            };
            let name: String = name.chars().map(plain).collect();
            let headers = [
                (CONTENT_TYPE, "application/octet-stream".to_owned()),
                (CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")),
            ];
            (headers, bytes).into_response()
        }
        Err(problem) => {
            let status = match problem {
                Problem::Denied(_) => StatusCode::FORBIDDEN,
                Problem::Missing(_) => StatusCode::NOT_FOUND,
                Problem::Unreachable(_) | Problem::Failed(_) => StatusCode::BAD_GATEWAY,
            };
            responses::message(status, "The download has failed", &problem.to_string())
        }
    }
}

async fn overlay(visit: &Visit) -> Option<Markup> {
    if visit.url.get(DIALOG).is_some() {
        changes::dialog(visit).await
    } else if visit.url.get(RECORD).is_some() {
        messages::panel(visit).await
    } else {
        None
    }
}

/// Kafka's protocol doesn't tell where consoles are. If the browser has reached this node by its advertised host, the
/// other nodes most likely have theirs at the same port.
fn other_consoles(visitor: &Visitor) -> Vec<(i32, String)> {
    let (settings, asked) = (&visitor.caller.site.settings, &visitor.caller.host);
    let is_asked = |broker: &Broker| broker.host.eq_ignore_ascii_case(asked.host().trim_matches(['[', ']']));
    let brokers = visitor.account.viewer.sampler.status().brokers;
    let Some(port) = asked
        .port_u16()
        .filter(|_| settings.is_in_node && brokers.iter().any(is_asked))
    else {
        return Vec::new();
    };
    let others = brokers.iter().filter(|broker| !is_asked(broker));
    let link = |broker: &Broker| admin::connection::host_port(&broker.host, port.into());
    let links = others.map(|broker| (broker.id, format!("{}://{}/", settings.scheme(), link(broker))));
    links.take(OTHER_CONSOLES_MAX).collect()
}
