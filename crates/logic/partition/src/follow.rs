//! The leader's answer to a follower's request to replicate, and the offset to which a diverged follower truncates
//! (KIP-101, KIP-279, KIP-595).
//!
//! ```text
//!   log        leader epochs of its records     message
//!   follower   |--e1--|------e2------|          request: log end offset 9, last epoch 2
//!   leader     |--e1--|--e2--|--e4-------|      answer: epoch 2 ends at offset 6, truncate to there
//! ```
//!
//! - FOL-1: a follower's end offset counts for the high watermark only after the leader has found the follower's last
//!   epoch and offset in its own log. Both logs are then equal below that offset.
//! - FOL-2: a follower truncates by leader epoch, never to its high watermark. The follower's high watermark lags
//!   behind the leader's, so truncating to it could lose acknowledged records after two quick leader changes.
//!   `leader_follow.rs` has an exception for mirrors.
//! - FOL-5: a follower deletes records below its high watermark only if the leader has deleted them on purpose.
//!   Otherwise the leader has lost them, and the follower keeps a copy.

use std::ops::Range;

use thiserror::Error;
use types::{BrokerEpoch, BrokerId, EpochEnd, FollowId, LeaderEpoch, Offset};

use crate::epoch_check::EpochMismatch;

/// A replica's request to receive the leader's batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct FollowRequest {
    /// The broker id of the follower that sends the request.
    pub replica: BrokerId,
    /// The replica's broker epoch.
    pub broker_epoch: BrokerEpoch,
    /// The id of the replication session that this request starts. The leader includes the id with its batches, and the
    /// follower includes it in its acknowledgements.
    pub follow_id: FollowId,
    /// The leader epoch in the replica's metadata.
    pub leader_epoch: LeaderEpoch,
    /// The replica's log end offset.
    pub offset: Offset,
    /// The offset up to which the replica acknowledges records. This is its log end offset, or the end of its fsynced
    /// records with `flush.messages=1`.
    pub acknowledgeable_end: Offset,
    /// The epoch of the replica's last record; [`LeaderEpoch::NONE`] if its log is empty.
    pub last_epoch: LeaderEpoch,
    /// The replica's high watermark, if its log ends with mirrored records and it is outside the ISR and the ELR (FOL-7).
    pub doubtful_from: Option<Offset>,
}

/// The leader's answer to a follower's request to replicate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FollowAnswer {
    /// The logs agree. The leader starts sending batches at this offset.
    Append(Offset),
    /// The logs diverge. The replica truncates to [`truncation_target`] and sends a new request.
    Truncate(EpochEnd),
    /// The logs have no records in common. The replica deletes all records and starts at the leader's log start offset.
    RestartAtLogStart(Offset),
}

/// The reason why the leader refuses a follower's request to replicate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum FollowRefusal {
    /// The replica's leader epoch isn't the leader's.
    #[error(transparent)]
    Epoch(#[from] EpochMismatch),
    /// The broker that sent the request has no replica of this partition.
    #[error("broker {0} is not a replica of this partition")]
    NotReplica(BrokerId),
    /// The leader has already answered a newer request from the same follower.
    #[error("broker {0} has already sent a newer request to replicate this partition")]
    Superseded(BrokerId),
    /// The follower has to start anew, which it may do only outside the ISR (OLD-1).
    #[error("the log of broker {0} is too old, and the broker hasn't left the ISR yet")]
    TooOldForIsr(BrokerId),
}

/// The offsets and leader epochs of a log.
pub trait EpochLookup {
    /// The offset of the oldest record that the log still has.
    fn log_start_offset(&self) -> Offset;
    /// The offset that the next appended record will get.
    fn log_end_offset(&self) -> Offset;
    /// The largest epoch in the log that isn't above `epoch`, with its end offset. If all epochs are above `epoch`, it
    /// returns `epoch` with the start offset of the first epoch. `None` if the log has no epochs, or `epoch` is
    /// negative.
    fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<EpochEnd>;
    /// The epoch of the last record.
    fn latest_epoch(&self) -> Option<LeaderEpoch>;
}

/// Compares the replica's last offset and epoch with the leader's log. The caller has checked the request's leader
/// epoch.
#[must_use]
pub fn reconcile(log: &dyn EpochLookup, request: &FollowRequest) -> FollowAnswer {
    let log_start = log.log_start_offset();
    if bugs::is_planted(bugs::Bug::SkipEpochCheck) {
        return FollowAnswer::Append(request.offset.min(log.log_end_offset()));
    }
    if request.offset < log_start {
        return FollowAnswer::RestartAtLogStart(log_start);
    }
    if request.last_epoch == LeaderEpoch::NONE {
        // The replica's log is empty, so it can't diverge. But it may start above the leader's log end.
        return if request.offset > log.log_end_offset() {
            FollowAnswer::RestartAtLogStart(log_start)
        } else {
            FollowAnswer::Append(request.offset)
        };
    }
    match log.end_offset_for_epoch(request.last_epoch) {
        Some(end) if end.epoch == request.last_epoch && request.offset <= end.end_offset => {
            FollowAnswer::Append(request.offset)
        }
        Some(end) => FollowAnswer::Truncate(end),
        // The leader's log has no end offset for the replica's last epoch, so the two logs can't be compared.
        None if request.offset == log_start => FollowAnswer::Append(request.offset),
        None => FollowAnswer::RestartAtLogStart(log_start),
    }
}

/// The offset to which a follower truncates after [`FollowAnswer::Truncate`] (KIP-279).
///
/// If the follower has records of the epoch that the leader returned, it truncates to where that epoch ends in the
/// shorter of the two logs. Otherwise it truncates to the end of its own next lower epoch. The result is below the
/// follower's log end, unless the log is empty, so each request makes progress.
#[must_use]
pub fn truncation_target(log: &dyn EpochLookup, leader: EpochEnd) -> Offset {
    let own = log.end_offset_for_epoch(leader.epoch);
    match own {
        Some(own) if own.epoch == leader.epoch => own.end_offset.min(leader.end_offset),
        Some(own) => own.end_offset,
        None => log.log_start_offset(),
    }
    .min(log.log_end_offset())
}

/// The committed records that a follower must keep a copy of, before it truncates to `target` (FOL-5). `committed` runs
/// from its log start offset to its high watermark. The leader has deleted its records below `deleted_below` on purpose.
#[must_use]
pub fn committed_without_proof(
    committed: Range<Offset>,
    target: Offset,
    deleted_below: Offset,
) -> Option<Range<Offset>> {
    let lost = committed.start.max(target).max(deleted_below)..committed.end;
    (!lost.is_empty()).then_some(lost)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A log for tests: its start and end offsets, and the start offset of each leader epoch.
    #[derive(Debug, Clone)]
    pub(crate) struct Epochs {
        pub(crate) start: i64,
        pub(crate) end: i64,
        pub(crate) starts: Vec<(i32, i64)>,
    }

    impl EpochLookup for Epochs {
        fn log_start_offset(&self) -> Offset {
            Offset(self.start)
        }
        fn log_end_offset(&self) -> Offset {
            Offset(self.end)
        }
        fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
            if self.starts.is_empty() || epoch.0 < 0 {
                return None;
            }
            let (older, newer) = self
                .starts
                .split_at(self.starts.partition_point(|start| start.0 <= epoch.0));
            Some(EpochEnd {
                epoch: older.last().map_or(epoch, |found| LeaderEpoch(found.0)),
                end_offset: Offset(newer.first().map_or(self.end, |next| next.1)),
            })
        }
        fn latest_epoch(&self) -> Option<LeaderEpoch> {
            self.starts.last().map(|last| LeaderEpoch(last.0))
        }
    }

    fn ask(offset: i64, last_epoch: i32) -> FollowRequest {
        FollowRequest {
            replica: BrokerId(2),
            broker_epoch: BrokerEpoch(1),
            follow_id: FollowId(1),
            leader_epoch: LeaderEpoch(4),
            offset: Offset(offset),
            acknowledgeable_end: Offset(offset),
            last_epoch: LeaderEpoch(last_epoch),
            doubtful_from: None,
        }
    }

    #[test]
    fn a_follower_that_agrees_continues_where_it_is() {
        let leader = Epochs {
            start: 0,
            end: 12,
            starts: vec![(1, 0), (2, 3), (4, 6)],
        };
        assert_eq!(reconcile(&leader, &ask(5, 2)), FollowAnswer::Append(Offset(5)));
        assert_eq!(reconcile(&leader, &ask(12, 4)), FollowAnswer::Append(Offset(12)));
        assert_eq!(reconcile(&leader, &ask(0, -1)), FollowAnswer::Append(Offset(0)));
    }

    #[test]
    fn a_diverged_follower_truncates_to_the_end_of_its_epoch() {
        let leader = Epochs {
            start: 0,
            end: 12,
            starts: vec![(1, 0), (2, 3), (4, 6)],
        };
        let end = EpochEnd {
            epoch: LeaderEpoch(2),
            end_offset: Offset(6),
        };
        assert_eq!(reconcile(&leader, &ask(9, 2)), FollowAnswer::Truncate(end));
        assert_eq!(reconcile(&leader, &ask(9, 3)), FollowAnswer::Truncate(end));
    }

    #[test]
    fn a_follower_below_the_log_start_starts_over() {
        let leader = Epochs {
            start: 8,
            end: 12,
            starts: vec![(4, 8)],
        };
        assert_eq!(
            reconcile(&leader, &ask(5, 2)),
            FollowAnswer::RestartAtLogStart(Offset(8))
        );
    }

    #[test]
    fn a_follower_whose_epoch_the_leader_has_deleted_truncates_to_the_log_start() {
        let leader = Epochs {
            start: 8,
            end: 12,
            starts: vec![(4, 8)],
        };
        let end = EpochEnd {
            epoch: LeaderEpoch(2),
            end_offset: Offset(8),
        };
        assert_eq!(reconcile(&leader, &ask(9, 2)), FollowAnswer::Truncate(end));
        assert_eq!(reconcile(&leader, &ask(8, 2)), FollowAnswer::Append(Offset(8)));
    }

    #[test]
    fn a_follower_starts_over_if_the_leader_has_no_epochs_to_compare() {
        let leader = Epochs {
            start: 8,
            end: 8,
            starts: vec![],
        };
        assert_eq!(
            reconcile(&leader, &ask(9, 2)),
            FollowAnswer::RestartAtLogStart(Offset(8))
        );
        assert_eq!(reconcile(&leader, &ask(8, 2)), FollowAnswer::Append(Offset(8)));
    }

    proptest::proptest! {
        /// Repeated requests and truncations make the follower's log agree with the leader's. No record that both logs
        /// contain is truncated (FOL-1, FOL-2).
        #[test]
        fn follow_requests_and_truncations_end_in_equal_logs(
            common in 0_i64..20,
            own in proptest::collection::vec((0_i32..6, 1_i64..5), 0..5),
            theirs in proptest::collection::vec((0_i32..6, 1_i64..5), 0..5),
        ) {
            // The common records have epoch 0. Later epochs are odd in the follower's log and even in the leader's, so that no epoch has
            // different records in both.
            let build = |parts: &[(i32, i64)], odd: i32| {
                let mut starts = if common > 0 { vec![(0, 0)] } else { vec![] };
                let mut end = common;
                let mut last = 0;
                for &(step, length) in parts {
                    let epoch = last + 2 + 2 * step - (last + 2 + 2 * step + odd) % 2;
                    let epoch = if epoch <= last { epoch + 2 } else { epoch };
                    starts.push((epoch, end));
                    end += length;
                    last = epoch;
                }
                Epochs { start: 0, end, starts }
            };
            let leader = build(&theirs, 0);
            let mut follower = build(&own, 1);
            let mut rounds = 0;
            loop {
                rounds += 1;
                assert!(rounds < 20);
                let last = follower.latest_epoch().unwrap_or(LeaderEpoch::NONE);
                let request = FollowRequest { last_epoch: last, ..ask(follower.end, 0) };
                match reconcile(&leader, &request) {
                    FollowAnswer::Append(offset) => {
                        assert_eq!(offset.0, follower.end);
                        assert_eq!(follower.end, common);
                        break;
                    }
                    FollowAnswer::Truncate(end) => {
                        let target = truncation_target(&follower, end).0;
                        assert!(target < follower.end && target >= common, "{target} of {follower:?} at {end:?}");
                        follower.end = target;
                        follower.starts.retain(|start| start.1 < target);
                    }
                    FollowAnswer::RestartAtLogStart(at) => {
                        assert_eq!(common, 0);
                        follower = Epochs { start: at.0, end: at.0, starts: vec![] };
                    }
                }
            }
        }
    }
}
