//! How a node stops and starts again. What a start may claim about its log is decided by the broker's rules in `partition`.

use metadata::proto::SyncedTopic;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use partition::{LastShutdown, RecoveredLog, SyncPromise};
use types::{BrokerEpoch, Offset};

use crate::checks::Violation;
use crate::controller::{TOPIC, registration};
use crate::log::{Log, offset};
use crate::node::Node;
use crate::world::{Budget, World};

/// What a start finds beside the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Disk {
    pub(crate) shutdown: LastShutdown,
    pub(crate) high_watermark: Offset,
    pub(crate) synced_from: Option<Offset>,
    /// The disk is new, and the replica has no log on it yet.
    pub(crate) is_log_missing: bool,
}

impl Disk {
    pub(crate) fn new(synced_from: Option<Offset>) -> Self {
        Self {
            shutdown: LastShutdown::Killed,
            high_watermark: Offset::ZERO,
            synced_from,
            is_log_missing: false,
        }
    }
}

impl Node {
    pub(crate) fn has_promise_to_store(&self) -> bool {
        let is_outdated = self.disk.synced_from != self.promise.synced_from() || self.promise.is_ending();
        is_outdated && !self.disk.is_log_missing
    }

    fn recovered_log(&self) -> RecoveredLog {
        RecoveredLog {
            log_end_offset: self.log.end(),
            high_watermark: self.disk.high_watermark,
            synced_from: self.disk.synced_from,
            ..RecoveredLog::default()
        }
    }

    /// Whether the node is down, and its registration will say that it may have lost acknowledged records.
    pub(crate) fn will_admit_loss(&self) -> bool {
        let (log, shutdown) = (self.recovered_log(), self.disk.shutdown);
        !self.alive && log.is_unclean(shutdown) && !log.has_acknowledged_records(shutdown)
    }
}

impl World {
    pub(crate) fn kill(&mut self, at: usize) -> bool {
        Budget::spend(&mut self.budget.kills);
        self.stop(at).die();
        true
    }

    pub(crate) fn power_cut(&mut self, at: usize) -> bool {
        Budget::spend(&mut self.budget.power_cuts);
        self.lose_cache(at);
        self.forget_records_without_copy();
        true
    }

    pub(crate) fn blackout(&mut self) -> bool {
        Budget::spend(&mut self.budget.blackouts);
        (0..3).for_each(|at| self.lose_cache(at));
        self.forget_records_without_copy();
        true
    }

    pub(crate) fn new_disk(&mut self, at: usize) -> bool {
        self.budget.new_disks -= 1;
        self.lost = true;
        let node = self.node_mut(at);
        node.log = Log::default();
        node.disk = Disk {
            shutdown: LastShutdown::Unknown,
            is_log_missing: true,
            ..Disk::new(None)
        };
        node.die();
        self.forget_records_without_copy();
        true
    }

    pub(crate) fn switch(&mut self, at: usize) -> bool {
        self.budget.switches -= 1;
        let node = self.node_mut(at);
        node.flush = !node.flush;
        node.promise.update(node.flush, node.log.end());
        true
    }

    pub(crate) fn store_promise(&mut self, at: usize) -> Result<bool, Violation> {
        let node = self.node_mut(at);
        node.disk.synced_from = node.promise.synced_from();
        if !node.promise.is_ending() {
            return Ok(true);
        }
        node.promise.on_removed();
        self.on_new_end(at)
    }

    pub(crate) fn restart(&mut self, at: usize, cut: bool) -> Result<bool, Violation> {
        let node = &self.nodes[at];
        let (log, shutdown) = (node.recovered_log(), node.disk.shutdown);
        let life = node.life.wrapping_add(1);
        let previous = (shutdown != LastShutdown::Unknown).then_some(node.epoch);
        let mut request = registration(node.id, life, previous, !shutdown.kept_writes());
        let unclean = self.latest().id.filter(|_| log.is_unclean(shutdown));
        request.unclean_partitions.extend(unclean.map(Into::into));
        if log.has_acknowledged_records(shutdown) {
            request.synced_topics.push(SyncedTopic {
                name: TOPIC.to_owned(),
                partitions: vec![0],
            });
        }
        let (response, some) = self.decide(Request::RegisterBroker(request), cut)?;
        if cut {
            return Ok(some);
        }
        let Some(Response::RegisterBroker(answer)) = response else {
            return Ok(false);
        };
        let node = self.node_mut(at);
        node.alive = true;
        node.life = life;
        node.epoch = BrokerEpoch(answer.broker_epoch);
        node.disk.shutdown = LastShutdown::Killed;
        node.disk.high_watermark = Offset::ZERO;
        node.promise = SyncPromise::found(node.disk.synced_from);
        node.promise.update(node.flush, node.log.end());
        self.learn(at, self.views.len() - 1).map(|()| true)
    }

    /// Writes the node's last checkpoint, if the scenario has any.
    fn stop(&mut self, at: usize) -> &mut Node {
        let has_checkpoints = self.settings.variant.has_checkpoints;
        let node = self.node_mut(at);
        if has_checkpoints && node.alive {
            node.disk.high_watermark = node.high_watermark();
        }
        node
    }

    fn lose_cache(&mut self, at: usize) {
        let is_always_synced = self.settings.is_always_synced;
        let node = self.stop(at);
        let loses = node.log.synced < node.log.records.len() && !is_always_synced;
        node.log.truncate_to(offset(node.log.synced));
        if node.disk.shutdown.kept_writes() {
            node.disk.shutdown = LastShutdown::CacheLost;
        }
        node.die();
        self.lost |= loses;
    }

    /// The checks demand every visible record that a disk still has, even if its node is down or outside the ISR.
    fn forget_records_without_copy(&mut self) {
        if !self.lost {
            return;
        }
        let common = |node: &Node| {
            node.log
                .records
                .iter()
                .zip(&self.visible)
                .take_while(|(a, b)| a == b)
                .count()
        };
        let kept = self.nodes.iter().map(|node| common(node)).max().unwrap_or(0);
        self.visible.truncate(kept);
        self.deleted = self.deleted.min(kept);
    }
}
