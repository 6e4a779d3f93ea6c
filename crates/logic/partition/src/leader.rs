//! The leader of a partition in one leader epoch: the followers' progress, the ISR and the high watermark.
//!
//! A follower's *follow request* starts a *replication session*, in which the leader sends batches and the follower
//! acknowledges them. The *maximal ISR* has the committed members and those that the leader has proposed.
//!
//! - HW-1: the high watermark is never above the log end.
//! - HW-2: the high watermark never decreases within a leader epoch.
//! - HW-3: every record below the high watermark is in the logs of at least `min.insync.replicas` replicas. So the high
//!   watermark doesn't advance while the committed ISR is smaller than that (KIP-966). As a result, a member of the ELR
//!   has every record that was ever visible.
//! - HW-4: the high watermark is the lowest acknowledged end offset in the maximal ISR, including the leader's own.
//! - LEAD-1: an acknowledgement counts only if it carries the id of that replica's current replication session.
//! - ISR-2: a replica joins the ISR when its end offset has reached the high watermark *and* the start of this epoch.
//!   Before that, its log may lack records that an earlier leader acknowledged (KAFKA-7128).
//!   It must also have checkpointed the leader's log start offset, or it would serve deleted records as the next leader.
//! - ISR-3: the leader proposes a replica for the ISR only if its broker is registered and unfenced. The registered
//!   broker epoch must match the one in the replica's follow request (KIP-841, KIP-903).
//! - ISR-5: a member with a full log directory leaves the ISR as soon as it lacks a record. Otherwise the member would
//!   hold the high watermark back (`leader_full_members.rs`).
//! - A broker that can't keep up joins no further ISR (ISR-7, in `leader_slow.rs`).

use std::collections::BTreeMap;

use config::MinIsr;
use types::{BrokerEpoch, BrokerId, FollowId, LeaderEpoch, Offset, PartitionEpoch, TimestampMs};

use crate::isr::Isr;

/// The actions that the broker must take after an event. If it ignores them, a producer may never get its
/// acknowledgement.
#[must_use]
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LeaderEffects {
    /// The new high watermark, if it advanced. The broker completes the waiting requests, and informs the followers.
    pub high_watermark: Option<Offset>,
    /// An ISR change to send to the controller.
    pub isr_proposal: Option<IsrProposal>,
}

/// An ISR change for the controller to commit or refuse (AlterPartition).
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct IsrProposal {
    /// The epoch of the leader that proposes.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch of the ISR that the change replaces. The controller refuses the proposal if the epoch has
    /// changed.
    pub partition_epoch: PartitionEpoch,
    /// The new members with their broker epochs, including the leader.
    pub new_isr: Vec<(BrokerId, BrokerEpoch)>,
}

/// The replica's state when it becomes the leader.
#[derive(Debug, Clone)]
pub struct LeadershipStart {
    /// This broker's id.
    pub local: BrokerId,
    /// This broker's epoch.
    pub local_epoch: BrokerEpoch,
    /// The new leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch at the election.
    pub partition_epoch: PartitionEpoch,
    /// The ids of all brokers with a replica of the partition.
    pub replicas: Vec<BrokerId>,
    /// The committed ISR.
    pub isr: Vec<BrokerId>,
    /// Log end offset, at which the new epoch starts.
    pub log_end_offset: Offset,
    /// The leader's own end offset for computing the high watermark. It is the log end offset, or the end of the
    /// fsynced records with `flush.messages=1`.
    pub acknowledgeable_end: Offset,
    /// This replica's high watermark just before it became the leader.
    pub high_watermark: Offset,
    /// `min.insync.replicas` of the topic.
    pub min_insync_replicas: MinIsr,
    /// `replica.lag.time.max.ms`.
    pub lag_time_max_ms: i64,
}

/// A follower's report to the leader of how far it has replicated the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct FollowerAck {
    /// The broker id of the follower.
    pub replica: BrokerId,
    /// The replication session that the acknowledgement belongs to.
    pub follow_id: FollowId,
    /// The offset after the last acknowledged record.
    pub end: Offset,
}

/// One follower's replication progress, as the leader tracks it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ReplicaProgress {
    /// The broker epoch in the follower's last request to replicate; [`BrokerEpoch::NONE`] before the first.
    pub broker_epoch: BrokerEpoch,
    /// The follower's current replication session. Acknowledgements of other sessions are ignored.
    pub follow: Option<FollowId>,
    /// The highest replication session id that the follower has sent in its current broker epoch. A request with a
    /// lower id arrived late and is refused.
    newest_follow: Option<FollowId>,
    /// Whether this leader has ever accepted the follower's log. Only a mirror notes it, which keeps the model's states few.
    has_matched: bool,
    /// Whether the follower's broker keeps producers waiting (ISR-7).
    is_slow: bool,
    /// The end offset that the follower has acknowledged. `None` until its log is known to match this leader's.
    pub end: Option<Offset>,
    /// The log start offset that the follower has checkpointed.
    pub log_start: Offset,
    /// The last time at which the follower had all of the leader's records.
    pub caught_up_at: TimestampMs,
    /// A past log end offset of the leader, with its time. A follower that reaches it was caught up at that time.
    mark: (Offset, TimestampMs),
}

/// A leader's state in one leader epoch.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct LeaderState {
    local: BrokerId,
    local_epoch: BrokerEpoch,
    leader_epoch: LeaderEpoch,
    epoch_start: Offset,
    /// Whether batches of the log carry the leader epochs of another cluster (`leader_follow.rs`).
    is_mirror: bool,
    partition_epoch: PartitionEpoch,
    isr: Isr,
    /// Boxed, because the map reserves room for eleven values.
    remotes: BTreeMap<BrokerId, Box<ReplicaProgress>>,
    log_start: Offset,
    log_end: Offset,
    acknowledgeable_end: Offset,
    high_watermark: Offset,
    min_insync_replicas: MinIsr,
    /// The replicas that a reassignment is adding. They don't raise the effective min ISR.
    adding: usize,
    lag_time_max_ms: i64,
    led_since: TimestampMs,
}

impl LeaderState {
    /// Creates the state for a new leader epoch. No follower is considered lagging until `replica.lag.time.max.ms`
    /// after `now`.
    pub fn new(start: LeadershipStart, now: TimestampMs) -> (Self, LeaderEffects) {
        let mut state = Self {
            local: start.local,
            local_epoch: start.local_epoch,
            leader_epoch: start.leader_epoch,
            epoch_start: start.log_end_offset,
            is_mirror: false,
            partition_epoch: start.partition_epoch,
            isr: Isr::Committed { members: start.isr },
            remotes: BTreeMap::new(),
            log_start: Offset::ZERO,
            log_end: start.log_end_offset,
            acknowledgeable_end: start.acknowledgeable_end,
            high_watermark: start.high_watermark.min(start.log_end_offset),
            min_insync_replicas: start.min_insync_replicas,
            adding: 0,
            lag_time_max_ms: start.lag_time_max_ms,
            led_since: now,
        };
        state.set_replicas(&start.replicas, now);
        let effects = state.advance();
        (state, effects)
    }

    fn set_replicas(&mut self, replicas: &[BrokerId], now: TimestampMs) {
        let local = self.local;
        self.remotes.retain(|id, _| replicas.contains(id));
        for &id in replicas.iter().filter(|&&id| id != local) {
            self.remotes.entry(id).or_insert(Box::new(ReplicaProgress {
                broker_epoch: BrokerEpoch::NONE,
                follow: None,
                newest_follow: None,
                has_matched: false,
                is_slow: false,
                end: None,
                log_start: Offset::ZERO,
                caught_up_at: now,
                mark: (Offset(i64::MAX), now),
            }));
        }
    }

    /// The leader epoch.
    #[must_use]
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }
    /// The time at which this replica became the leader, by this broker's clock.
    #[must_use]
    pub fn led_since(&self) -> TimestampMs {
        self.led_since
    }
    /// The offset at which this epoch starts.
    #[must_use]
    pub fn epoch_start(&self) -> Offset {
        self.epoch_start
    }
    /// The in-sync replicas.
    #[must_use]
    pub fn isr(&self) -> &Isr {
        &self.isr
    }
    /// The offset after the last committed record.
    #[must_use]
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }
    /// The broker id and replication progress of each follower.
    pub fn remotes(&self) -> impl Iterator<Item = (BrokerId, &ReplicaProgress)> {
        self.remotes.iter().map(|(id, progress)| (*id, &**progress))
    }

    /// The ISR size that a write needs: `min.insync.replicas`, but at most the replication factor, as in Kafka.
    #[must_use]
    pub fn effective_min_isr(&self) -> usize {
        self.min_insync_replicas
            .effective(self.remotes.len().saturating_sub(self.adding) + 1)
    }

    /// Whether the committed ISR is smaller than min ISR.
    #[must_use]
    pub fn is_under_min_isr(&self) -> bool {
        self.isr.committed().len() < self.effective_min_isr()
    }

    /// Whether any replica is outside the committed ISR, including a replica that a reassignment is adding.
    fn lacks_a_replica(&self) -> bool {
        self.isr.committed().len() < self.remotes.len() + 1
    }

    /// Updates the leader's own offsets after records were appended or synced.
    ///
    /// # Panics
    /// If the log ends below the high watermark (rule HW-1). Records that consumers have read would be gone, and the
    /// next writes would reuse their offsets. No request or disk error can cause this, because only followers truncate.
    pub fn on_local_append(&mut self, log_end: Offset, acknowledgeable_end: Offset) -> LeaderEffects {
        assert!(
            self.high_watermark <= log_end,
            "a leader's log ends at {log_end}, below the high watermark {}",
            self.high_watermark
        );
        self.log_end = log_end;
        self.acknowledgeable_end = acknowledgeable_end;
        self.advance()
    }

    /// Applies new values of `min.insync.replicas` and `replica.lag.time.max.ms`.
    pub fn on_config_change(&mut self, min_insync_replicas: MinIsr, lag_time_max_ms: i64) -> LeaderEffects {
        self.min_insync_replicas = min_insync_replicas;
        self.lag_time_max_ms = lag_time_max_ms;
        self.advance()
    }

    /// Notes that a reassignment adds `count` of the replicas, until the next change of the partition. Otherwise a
    /// partition with fewer replicas than `min.insync.replicas` would refuse writes for as long as it moves.
    pub fn on_adding(&mut self, count: usize) -> LeaderEffects {
        self.adding = count;
        self.advance()
    }

    /// Notes the leader's log start offset (ISR-2).
    pub fn on_log_start(&mut self, log_start: Offset) {
        self.log_start = log_start;
    }

    /// Notes the log start offset that a follower has checkpointed (ISR-2).
    pub fn on_follower_start(&mut self, replica: BrokerId, log_start: Offset) {
        if let Some(remote) = self.remotes.get_mut(&replica) {
            remote.log_start = log_start;
        }
    }

    /// Handles a follower's acknowledgement. It is ignored unless it belongs to the current session (LEAD-1).
    pub fn on_follower_ack(
        &mut self,
        ack: FollowerAck,
        eligible: &dyn Fn(BrokerId) -> Option<BrokerEpoch>,
        now: TimestampMs,
    ) -> LeaderEffects {
        let log_end = self.log_end;
        let Some(remote) = self.remotes.get_mut(&ack.replica) else {
            return LeaderEffects::default();
        };
        // Ignore an acknowledgement from another replication session, or below an earlier acknowledgement. Also ignore
        // one above the log end offset. The leader never sent those records, so the follower is outdated or faulty.
        let is_current = remote.follow == Some(ack.follow_id);
        let is_current = is_current || bugs::is_planted(bugs::Bug::CountOldStreamsAck);
        if !is_current || ack.end > log_end || remote.end > Some(ack.end) {
            return LeaderEffects::default();
        }
        remote.end = Some(ack.end);
        remote.note_progress(log_end, now);
        let mut effects = self.advance();
        effects.isr_proposal = self.propose_join(ack.replica, eligible);
        effects
    }

    /// Applies a committed change of replicas or ISR within this leader epoch. An outdated change is ignored.
    ///
    /// The leader clears a pending ISR proposal only when the partition epoch rises (rule ISR-1). So the controller
    /// commits a new partition epoch even when it refuses a proposal.
    ///
    /// Replicas that caught up while the proposal was pending are now proposed for the ISR. On an idle partition, no
    /// later acknowledgement would trigger their proposal. A replica that has just left the ISR is not proposed. That
    /// replica either lags, or the next metadata record may fence its broker.
    pub fn on_partition_change(
        &mut self,
        partition_epoch: PartitionEpoch,
        replicas: &[BrokerId],
        isr: &[BrokerId],
        eligible: &dyn Fn(BrokerId) -> Option<BrokerEpoch>,
        now: TimestampMs,
    ) -> LeaderEffects {
        if partition_epoch <= self.partition_epoch {
            return LeaderEffects::default();
        }
        self.partition_epoch = partition_epoch;
        self.adding = 0;
        for member in isr.iter().filter(|member| !self.isr.counts(**member)) {
            // A new ISR member that this leader didn't propose counts as caught up now, so that its lag starts at 0.
            if let Some(remote) = self.remotes.get_mut(member) {
                remote.caught_up_at = now;
            }
        }
        let members = Isr::Committed { members: isr.to_vec() };
        let before = std::mem::replace(&mut self.isr, members);
        self.set_replicas(replicas, now);
        let mut effects = self.advance();
        effects.isr_proposal = self.propose_any(before.committed(), eligible);
        effects
    }

    /// Runs the periodic ISR check. Proposes to remove lagging members, or else to add a replica that has become
    /// eligible.
    pub fn on_tick(&mut self, eligible: &dyn Fn(BrokerId) -> Option<BrokerEpoch>, now: TimestampMs) -> LeaderEffects {
        let log_end = self.log_end;
        for remote in self.remotes.values_mut().filter(|remote| remote.end == Some(log_end)) {
            remote.caught_up_at = now;
        }
        if self.isr.is_pending() {
            return LeaderEffects::default();
        }
        let lags = |id: &BrokerId| {
            self.remotes
                .get(id)
                .is_some_and(|remote| now.since(remote.caught_up_at) > self.lag_time_max_ms)
        };
        let members = self.isr.committed();
        if members.iter().any(lags) {
            let stay: Vec<BrokerId> = members.iter().copied().filter(|id| !lags(id)).collect();
            return LeaderEffects {
                high_watermark: None,
                isr_proposal: self.propose(stay, eligible),
            };
        }
        LeaderEffects {
            high_watermark: None,
            isr_proposal: self.propose_any(&[], eligible),
        }
    }

    fn propose_any(
        &mut self,
        except: &[BrokerId],
        eligible: &dyn Fn(BrokerId) -> Option<BrokerEpoch>,
    ) -> Option<IsrProposal> {
        if !self.lacks_a_replica() {
            return None;
        }
        let others = self.remotes.keys().filter(|id| !except.contains(id));
        let joins: Vec<BrokerId> = others.copied().collect();
        joins.into_iter().find_map(|id| self.propose_join(id, eligible))
    }

    /// Proposes to add a replica to the ISR, if it may join (ISR-2, ISR-3, ISR-7).
    pub fn propose_join(
        &mut self,
        replica: BrokerId,
        eligible: &dyn Fn(BrokerId) -> Option<BrokerEpoch>,
    ) -> Option<IsrProposal> {
        if self.isr.is_pending() || self.isr.committed().contains(&replica) {
            return None;
        }
        let remote = self.remotes.get(&replica)?;
        let end = remote.end?;
        let reached = remote.follow.is_some() && end >= self.high_watermark && end >= self.epoch_start;
        let has_start = remote.log_start >= self.log_start.min(self.high_watermark);
        let keeps_up = !remote.is_slow || self.is_under_min_isr();
        if !reached || !has_start || !keeps_up || eligible(replica) != Some(remote.broker_epoch) {
            return None;
        }
        let mut members = self.isr.committed().to_vec();
        members.push(replica);
        self.propose(members, eligible)
    }

    fn propose(
        &mut self,
        members: Vec<BrokerId>,
        eligible: &dyn Fn(BrokerId) -> Option<BrokerEpoch>,
    ) -> Option<IsrProposal> {
        let new_isr: Vec<(BrokerId, BrokerEpoch)> = members
            .iter()
            .filter_map(|&id| {
                if id == self.local {
                    Some((id, self.local_epoch))
                } else {
                    eligible(id).map(|epoch| (id, epoch))
                }
            })
            .collect();
        let proposed: Vec<BrokerId> = new_isr.iter().map(|member| member.0).collect();
        if proposed == self.isr.committed() {
            return None;
        }
        self.isr = Isr::Pending {
            committed: self.isr.committed().to_vec(),
            proposed,
        };
        Some(IsrProposal {
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            new_isr,
        })
    }

    /// Advances the high watermark to the lowest acknowledged end offset in the maximal ISR, unless the committed ISR
    /// is below min ISR (rules HW-1 to HW-4).
    fn advance(&mut self) -> LeaderEffects {
        let may_rise = !self.is_under_min_isr();
        let may_rise = may_rise || bugs::is_planted(bugs::Bug::RiseUnderMinIsr);
        if !may_rise {
            return LeaderEffects::default();
        }
        let mut reached = self.acknowledgeable_end.min(self.log_end);
        for (id, remote) in &self.remotes {
            if self.isr.counts(*id) {
                match remote.end {
                    Some(end) => reached = reached.min(end),
                    None => return LeaderEffects::default(),
                }
            }
        }
        if reached <= self.high_watermark {
            return LeaderEffects::default();
        }
        self.high_watermark = reached;
        LeaderEffects {
            high_watermark: Some(reached),
            isr_proposal: None,
        }
    }
}

impl ReplicaProgress {
    fn note_progress(&mut self, log_end: Offset, now: TimestampMs) {
        let Some(end) = self.end else { return };
        if end >= log_end {
            self.caught_up_at = now;
            self.mark = (log_end, now);
        } else if end >= self.mark.0 {
            self.caught_up_at = self.caught_up_at.max(self.mark.1);
            self.mark = (log_end, now);
        } else if self.mark.0 == Offset(i64::MAX) {
            self.mark = (log_end, now);
        }
    }
}

#[path = "leader_follow.rs"]
mod follow_requests;
#[path = "leader_full_members.rs"]
mod full_members;
#[path = "leader_idle.rs"]
mod idle;
#[path = "leader_slow.rs"]
mod slow;
#[path = "leader_unreachable.rs"]
mod unreachable;

#[cfg(test)]
#[path = "leader_tests.rs"]
mod tests;
