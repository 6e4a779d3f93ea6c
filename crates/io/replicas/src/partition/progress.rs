//! Whether a follower's replication advances, and what it does if not.
//!
//! - PROGRESS-1: after a failure, a follower pauses before it asks the leader again. The pause grows while the failures
//!   repeat.
//! - PROGRESS-2: a follower that makes no progress is a finding for `klamm cluster describe`, with the reason. The
//!   finding is withdrawn when the follower gets records, has caught up, or changes its role.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use metadata::proto::{Finding, FindingKind};
use tokio::time::Instant;
use types::Offset;

use super::follower_side::FollowTurn;
use super::partition::{Partition, Role};
use crate::broker_shared::BrokerShared;

/// The pause after the first failures. It is short, because the leader's metadata may lag slightly after an election.
const PAUSE_MIN: Duration = Duration::from_millis(20);
/// After this many failures in a row, the pause doubles with each one.
const QUICK_FAILURES: u32 = 5;
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// This many truncations in a row need no pause. Each removes a leader epoch, and two are rarely needed (KIP-279).
const QUICK_TRUNCATIONS: u32 = 8;
/// A follower is stuck when its requests have failed for this long.
const FAILING: Duration = Duration::from_secs(5);
/// A follower that is behind is stuck when it has got no records for this long. A throttle may cause long gaps.
const SILENT: Duration = Duration::from_secs(30);

/// Why a follower's request to replicate has ended without progress.
#[derive(Debug, Clone)]
pub(crate) enum Setback {
    /// The cause concerns this partition, so it is logged with the partition's name if it lasts.
    Own(String),
    /// The cause concerns many partitions and is logged elsewhere, such as a full disk.
    Shared(Arc<str>),
}

/// A follower's progress with its current leader.
#[derive(Debug, Default)]
pub(super) struct FollowProgress {
    /// The leader's log end offset in its latest message.
    leader_log_end: Offset,
    /// The latest failure since the last progress.
    setback: Option<Setback>,
    failures: u32,
    truncations: u32,
    /// Whether the follower has logged that the leader lacks committed records.
    pub(super) has_reported_loss: bool,
    /// A copy of the records from this offset on is set aside (KEPT-1).
    pub(super) kept_from: Option<Offset>,
    /// When the periodic check first found the follower waiting.
    waits_since: Option<Instant>,
    finding: Option<Box<StuckFinding>>,
}

/// Withdraws a replica's finding when it is dropped.
#[derive(Debug)]
struct StuckFinding {
    shared: Arc<BrokerShared>,
    name: String,
}

impl Drop for StuckFinding {
    fn drop(&mut self) {
        let findings = &self.shared.findings;
        findings.set(FindingKind::ReplicaStuck, &self.name, Vec::new());
    }
}

impl FollowProgress {
    /// Notes a message of the leader that this follower has accepted.
    pub(super) fn on_leader_message(&mut self, has_records: bool, log_end: Offset, leader_log_end: Offset) {
        if has_records || log_end >= leader_log_end {
            *self = Self::default();
        }
        self.leader_log_end = leader_log_end;
    }

    /// Notes that the leader has accepted this follower's request. The earlier failure is no longer the reason for
    /// waiting, but the pause keeps growing until records arrive.
    pub(super) fn on_accepted(&mut self, log_end: Offset, leader_log_end: Offset) {
        self.setback = None;
        self.on_leader_message(false, log_end, leader_log_end);
    }

    /// Counts a truncation. Returns false if there were so many in a row that they count as a failure.
    pub(super) fn on_truncation(&mut self) -> bool {
        self.truncations = self.truncations.saturating_add(1);
        self.truncations <= QUICK_TRUNCATIONS
    }

    /// Whether replication has failed, or the leader has more records.
    pub(super) fn is_waiting(&self, log_end: Offset) -> bool {
        self.setback.is_some() || log_end < self.leader_log_end
    }

    fn pause(&self) -> Duration {
        let doublings = self.failures.saturating_sub(QUICK_FAILURES);
        PAUSE_MIN.saturating_mul(2_u32.saturating_pow(doublings)).min(PAUSE_MAX)
    }
}

impl Partition {
    /// Notes that replication has failed. Returns how long to pause before the next request (PROGRESS-1).
    pub(crate) fn on_setback(&self, turn: &FollowTurn, setback: Setback) -> Duration {
        let mut state = self.lock();
        let is_current = turn.number >= self.turn.load(Ordering::Acquire)
            && matches!(&state.role, Role::Follower(follower) if follower.leader_epoch == turn.leader_epoch);
        if is_current {
            state.progress.failures = state.progress.failures.saturating_add(1);
            let is_restoring = state.tier.mark.as_ref().is_some_and(|mark| mark.is_restoring);
            state.progress.setback = Some(if is_restoring {
                Setback::Shared("the leader still restores its records from the bucket".into())
            } else {
                setback
            });
        }
        state.progress.pause()
    }

    /// The periodic check whether this follower is stuck (PROGRESS-2).
    pub(crate) fn check_progress(&self) {
        let mut state = self.lock();
        let log_end = state.log.log_end_offset();
        let Role::Follower(follower) = &state.role else { return };
        let Some(leader) = follower.leader else { return };
        if !state.progress.is_waiting(log_end) {
            return;
        }
        let state = &mut *state;
        let progress = &mut state.progress;
        let waited = progress.waits_since.get_or_insert_with(Instant::now).elapsed();
        let (reason, patience) = match &progress.setback {
            Some(Setback::Own(reason)) => (reason.as_str(), FAILING),
            Some(Setback::Shared(reason)) => (&**reason, FAILING),
            // A large refill serves its partitions in turn.
            None if self.repair_turns().are_scarce() && !state.health.is_stalled() => (
                "other repairs take the disk's time, or the leader sends no records",
                10 * SILENT,
            ),
            None => match self.throttled(leader, self.shared.local) {
                throttled if throttled.by_leader || throttled.by_follower => {
                    ("a replication throttle lets no records pass", SILENT)
                }
                _ if self.shared.image.load().running_move(self.id).is_some() => (
                    "the leader sends no records, or klamm.balance.bytes.per.second is too low",
                    SILENT,
                ),
                _ => ("the leader sends no records", SILENT),
            },
        };
        if waited < patience {
            return;
        }
        let name = self.name();
        if !matches!(progress.setback, Some(Setback::Shared(_)))
            && self.failures.is_due()
            && (!self.shared.findings.are_many() || self.shared.stuck_followers.is_due())
        {
            tracing::warn!(partition = name, %leader, log_end_offset = %log_end, reason, "replication makes no progress");
        }
        let finding = Finding {
            topic: self.topic.to_string(),
            partition: self.id.partition.0,
            path: state.log.directory().display().to_string(),
            start_offset: log_end.0,
            end_offset: progress.leader_log_end.max(log_end).0,
            reason: reason.to_owned(),
            ..Finding::default()
        };
        self.shared
            .findings
            .set(FindingKind::ReplicaStuck, &name, vec![finding]);
        progress.finding.get_or_insert_with(|| {
            Box::new(StuckFinding {
                shared: Arc::clone(&self.shared),
                name,
            })
        });
    }
}
