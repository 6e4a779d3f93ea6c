//! The phases of a run, and the steps that random and scripted runs share.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use metadata::proto::Finding;
use types::{ErrorCode, PartitionIndex, TopicIdPartition};

use super::administrator::{Action, Administrator};
use super::copies::Copies;
use super::identities::DamagedIdentity;
use super::ledger::{SharedLedger, Stage};
use super::producer::Producer;
use super::reader::Reader;
use super::undoer::Undoer;
use crate::clients::Client;
use crate::fabric::NodeId;
use crate::invariants::Violation;
use crate::run::Report;
use crate::transactions::Router;
use crate::world::{Scenario, Workload, World};

/// The brokers' settings. Runs are short, so all background work comes early. Small indexes get entries, too.
const SETTINGS: &str = "log.dirs=/data,/more\n\
    offsets.topic.num.partitions=1\n\
    transaction.state.log.num.partitions=1\n\
    log.index.interval.bytes=300\n\
    log.retention.check.interval.ms=500\n\
    log.segment.delete.delay.ms=300\n\
    log.flush.start.offset.checkpoint.interval.ms=800\n\
    klamm.log.scrub.interval.ms=3000\n";

/// The state of this workload.
#[derive(Debug, Default)]
pub(crate) struct Keeping {
    pub(super) ledger: SharedLedger,
    pub(super) copies: Copies,
    /// The hosts whose files were harmed or restored. They may set logs aside.
    pub(super) damaged_hosts: BTreeSet<NodeId>,
    /// The hosts whose metadata files were harmed. They may exit, and the operator then empties their metadata log.
    pub(super) damaged_voters: BTreeSet<NodeId>,
    /// The offset indexes that were harmed, each with its host.
    pub(super) harmed_indexes: BTreeSet<(NodeId, PathBuf)>,
    /// The replicas whose newest segment was cut between two batches. Only the checkpointed high watermark shows that.
    pub(super) cut_logs: BTreeSet<(NodeId, TopicIdPartition)>,
    pub(super) identities: Vec<DamagedIdentity>,
    /// The partitions for which the administrator has requested `min.insync.replicas=1`.
    pub(super) lowered_min_isr: BTreeSet<String>,
    /// Whether all metadata was emptied, or the operator has rolled a voter's volume back in place.
    pub(super) may_lose_metadata: bool,
    /// Whether committed metadata is lost. From then on only the records on the disks are checked.
    pub(crate) has_lost_metadata: bool,
    /// Whether the nodes start with `klamm.accept.metadata.loss=true`.
    pub(super) accepts_loss: bool,
    /// Whether the cluster loses all metadata once it is at rest, and its topics are then rescued.
    pub(super) ends_with_rescue: bool,
    /// The hosts and paths of the logs that were set aside before that loss.
    pub(super) aside_before: BTreeSet<(NodeId, String)>,
}

impl Keeping {
    /// The settings of a node that starts now.
    pub(crate) fn settings(&self) -> String {
        format!("{SETTINGS}klamm.accept.metadata.loss={}\n", self.accepts_loss)
    }

    /// Adds this workload's numbers to a report.
    pub(crate) fn count(&self, report: &mut Report) {
        let ledger = self.ledger.lock();
        let in_stage = |stage| ledger.transactions.iter().filter(|it| **it == stage).count();
        report.faults.extend(&ledger.undo.counts);
        report.acked += ledger.acked;
        report.consumed += ledger.consumed;
        report.commits += in_stage(Stage::Committed);
        report.aborts += in_stage(Stage::Uncommitted);
    }
}

impl Scenario {
    /// The scenario for this seed with damaged files, lost metadata and an administrator.
    #[must_use]
    pub fn with_keeping(seed: u64) -> Self {
        Self {
            workload: Workload::Keeping,
            churn: false,
            ..Self::from_seed(seed)
        }
    }
}

/// Runs the phases. A cluster forms, and `middle` creates topics, runs clients and injects faults. Then the cluster must
/// come to rest.
pub(crate) fn live(world: &mut World, middle: fn(&mut World) -> Result<(), Violation>) -> Result<(), Violation> {
    world.wait("the cluster did not form", |world| {
        let image = world.invariants.newest();
        image.is_some_and(|image| image.brokers().filter(|broker| !broker.fenced).count() == world.hosts.len())
    })?;
    match middle(world).and_then(|()| world.come_to_rest()) {
        Err(violation) if world.is_loss_of_metadata(&violation) => world.outlive_metadata(&violation),
        Ok(()) if world.keeping.ends_with_rescue => world.lose_metadata_at_rest(),
        outcome => outcome,
    }
}

impl World {
    pub(super) fn producer(&mut self, transactional_id: Option<&'static str>) -> Producer {
        let ledger = Arc::clone(&self.keeping.ledger);
        Producer::new(self.clients.clone(), ledger, self.seed(), transactional_id)
    }

    pub(super) fn reader(&mut self) -> Reader {
        Reader::new(self.clients.clone(), Arc::clone(&self.keeping.ledger), self.seed())
    }

    pub(super) fn administrator(&mut self) -> Administrator {
        Administrator {
            client: Client::new(self.clients.clone(), self.seed()),
            ledger: Arc::clone(&self.keeping.ledger),
        }
    }

    pub(super) fn undoer(&mut self) -> Undoer {
        Undoer {
            connection: self.connection(),
            router: Router::new(self.clients.clone(), self.seed()).expecting(&[ErrorCode::UnknownTopicId]),
            administrator: self.administrator(),
            ledger: Arc::clone(&self.keeping.ledger),
        }
    }

    /// Repeats an action through `node` until it is confirmed.
    pub(super) fn administer(&mut self, node: NodeId, topic: &'static str, action: Action) -> Result<(), Violation> {
        self.note(format_args!("{topic}: {action:?}"));
        let mut administrator = self.administrator();
        self.perform(action.kind(), async move {
            while !administrator.act(node, topic, &action).await {
                administrator.client.back_off().await;
            }
        })
    }

    /// The first partition of a topic in the newest metadata.
    pub(super) fn first_partition(&self, topic: &str) -> Result<TopicIdPartition, Violation> {
        let found = self.invariants.newest().and_then(|image| image.topic(topic));
        let found = found.ok_or_else(|| Violation::new("META", format!("{topic} doesn't exist")))?;
        Ok(TopicIdPartition {
            topic_id: found.id,
            partition: PartitionIndex(0),
        })
    }

    /// Shuts a node down cleanly, and waits for the end of its process. The node starts again after `down_ms`.
    pub(super) fn shut_down(&mut self, node: NodeId, down_ms: u64) -> Result<(), Violation> {
        let life = self.hosts[&node].lives;
        self.inflict(crate::faults::Fault::Stop(node, down_ms))?;
        self.wait("a node did not stop", |world| {
            let host = &world.hosts[&node];
            host.stopping.is_none() || host.lives > life
        })
    }

    /// What a node's broker reports to `klamm cluster describe`.
    pub(super) fn findings(&self, node: NodeId) -> Vec<Finding> {
        let running = self.hosts[&node].running.as_ref();
        let context = running.and_then(|running| running.parts.lock().context.clone());
        context.map(|context| context.shared.findings.all()).unwrap_or_default()
    }

    /// Starts a node that is down after `ms`, instead of at its planned time.
    pub(super) fn start_after(&mut self, node: NodeId, ms: u64) {
        if let Some(host) = self.hosts.get_mut(&node).filter(|host| host.running.is_none()) {
            host.start_at = Some(self.now_ms + ms);
        }
    }
}
