//! Applies the partition's committed metadata: this replica becomes the leader or a follower, or its ISR changes.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use partition::{FollowerState, IsrChange, LeaderState, LeadershipStart};
use tokio::time::Instant;
use types::{BrokerId, LeaderEpoch, Offset};

use metadata::{LeaderRecovery, Mirroring, PartitionRegistration};

use super::PartitionSettings;
use super::gauges::StateGuard;
use super::partition::{Partition, Role, State};
use super::progress::FollowProgress;
use super::wakes::Wakes;

/// A replica's role after new metadata of its partition was applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoleChange {
    /// This replica is the leader.
    Leads {
        /// Whether this update made the replica the leader, or started a new leader epoch for it.
        newly: bool,
    },
    /// This replica is a follower.
    Follows {
        /// The leader's broker.
        leader: BrokerId,
        /// The leader epoch.
        leader_epoch: LeaderEpoch,
        /// Whether the replica already followed this leader in this epoch.
        unchanged: bool,
    },
    /// The partition has no leader.
    Leaderless,
}

impl Partition {
    /// Applies the partition's committed metadata (leader, ISR, epochs), unless newer metadata was applied already.
    pub fn apply_registration(&self, registration: &PartitionRegistration) -> RoleChange {
        let local = self.shared.local;
        let now = self.shared.steady.now();
        let (wakes, change, flush) = {
            let mut state = self.lock();
            if state.retired {
                return RoleChange::Leaderless;
            }
            state.apply_mark(registration.tier.as_ref());
            let is_recovering = state.tier.awaited == Some(registration.leader_epoch);
            if registration.partition_epoch < state.partition_epoch
                || (registration.partition_epoch == state.partition_epoch && !is_recovering)
            {
                return state.current_role(local, registration);
            }
            state.partition_epoch = registration.partition_epoch;
            state.registered_at = Instant::now();
            state.mirroring = registration.mirroring;
            state.undelete_epoch = registration.undelete_epoch;
            let is_complete = registration.recovery != LeaderRecovery::Recovering && registration.relies_on(local);
            state.complete_since = is_complete.then_some(state.complete_since.unwrap_or(registration.leader_epoch));
            if state.resigned_in == Some(registration.leader_epoch) {
                return RoleChange::Leaderless;
            }
            if registration.recovery == LeaderRecovery::Recovering {
                state.unclean_epoch = registration.leader_epoch;
            }
            let is_elected = registration.leader == Some(local);
            state.tier.awaited = (is_elected && !state.may_lead(registration)).then_some(registration.leader_epoch);
            let (wakes, change) = if state.tier.awaited.is_some() {
                self.shared.any_recovery.store(true, Ordering::Release);
                state.follow(&PartitionRegistration {
                    leader: None,
                    ..registration.clone()
                })
            } else if is_elected {
                self.count_isr_change(&state.role, &registration.isr);
                let (mut wakes, change) = self.lead(&mut state, registration, now);
                wakes.merge(self.note_adding(&mut state, registration));
                (wakes, change)
            } else {
                state.follow(registration)
            };
            let anew = match change {
                RoleChange::Leads { newly } => newly,
                RoleChange::Follows { unchanged, .. } => !unchanged,
                RoleChange::Leaderless => false,
            };
            if anew {
                self.stall.on_new_role();
            }
            // A new leader or follower schedules an fsync if the topic's flush settings require one. After a restart,
            // the log counts as synced only up to its last checkpoint. Without this fsync, the high watermark would
            // wait for the next periodic fsync.
            // The report for an election waits for it, too.
            let is_due = anew || change == RoleChange::Leaderless;
            (wakes, change, if is_due { state.sync_due() } else { None })
        };
        self.log_starts.notify_waiters();
        self.run(wakes);
        self.request_flush(flush);
        change
    }

    /// The committed ISR, or `None` if this replica isn't the leader.
    pub(crate) fn leading_isr(&self) -> Option<Vec<BrokerId>> {
        match &self.lock().role {
            Role::Leader(leader) => Some(leader.isr().committed().to_vec()),
            Role::Follower(_) => None,
        }
    }

    /// Whether this replica leads, and has `broker` in its committed or its proposed ISR.
    #[must_use]
    pub fn waits_for(&self, broker: BrokerId) -> bool {
        matches!(&self.lock().role, Role::Leader(leader) if leader.isr().counts(broker))
    }

    /// Increments the ISR shrink or expansion metric if the newly committed `isr` has the change that this leader
    /// proposed. As in Kafka, changes that the controller makes on its own aren't counted.
    fn count_isr_change(&self, role: &Role, isr: &[BrokerId]) {
        let Role::Leader(leader) = role else { return };
        let counter = match leader.isr().accepted_change(isr) {
            Some(IsrChange::Shrink) => &self.shared.metrics.isr_shrinks,
            Some(IsrChange::Expansion) => &self.shared.metrics.isr_expands,
            None => return,
        };
        counter.inc();
    }

    fn lead(
        &self,
        state: &mut State,
        registration: &PartitionRegistration,
        now: types::TimestampMs,
    ) -> (Wakes, RoleChange) {
        if let Role::Leader(leader) = &mut state.role
            && leader.leader_epoch() == registration.leader_epoch
        {
            let effects = leader.on_partition_change(
                registration.partition_epoch,
                &registration.replicas,
                &registration.isr,
                &|id| self.shared.eligible(self.id, id),
                now,
            );
            state.proposal = None;
            return (state.settle(effects), RoleChange::Leads { newly: false });
        }
        let mut wakes = state.leave_role();
        state.log.cap_removal_horizon();
        state.log.check_recovered_epoch(registration.leader_epoch);
        if state.is_mirrored() {
            // The next batch has a lower epoch, the source's.
            state.log.forget_epochs_without_records();
        } else {
            state
                .log
                .assign_epoch_start(registration.leader_epoch, state.log.log_end_offset());
        }
        let high_watermark = self.repeat_deletion(state, registration);
        let (mut leader, effects) = LeaderState::new(
            LeadershipStart {
                local: self.shared.local,
                local_epoch: self.shared.broker_epoch(),
                leader_epoch: registration.leader_epoch,
                partition_epoch: registration.partition_epoch,
                replicas: registration.replicas.clone(),
                isr: registration.isr.clone(),
                log_end_offset: state.log.log_end_offset(),
                acknowledgeable_end: state.acknowledgeable_end(),
                high_watermark,
                min_insync_replicas: state.settings.min_insync_replicas,
                lag_time_max_ms: self.shared.lag_time_max_ms,
            },
            now,
        );
        if state.mirroring != Mirroring::Never {
            leader.lead_mirror();
        }
        tracing::debug!(partition = %self.name(), epoch = %registration.leader_epoch,
            log_end_offset = %state.log.log_end_offset(), "became leader");
        state.role = Role::Leader(Box::new(leader));
        self.share_log_start(state);
        wakes.merge(state.settle(effects));
        (wakes, RoleChange::Leads { newly: true })
    }

    /// Keeps the replicas that are being added out of the effective min ISR. The exception is a partition with an ELR,
    /// whose members must not miss a committed record (HW).
    fn note_adding(&self, state: &mut State, registration: &PartitionRegistration) -> Wakes {
        let applies = !registration.adding.is_empty() && registration.elr.is_empty();
        match &mut state.role {
            Role::Leader(leader) if applies => {
                let effects = leader.on_adding(registration.adding.len());
                state.settle(effects)
            }
            _ => Wakes::default(),
        }
    }

    /// Proposes to remove a follower from the ISR if that follower has fallen behind and its log directory is full
    /// (rule ISR-5).
    pub(super) fn leave_full_behind(&self) {
        if !self.shared.any_full.load(Ordering::Acquire) {
            return;
        }
        let image = self.shared.image.load();
        let wakes = {
            let mut state = self.lock();
            let Role::Leader(leader) = &mut state.role else { return };
            let effects = leader.leave_full_behind(&|id| image.is_replica_full(self.id, id), &|id| {
                image.eligible_for_isr(self.id, id)
            });
            state.settle(effects)
        };
        self.run(wakes);
    }

    /// Stops this replica from leading or following for good, because the topic was deleted, the replica was
    /// reassigned, or the broker stops.
    pub fn retire(&self) {
        self.removed.store(true, Ordering::Release);
        let wakes = self.lock().retire();
        self.log_starts.notify_waiters();
        self.run(wakes);
    }

    /// Stops this replica from leading or following, because its log directory failed.
    pub fn give_up(&self) {
        self.given_up.store(true, Ordering::Release);
        let wakes = self.lock().retire();
        self.log_starts.notify_waiters();
        self.run(wakes);
    }

    /// Applies a changed topic configuration.
    pub fn apply_settings(&self, settings: impl Into<Arc<PartitionSettings>>) {
        let settings: Arc<PartitionSettings> = settings.into();
        self.uncleanable.store(false, Ordering::Release);
        let wakes = {
            let mut state = self.lock();
            state.log.set_config(Arc::clone(&settings.log));
            let min = settings.min_insync_replicas;
            self.settings.store(Arc::clone(&settings));
            state.settings = settings;
            self.request_flush(state.sync_due());
            let mut wakes = Wakes::default();
            if let Role::Leader(leader) = &mut state.role {
                let effects = leader.on_config_change(min, self.shared.lag_time_max_ms);
                wakes = state.settle(effects);
            }
            wakes.merge(state.on_synced());
            wakes
        };
        self.run(wakes);
    }
}

impl State {
    /// The end offset that this replica acknowledges, as a follower or as the leader. Normally it is the log end
    /// offset. With `flush.messages=1`, it is the end of the durable records.
    pub(super) fn acknowledgeable_end(&self) -> Offset {
        let waits_for_sync = self.settings.log.acknowledges_synced_end() || self.promise.is_binding();
        let waits_for_sync = waits_for_sync && !bugs::is_planted(bugs::Bug::AckBeforeWrite);
        let end = if waits_for_sync {
            self.log.durable_end()
        } else {
            self.log.log_end_offset()
        };
        self.log.unindexed_from().map_or(end, |from| from.min(end))
    }

    fn current_role(&self, local: BrokerId, registration: &PartitionRegistration) -> RoleChange {
        match (&self.role, registration.leader) {
            (Role::Leader(_), _) => RoleChange::Leads { newly: false },
            (Role::Follower(_), Some(leader)) if leader != local => RoleChange::Follows {
                leader,
                leader_epoch: registration.leader_epoch,
                unchanged: true,
            },
            (Role::Follower(_), _) => RoleChange::Leaderless,
        }
    }

    fn retire(&mut self) -> Wakes {
        self.retired = true;
        let high_watermark = self.high_watermark();
        let wakes = self.leave_role();
        self.role = Role::Follower(FollowerState::new(LeaderEpoch::NONE, None, high_watermark));
        wakes
    }

    /// Drops the state of the old role, and returns the waiting requests that must be answered (PART-1).
    pub(super) fn leave_role(&mut self) -> Wakes {
        self.slots.clear();
        self.log.unsent_from(None);
        self.guards.clear();
        self.acks = None;
        self.progress = FollowProgress::default();
        self.proposal = None;
        Wakes {
            ended: self.waiters.take_all(),
            readers: std::mem::take(&mut self.readers),
            ..Wakes::default()
        }
    }
}

impl StateGuard<'_> {
    fn follow(&mut self, registration: &PartitionRegistration) -> (Wakes, RoleChange) {
        let unchanged = matches!(&self.role, Role::Follower(follower)
            if follower.leader_epoch == registration.leader_epoch && follower.leader == registration.leader);
        let mut wakes = Wakes::default();
        if unchanged {
            // This follower may have left the ISR. Wake its waiting fetches, because their consumers must then fetch
            // from the leader.
            wakes.readers = std::mem::take(&mut self.readers);
        } else {
            let high_watermark = self.high_watermark();
            wakes = self.leave_role();
            self.log.forget_epochs_without_records();
            self.role = Role::Follower(FollowerState::new(
                registration.leader_epoch,
                registration.leader,
                high_watermark,
            ));
            if bugs::is_planted(bugs::Bug::TruncateByHighWatermark) {
                let _ = self.log_writer().truncate_to(high_watermark, types::TimestampMs(0));
            }
        }
        let change = match registration.leader {
            Some(leader) => RoleChange::Follows {
                leader,
                leader_epoch: registration.leader_epoch,
                unchanged,
            },
            None => RoleChange::Leaderless,
        };
        (wakes, change)
    }
}
