//! The stage that polls the newest events of the cluster's own list, for the overview.

use std::sync::Arc;
use std::time::Duration;

use admin::cluster::events::{KINDS, RecentEvents, events_call, events_in};
use admin::connection::Cluster;
use anyhow::Result;
use futures::FutureExt as _;
use wire::OwnCall as _;

use super::link::Link;
use super::stage::Stage;
use crate::problem::Problem;

/// The shortest pause of the stage.
pub(super) const PAUSE_MIN: Duration = Duration::from_millis(250);
/// A broker that is silent for this long is left for another one.
const PATIENCE: Duration = Duration::from_secs(2);
const EVENTS_MAX: u32 = 8;

/// Polls while there is a visitor.
pub(super) async fn run(mut stage: Stage) {
    let mut link = Link::default();
    loop {
        let snapshot = stage.next().await;
        let asked = link.ask(stage.connection(), snapshot.brokers(), PATIENCE, |it| ask(it).boxed());
        let answer = asked.await.map_err(Problem::from);
        stage.worked(answer.as_ref().map_or(Duration::ZERO, |(_, work)| *work));
        let answer = answer.map(|(recent, _)| recent.map(Arc::new));
        if !matches!((&snapshot.kept_events, &answer), (Some(Ok(old)), Ok(new)) if old == new) {
            stage.publish(|snapshot| snapshot.kept_events = Some(answer));
        }
    }
}

/// Changes of ISRs are left out. After a restart they would fill the short list, and the picture shows them.
async fn ask(cluster: &mut Cluster) -> Result<Option<RecentEvents>> {
    let mut kinds = KINDS.map(|(name, _)| name).to_vec();
    kinds.retain(|name| *name != "isr");
    let request = events_call(0, &kinds, EVENTS_MAX).request();
    events_in(&cluster.call(&request).await?)
}
