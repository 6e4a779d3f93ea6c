//! One broker in the model: its replica, and the replication state that a real broker keeps outside the `partition`
//! crate.

use metadata::PartitionRegistration;
use partition::{
    FollowRequest, FollowerState, IsrProposal, LeaderEffects, LeaderState, LeadershipStart, ReadView, SyncPromise,
    start_after_deletion,
};
use types::{BrokerEpoch, BrokerId, FollowId, LeaderEpoch, Offset, PartitionEpoch, TimestampMs};

use crate::controller::View;
use crate::faults::Disk;
use crate::log::{Log, offset};
use crate::scenario::Variant;

/// The model's constant time. Only [`crate::Step::Tick`] uses a later time, so that a follower's lag exceeds its limit.
pub(crate) const NOW: TimestampMs = TimestampMs(0);

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Role {
    Leader(LeaderState),
    Follower(FollowerState),
}

/// The leader's state for one follower. It is created when the leader accepts the follower's request to replicate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Slot {
    pub(crate) replica: usize,
    pub(crate) follow_id: FollowId,
    pub(crate) next_offset: Offset,
    /// The log start offset that the follower has confirmed.
    pub(crate) log_start: Offset,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Node {
    pub(crate) id: BrokerId,
    pub(crate) alive: bool,
    pub(crate) disk: Disk,
    /// Whether this node syncs the topic's records before it acknowledges them.
    pub(crate) flush: bool,
    pub(crate) promise: SyncPromise,
    /// The offset of a DeleteRecords that this leader hasn't answered.
    pub(crate) deleting: Option<Offset>,
    pub(crate) epoch: BrokerEpoch,
    pub(crate) log: Log,
    pub(crate) role: Role,
    pub(crate) partition_epoch: PartitionEpoch,
    pub(crate) slots: Vec<Slot>,
    pub(crate) proposal: Option<IsrProposal>,
    pub(crate) next_follow: u64,
    /// A counter that rises at each restart. It distinguishes the node's current process from earlier ones.
    pub(crate) life: u8,
}

/// The settings of a scenario that concern nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Settings {
    pub(crate) min_isr: usize,
    /// The topic syncs records before it acknowledges them.
    pub(crate) flush: bool,
    /// The topic syncs, and no step changes that.
    pub(crate) is_always_synced: bool,
    pub(crate) variant: Variant,
}

impl Node {
    pub(crate) fn new(id: BrokerId, flush: bool) -> Self {
        let synced_from = flush.then_some(Offset::ZERO);
        Self {
            id,
            alive: false,
            disk: Disk::new(synced_from),
            flush,
            promise: SyncPromise::found(synced_from),
            deleting: None,
            epoch: BrokerEpoch::NONE,
            log: Log::default(),
            role: Role::Follower(FollowerState::new(LeaderEpoch::NONE, None, Offset::ZERO)),
            partition_epoch: PartitionEpoch(-1),
            slots: Vec::new(),
            proposal: None,
            next_follow: 0,
            life: 1,
        }
    }

    pub(crate) fn leader(&self) -> Option<&LeaderState> {
        match &self.role {
            Role::Leader(leader) if self.alive => Some(leader),
            Role::Leader(_) | Role::Follower(_) => None,
        }
    }

    pub(crate) fn leader_mut(&mut self) -> Option<&mut LeaderState> {
        match &mut self.role {
            Role::Leader(leader) if self.alive => Some(leader),
            Role::Leader(_) | Role::Follower(_) => None,
        }
    }

    pub(crate) fn follower(&self) -> Option<&FollowerState> {
        match &self.role {
            Role::Follower(follower) if self.alive => Some(follower),
            Role::Leader(_) | Role::Follower(_) => None,
        }
    }

    pub(crate) fn high_watermark(&self) -> Offset {
        match &self.role {
            Role::Leader(leader) => leader.high_watermark(),
            Role::Follower(follower) => follower.high_watermark,
        }
    }

    pub(crate) fn read_view(&self) -> ReadView {
        match &self.role {
            Role::Leader(leader) => ReadView::of_leader(leader, &self.log),
            Role::Follower(follower) => ReadView::of_follower(follower, &self.log),
        }
    }

    pub(crate) fn acknowledgeable_end(&self) -> Offset {
        if self.promise.is_binding() {
            crate::log::offset(self.log.synced)
        } else {
            self.log.end()
        }
    }

    /// Ends the node's process. The high watermark falls to its checkpoint.
    pub(crate) fn die(&mut self) {
        self.alive = false;
        self.deleting = None;
        let high_watermark = self.disk.high_watermark.clamp(offset(self.log.start), self.log.end());
        self.log.forget_epochs_without_records();
        self.role = Role::Follower(FollowerState::new(LeaderEpoch::NONE, None, high_watermark));
        self.partition_epoch = PartitionEpoch(-1);
        self.slots.clear();
        self.proposal = None;
        self.next_follow += 1;
    }

    /// Applies the partition's committed leader and ISR, as `replicas/partition/role` does. Returns the effects to carry
    /// out if this node leads, or the leader to follow if that has changed.
    pub(crate) fn apply(
        &mut self,
        registration: &PartitionRegistration,
        view: &View,
        settings: Settings,
    ) -> (LeaderEffects, Option<BrokerId>) {
        // EMPTY-1 and EMPTY-2 of `replicas`.
        let is_held =
            (view.is_fenced(self.id) && registration.is_eligible(self.id)) || registration.awaits_log_of(self.id);
        self.disk.is_log_missing &= is_held;
        if self.disk.is_log_missing || registration.partition_epoch <= self.partition_epoch {
            return (LeaderEffects::default(), None);
        }
        self.partition_epoch = registration.partition_epoch;
        if registration.leader == Some(self.id) {
            (self.lead(registration, view, settings), None)
        } else {
            (LeaderEffects::default(), self.follow(registration))
        }
    }

    fn lead(&mut self, registration: &PartitionRegistration, view: &View, settings: Settings) -> LeaderEffects {
        self.proposal = None;
        if let Role::Leader(leader) = &mut self.role
            && leader.leader_epoch() == registration.leader_epoch
        {
            return leader.on_partition_change(
                registration.partition_epoch,
                &registration.replicas,
                &registration.isr,
                &|id| view.eligible(id),
                NOW,
            );
        }
        self.slots.clear();
        self.deleting = None;
        self.log.assign_epoch(registration.leader_epoch);
        if let Some(deleted) = registration.deleted {
            let epoch = LeaderEpoch(deleted.leader_epoch);
            self.log
                .delete_below(start_after_deletion(&self.log, Offset(deleted.below), epoch));
        }
        let start = LeadershipStart {
            local: self.id,
            local_epoch: self.epoch,
            leader_epoch: registration.leader_epoch,
            partition_epoch: registration.partition_epoch,
            replicas: registration.replicas.clone(),
            isr: registration.isr.clone(),
            log_end_offset: self.log.end(),
            acknowledgeable_end: self.acknowledgeable_end(),
            high_watermark: self.high_watermark().max(offset(self.log.start)),
            min_insync_replicas: partition::MinIsr::Set(settings.min_isr),
            lag_time_max_ms: 0,
        };
        let (leader, effects) = LeaderState::new(start, NOW);
        self.role = Role::Leader(leader);
        effects
    }

    fn follow(&mut self, registration: &PartitionRegistration) -> Option<BrokerId> {
        let unchanged = matches!(&self.role, Role::Follower(follower)
            if follower.leader_epoch == registration.leader_epoch && follower.leader == registration.leader);
        if unchanged {
            return None;
        }
        let high_watermark = self.high_watermark();
        self.slots.clear();
        self.proposal = None;
        self.deleting = None;
        self.log.forget_epochs_without_records();
        if bugs::is_planted(bugs::Bug::TruncateByHighWatermark) {
            self.log.truncate_to(high_watermark);
        }
        self.role = Role::Follower(FollowerState::new(
            registration.leader_epoch,
            registration.leader,
            high_watermark,
        ));
        registration.leader
    }

    /// Starts a replication session with the leader in this node's metadata, and returns the request to send. `None` if
    /// this node is the leader, or if there is no leader.
    pub(crate) fn begin_follow(&mut self) -> Option<FollowRequest> {
        let acknowledgeable_end = self.acknowledgeable_end();
        let last_epoch = self.log.kept().last().map_or(LeaderEpoch::NONE, |last| last.epoch);
        let follow_id = FollowId(self.next_follow);
        let Role::Follower(follower) = &mut self.role else {
            return None;
        };
        follower.leader?;
        follower.follow = Some(follow_id);
        self.next_follow += 1;
        Some(FollowRequest {
            replica: self.id,
            broker_epoch: self.epoch,
            follow_id,
            leader_epoch: follower.leader_epoch,
            offset: self.log.end(),
            acknowledgeable_end,
            last_epoch,
            doubtful_from: None,
        })
    }
}
