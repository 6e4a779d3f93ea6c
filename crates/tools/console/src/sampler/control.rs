//! The two stages that ask any one broker. The first gets the fenced brokers, the quorum and the reassignments. The
//! second gets what rarely changes: each topic's min ISR, and the releases.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use admin::cluster::{NodeDescription, Survey, Versions, describe_brokers, is_leaderless, unsampled_care};
use admin::connection::{Cluster, Connection};
use admin::groups::TopicPartition;
use admin::partitions::{Reassignment, all_reassignments};
use admin::quorum::{QuorumDescription, describe_quorum};
use admin::topics::min_isr_of;
use anyhow::Result;
use futures::FutureExt as _;
use tokio::task::JoinSet;
use tokio::time::Instant;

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
/// The time between two surveys of the fenced brokers.
const SURVEY_INTERVAL: Duration = Duration::from_secs(5);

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
    let (mut link, mut fenced) = (Link::default(), FencedBrokers::default());
    loop {
        let snapshot = stage.next().await;
        let asked = link.ask(stage.connection(), snapshot.brokers(), PATIENCE, |it| ask(it).boxed());
        let (mut control, work) = asked.await.unwrap_or_else(|error| {
            let problem = Problem::from(error);
            let control = Control {
                brokers: Vec::new(),
                quorum: Err(problem.clone()),
                is_leaderless: false,
                moves: Err(problem),
            };
            (control, Duration::ZERO)
        });
        let cluster_id = snapshot.topology.cluster_id.as_deref().unwrap_or_default();
        let mut cut_off = fenced.cut_off(stage.connection(), cluster_id, &control.brokers);
        if control.is_leaderless {
            let survey = Survey::of(stage.connection(), cluster_id, &control.brokers).await;
            if let Some((_, mut informed)) = survey.informed
                && let Ok(answer) = ask(&mut informed).await
            {
                control = answer;
                link.move_to(informed);
            }
            cut_off = survey.cut_off;
        }
        for broker in &mut control.brokers {
            broker.cut_off = cut_off.contains(&broker.id);
        }
        stage.worked(if control.quorum.is_ok() { work } else { Duration::ZERO });
        stage.back_off_if_denied(control.quorum.as_ref().err());
        stage.publish_health(|snapshot| snapshot.control = Some(Arc::new(control)));
    }
}

/// Finds out which fenced brokers still run. It asks in the background, because a dead machine would delay each poll.
#[derive(Default)]
struct FencedBrokers {
    running: JoinSet<BTreeSet<i32>>,
    began: Option<Instant>,
    cut_off: BTreeSet<i32>,
}

impl FencedBrokers {
    /// The result of the last survey. Starts the next one when it is due.
    fn cut_off(&mut self, connection: &Connection, cluster_id: &str, brokers: &[NodeDescription]) -> BTreeSet<i32> {
        let fenced = Vec::from_iter(brokers.iter().filter(|it| it.fenced == Some(true)).cloned());
        if let Some(Ok(cut_off)) = self.running.try_join_next() {
            self.cut_off = cut_off;
        }
        self.cut_off.retain(|id| fenced.iter().any(|broker| broker.id == *id));
        let is_due = self.began.is_none_or(|began| began.elapsed() >= SURVEY_INTERVAL);
        if is_due && self.running.is_empty() && !fenced.is_empty() {
            let (connection, cluster_id) = (connection.clone(), cluster_id.to_owned());
            self.began = Some(Instant::now());
            self.running
                .spawn(async move { Survey::of(&connection, &cluster_id, &fenced).await.cut_off });
        }
        self.cut_off.clone()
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

/// Polls the min ISRs, the releases and the rarer problems while there is a visitor.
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
        let asked = link.ask(stage.connection(), snapshot.brokers(), PATIENCE, |it| {
            unsampled_care(it).boxed()
        });
        let care = asked.await.map(|(found, _)| found).map_err(Problem::from);
        stage.publish_health(|snapshot| snapshot.more_care = Some(care));
    }
}

async fn min_isrs(cluster: &mut Cluster, topology: Arc<Topology>) -> Result<BTreeMap<String, usize>> {
    min_isr_of(cluster, &topology.topics).await
}
