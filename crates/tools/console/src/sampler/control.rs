//! The two stages that ask any one broker. The first gets the fenced brokers, the quorum and the reassignments. The
//! second gets what rarely changes: each topic's min ISR, and the releases.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use admin::cluster::{NodeDescription, Versions, describe_brokers, is_leaderless};
use admin::connection::Cluster;
use admin::groups::TopicPartition;
use admin::partitions::{Reassignment, all_reassignments};
use admin::quorum::{QuorumDescription, describe_quorum};
use admin::topics::min_isr_of;
use anyhow::Result;
use futures::FutureExt as _;

use super::link::Link;
use super::stage::Stage;
use super::topology::Topology;
use crate::problem::{Answer, Problem};

/// The shortest pause of the first stage.
pub(super) const PAUSE_MIN: Duration = Duration::from_millis(500);
/// The shortest pause of the second stage.
pub(super) const SETTINGS_PAUSE_MIN: Duration = Duration::from_secs(3);
/// A broker that is silent for this long is left for another one. It may be waiting for the election of a controller.
const PATIENCE: Duration = Duration::from_secs(3);

/// What the controller knows.
#[derive(Debug)]
pub(super) struct Control {
    /// The registered brokers, including fenced ones.
    pub(super) brokers: Vec<NodeDescription>,
    pub(super) quorum: Answer<QuorumDescription>,
    /// Whether `quorum` has failed because no controller is active.
    pub(super) is_leaderless: bool,
    pub(super) moves: Answer<BTreeMap<TopicPartition, Reassignment>>,
}

/// Polls the controller's state while there is a visitor.
pub(super) async fn run(mut stage: Stage) {
    let mut link = Link::default();
    loop {
        let snapshot = stage.next().await;
        let asked = link.ask(stage.connection(), snapshot.brokers(), PATIENCE, |it| ask(it).boxed());
        let (control, work) = asked.await.unwrap_or_else(|error| {
            let problem = Problem::from(error);
            let control = Control {
                brokers: Vec::new(),
                quorum: Err(problem.clone()),
                is_leaderless: false,
                moves: Err(problem),
            };
            (control, Duration::ZERO)
        });
        stage.worked(if control.quorum.is_ok() { work } else { Duration::ZERO });
        stage.back_off_if_denied(control.quorum.as_ref().err());
        stage.publish_health(|snapshot| snapshot.control = Some(Arc::new(control)));
    }
}

async fn ask(cluster: &mut Cluster) -> Result<Control> {
    let brokers = describe_brokers(cluster).await?.nodes;
    let quorum = describe_quorum(cluster).await;
    let is_leaderless = quorum.as_ref().is_err_and(is_leaderless);
    let quorum = quorum.map_err(Problem::from);
    // The same ACL and the same controller are behind both requests, so a second wait would be in vain.
    let moves = match &quorum {
        Ok(_) => all_reassignments(cluster).await.map_err(Problem::from),
        Err(_) if is_leaderless => Err(Problem::failed("Only an active controller knows the running moves.")),
        Err(problem) => Err(problem.clone()),
    };
    Ok(Control {
        brokers,
        quorum,
        is_leaderless,
        moves: moves.map(|moves| moves.into_iter().map(|one| (one.place(), one)).collect()),
    })
}

/// Polls the min ISRs and the releases while there is a visitor.
pub(super) async fn run_settings(mut stage: Stage) {
    let mut link = Link::default();
    loop {
        let snapshot = stage.next().await;
        let asked = link.ask(stage.connection(), snapshot.brokers(), PATIENCE, |it| {
            min_isrs(it, Arc::clone(&snapshot.topology)).boxed()
        });
        let min_isrs = asked.await.map_err(Problem::from);
        stage.worked(min_isrs.as_ref().map_or(Duration::ZERO, |(_, work)| *work));
        stage.back_off_if_denied(min_isrs.as_ref().err());
        stage.publish_health(|snapshot| snapshot.min_isrs = Some(min_isrs.map(|(found, _)| Arc::new(found))));
        let asked = link.ask(stage.connection(), snapshot.brokers(), PATIENCE, |it| {
            Versions::ask_one(it).boxed()
        });
        let versions = asked.await.map(|(found, _)| found.map(Arc::new)).map_err(Problem::from);
        stage.back_off_if_denied(versions.as_ref().err());
        stage.publish(|snapshot| snapshot.versions = Some(versions));
    }
}

async fn min_isrs(cluster: &mut Cluster, topology: Arc<Topology>) -> Result<BTreeMap<String, usize>> {
    min_isr_of(cluster, &topology.topics).await
}
