//! The leader's side of one partition's replication.
//!
//! A follower sends one *follow*: a request for all records from an offset on. The leader then pushes records as they
//! are appended, and the follower acknowledges them. Each follow has an id, so that late messages of an earlier follow
//! can be ignored.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use metadata::PartitionRegistration;
use partition::{FollowAnswer, FollowRefusal, FollowRequest, FollowerAck, LeaderOffsets, is_too_old};
use rpc::proto::{Ack, FollowRestart, FollowTruncate, Push};
use storage::{CachedRead, FileRead, Log, LogError, PreparedRead, ReadOutcome, ReadRequest};
use types::{BrokerId, FollowId, LeaderEpoch, Offset};

use super::barrier::Rounds;
use super::partition::{LogEpochs, Partition, Role, State};
use super::push_stream::{PushKind, PushStream};
use super::tiered::producers_before;
use super::writer::handed_over;

/// Each log directory of a follower has two replication streams (lanes) to the leader's broker. A replica at most this
/// many bytes behind uses the tail lane, the stream for caught-up replicas. A replica that is further behind uses the
/// catch-up lane.
const TAIL_BYTES: u64 = 1 << 20;

/// The leader's state for one follower whose replication request (follow) it has accepted.
#[derive(Debug)]
pub(super) struct FollowSlot {
    pub(super) replica: BrokerId,
    pub(super) follow_id: FollowId,
    pub(super) stream: Arc<dyn PushStream>,
    pub(super) rounds: Rounds,
    next_offset: Offset,
    sent_high_watermark: Offset,
    sent_log_start: Offset,
    /// The follower's log start offset, as last acknowledged.
    log_start: Offset,
    /// The leader's removal horizon when it accepted the follower.
    removal_horizon: Offset,
    /// The follower's log end offset, as last acknowledged.
    written_end: Offset,
    in_flight: VecDeque<Unacknowledged>,
}

/// A push that the follower hasn't written yet.
#[derive(Debug)]
struct Unacknowledged {
    end: Offset,
    bytes: usize,
    kind: PushKind,
}

impl FollowSlot {
    /// Whether this state belongs to the replication session `follow_id` on `stream`. The id alone isn't enough,
    /// because a restarted follower may reuse it while its old stream is half-open.
    pub(super) fn is_of(&self, stream: &dyn PushStream, follow_id: FollowId) -> bool {
        self.follow_id == follow_id && std::ptr::addr_eq(&*self.stream, stream)
    }

    /// The first offset that wasn't sent to the follower.
    pub(super) fn next_offset(&self) -> Offset {
        self.next_offset
    }
}

impl Drop for FollowSlot {
    /// Subtracts this partition's unacknowledged bytes from the stream's total, so that they no longer count toward the
    /// stream's limit.
    fn drop(&mut self) {
        for sent in &self.in_flight {
            self.stream.freed(sent.kind, sent.bytes);
        }
    }
}

/// The leader's reply to a follower's request to replicate (a follow).
#[derive(Debug)]
pub(crate) enum FollowReply {
    /// The request is accepted, and the leader will send records.
    Appends {
        /// The leader's log end offset.
        log_end: Offset,
        /// The leader's removal horizon.
        removal_horizon: Offset,
        /// The offset below which the leader's records were lost, and not deleted.
        lost_below: Offset,
    },
    /// The follower is too far behind for the stream of caught-up replicas. It must use the stream for lagging replicas
    /// (the catch-up lane).
    Behind,
    /// The follower must truncate its log.
    Truncate(FollowTruncate),
    /// The follower must restart its log at the leader's log start offset.
    Restart(FollowRestart),
    /// This broker doesn't lead the partition.
    NotLeader,
    /// The follower's leader epoch is fenced or unknown, or its broker has no replica of the partition.
    Refused(FollowRefusal),
}

/// What a replication stream should do next for one partition.
#[derive(Debug)]
pub(crate) enum NextPush {
    /// Send this message to the follower.
    Push {
        /// The message.
        push: Push,
        /// The window that its records count towards.
        kind: PushKind,
        /// Whether the log has further records. Later appends notify the stream by themselves.
        has_more: bool,
    },
    /// The next records are old, and the caller has asked only for new ones.
    Old {
        /// Whether the partition takes no writes until a follower has caught up.
        is_under_min_isr: bool,
    },
    /// There is nothing to send, or the follower no longer replicates the partition.
    Nothing,
    /// The next record can't be sent for this reason, so the follower must request replication again.
    Lost(String),
    /// The records must be read from the disk. The caller runs this read outside the partition's lock, then calls
    /// `next_push` again with the result.
    Cold(Offset, FileRead),
}

/// The result of the read in [`NextPush::Cold`].
#[derive(Debug)]
pub(crate) struct ColdRead {
    pub(crate) from: Offset,
    pub(crate) read: Result<ReadOutcome, LogError>,
}

impl Partition {
    /// Whether a follower outside the ISR and the ELR has an empty log that starts after this one (OLD-3). An unclean
    /// election or a mirror's forced stop can leave such a log, even at or above the high watermark. It would pass for
    /// one that has deleted the records which producers have written since.
    fn may_have_skipped_ahead(&self, state: &State, request: &FollowRequest) -> bool {
        let is_ahead = request.last_epoch == LeaderEpoch::NONE && request.offset > state.restart_offset();
        let is_out = |known: &Arc<PartitionRegistration>| {
            // The leader's own ISR is newer than that of the metadata.
            !known.relies_on(request.replica) || known.isr.contains(&request.replica)
        };
        is_ahead
            && matches!(&state.role, Role::Leader(leader) if !leader.isr().counts(request.replica))
            && self.shared.image.load().partition(self.id).is_some_and(is_out)
    }

    /// Handles a follower's request to replicate, which came over `stream`. `log_start` and `horizon` are the
    /// follower's log start offset and removal horizon.
    pub(crate) fn on_follow(
        &self,
        request: &FollowRequest,
        (log_start, horizon): (Offset, Offset),
        stream: Arc<dyn PushStream>,
        tail_lane: bool,
    ) -> FollowReply {
        let now = self.shared.steady.now();
        let (mut reply, wakes) = {
            let mut state = self.lock();
            let state = &mut *state;
            // A leader with a gap also lacks committed records, so its followers must set theirs aside (KEPT-1).
            let unclean_election = state.follows_unclean_election(request.last_epoch) || state.has_any_gap();
            // A follower below the log start offset is told to restart there.
            let offset = if self.may_have_skipped_ahead(state, request) || state.restarts_follower(request) {
                Offset(-1)
            } else {
                request.offset
            };
            let request = &FollowRequest { offset, ..*request };
            let (restart_offset, has_remote) = (state.restart_offset(), state.remote().is_some());
            let Role::Leader(leader) = &mut state.role else {
                return FollowReply::NotLeader;
            };
            if tail_lane
                && request.leader_epoch == leader.leader_epoch()
                && state.log.bytes_from(request.offset) > TAIL_BYTES
            {
                return FollowReply::Behind;
            }
            let eligible = |id| self.shared.eligible(self.id, id);
            let (answer, mut effects) = match leader.on_follow(request, &LogEpochs(&state.log), &eligible, now) {
                Ok(answered) => answered,
                Err(refusal) => return FollowReply::Refused(refusal),
            };
            state.slots.retain(|slot| slot.replica != request.replica);
            let own = LeaderOffsets {
                log_start: restart_offset,
                removal_horizon: state.log.removal_horizon(),
                high_watermark: leader.high_watermark(),
            };
            let restart = |outdated| FollowRestart {
                follow_id: request.follow_id.0,
                log_start_offset: own.log_start.0,
                outdated,
                unclean_election,
                producers: if has_remote {
                    producers_before(&state.log, restart_offset)
                } else {
                    Bytes::new()
                },
            };
            let reply = match answer {
                FollowAnswer::Append(_) if is_too_old(request, horizon, own) => {
                    leader.on_unfollow(request.replica, request.follow_id);
                    if leader.isr().counts(request.replica) {
                        FollowReply::Refused(FollowRefusal::TooOldForIsr(request.replica))
                    } else {
                        FollowReply::Restart(restart(true))
                    }
                }
                FollowAnswer::Append(offset) => {
                    leader.on_follower_start(request.replica, log_start);
                    let proposal = effects.isr_proposal;
                    effects.isr_proposal = proposal.or_else(|| leader.propose_join(request.replica, &eligible));
                    // A vector would grow to four slots at once.
                    state.slots.reserve_exact(1);
                    state.slots.push(FollowSlot {
                        replica: request.replica,
                        follow_id: request.follow_id,
                        stream,
                        rounds: Rounds::default(),
                        next_offset: offset,
                        sent_high_watermark: Offset(-1),
                        sent_log_start: Offset(-1),
                        log_start,
                        removal_horizon: own.removal_horizon,
                        written_end: offset,
                        in_flight: VecDeque::new(),
                    });
                    self.log_starts.notify_waiters();
                    FollowReply::Appends {
                        lost_below: state.log.lost_below(),
                        log_end: state.log.log_end_offset(),
                        removal_horizon: own.removal_horizon,
                    }
                }
                FollowAnswer::Truncate(end) => FollowReply::Truncate(FollowTruncate {
                    follow_id: request.follow_id.0,
                    epoch: end.epoch.0,
                    end_offset: end.end_offset.0,
                    deleted_below: state.log.log_start_offset().0,
                    unclean_election,
                }),
                FollowAnswer::RestartAtLogStart(_) => FollowReply::Restart(restart(false)),
            };
            (reply, state.settle(effects))
        };
        self.run(wakes);
        self.leave_full_behind();
        // With FOL-7 the follower drops no committed record. It must not take a gap there for deleted records, and start anew.
        if let FollowReply::Truncate(truncate) = &mut reply
            && request.doubtful_from != Some(Offset(truncate.end_offset))
            && let Some(end) = self.end_of_gap_at(Offset(truncate.end_offset))
        {
            truncate.deleted_below = end.0;
        }
        reply
    }

    /// The end of the gap that compaction has left at `offset`, if there is one. A leader epoch starts where such a gap
    /// starts (EPOCH-2), so a follower truncates committed records in it although none is lost. May read one batch from
    /// the disk, which is rare, because only a diverged follower causes it.
    fn end_of_gap_at(&self, offset: Offset) -> Option<Offset> {
        let mut wanted = ReadRequest::at_least_one(offset..Offset(i64::MAX), 0);
        loop {
            let prepared = self.lock().log.prepare_read(wanted);
            let read = handed_over(|| prepared.and_then(PreparedRead::run)).ok()?;
            match wanted.continuation(&read) {
                Some(next) => wanted = next,
                None => return Some(read.base_offset).filter(|end| *end > offset),
            }
        }
    }

    /// Whether `replica` is in the maximal ISR, so that the high watermark waits for it (rule ISR-1).
    pub(crate) fn counts(&self, replica: BrokerId) -> bool {
        match &self.lock().role {
            Role::Leader(leader) => leader.isr().counts(replica),
            Role::Follower(_) => false,
        }
    }

    /// The bytes of this partition that were sent to the follower and aren't acknowledged yet.
    pub(crate) fn in_flight(&self, stream: &dyn PushStream, follow_id: FollowId) -> usize {
        let state = self.lock();
        let slot = state.slots.iter().find(|slot| slot.is_of(stream, follow_id));
        slot.map_or(0, |slot| slot.in_flight.iter().map(|sent| sent.bytes).sum())
    }

    /// The next message for the follower: record batches, or only a new high watermark or log start offset.
    pub(crate) fn next_push(
        &self,
        stream: &dyn PushStream,
        follow_id: FollowId,
        max_bytes: usize,
        takes_old: bool,
        cold: Option<ColdRead>,
    ) -> NextPush {
        let mut state = self.lock();
        let state = &mut *state;
        let high_watermark = state.high_watermark();
        let log_start = state.log_start();
        let log_end = state.log.log_end_offset();
        let Some(slot) = state.slots.iter_mut().find(|slot| slot.is_of(stream, follow_id)) else {
            return NextPush::Nothing;
        };
        if slot.next_offset.max(slot.removal_horizon) < state.log.removal_horizon() {
            // The follower's next request gets the answer of OLD-1.
            state.unfollow(stream, follow_id);
            return NextPush::Lost("compaction has removed tombstones or markers that the follower lacks".to_owned());
        }
        let mut push = Push {
            follow_id: follow_id.0,
            base_offset: slot.next_offset.0,
            high_watermark: high_watermark.0,
            log_start_offset: log_start.0,
            leader_log_end: log_end.0,
            ..Push::default()
        };
        let kind = match slot.written_end < high_watermark {
            true => PushKind::Old,
            false => PushKind::New,
        };
        if slot.next_offset < log_end && max_bytes > 0 {
            if kind == PushKind::Old && !takes_old {
                let is_under_min_isr = self.gauges.is_under_min_isr();
                return NextPush::Old { is_under_min_isr };
            }
            let wanted = ReadRequest::at_least_one(slot.next_offset..log_end, max_bytes);
            // Discards the disk read if the follower's next offset has changed meanwhile.
            let cold = cold.filter(|cold| cold.from == slot.next_offset);
            match read_or_resume(&state.log, wanted, cold) {
                Ok(CachedRead::Cold(read)) => return NextPush::Cold(slot.next_offset, read),
                Ok(CachedRead::Found(read)) if !read.is_empty() => {
                    slot.next_offset = read.next_offset;
                    slot.in_flight.push_back(Unacknowledged {
                        end: read.next_offset,
                        bytes: read.size_bytes,
                        kind,
                    });
                    // A follower in the ISR appends at about the same time as the leader.
                    if slot.next_offset <= high_watermark {
                        push.appended_ms = state.log.last_append_at(slot.next_offset.plus(-1)).0;
                    }
                    push.records = read.into_bytes();
                    push.near = state.log.bytes_from(slot.next_offset) <= TAIL_BYTES;
                }
                Ok(CachedRead::Found(_)) => return NextPush::Nothing,
                Err(error) => {
                    // The follower's next offset is now below the log start offset, or the log is unreadable at that
                    // offset.
                    if !matches!(error, LogError::OffsetOutOfRange { .. }) && self.failures.is_due() {
                        tracing::warn!(partition = %self.name(), %error, "reading records for a follower failed");
                    }
                    self.report_fault(&error);
                    state.unfollow(stream, follow_id);
                    return NextPush::Lost(format!("the next record can't be read: {error}"));
                }
            }
        } else if slot.sent_high_watermark == high_watermark && slot.sent_log_start == log_start {
            return NextPush::Nothing;
        }
        slot.sent_high_watermark = high_watermark;
        slot.sent_log_start = log_start;
        let has_more = slot.next_offset < log_end;
        NextPush::Push { push, kind, has_more }
    }

    /// Handles a follower's acknowledgement. It is ignored unless it arrived on the stream on which the follower
    /// requested replication.
    pub(crate) fn on_ack(&self, stream: &dyn PushStream, ack: &Ack) {
        let follow_id = FollowId(ack.follow_id);
        let log_start = Offset(ack.log_start_offset);
        let (end, log_end) = (Offset(ack.end), Offset(ack.log_end));
        let now = self.shared.steady.now();
        let wakes = {
            let mut state = self.lock();
            let state = &mut *state;
            let Role::Leader(leader) = &mut state.role else { return };
            let counts = |slot: &FollowSlot| slot.is_of(stream, follow_id);
            let counts = |slot: &FollowSlot| counts(slot) || bugs::is_planted(bugs::Bug::CountOldStreamsAck);
            let Some(slot) = state.slots.iter_mut().find(|slot| counts(slot)) else {
                return;
            };
            slot.written_end = log_end;
            while let Some(sent) = slot.in_flight.pop_front_if(|sent| sent.end <= log_end) {
                slot.stream.freed(sent.kind, sent.bytes);
            }
            // It goes back for a moment if the follower had to take a batch that begins below the log start offset.
            if log_start != slot.log_start {
                slot.log_start = log_start;
                leader.on_follower_start(slot.replica, log_start);
                self.log_starts.notify_waiters();
            }
            let ack = FollowerAck {
                replica: slot.replica,
                follow_id: slot.follow_id,
                end,
            };
            let effects = leader.on_follower_ack(ack, &|id| self.shared.eligible(self.id, id), now);
            state.settle(effects)
        };
        self.run(wakes);
    }

    /// Stops replicating to a follower, because its stream closed or it sent Unfollow.
    pub(crate) fn on_unfollow(&self, stream: &dyn PushStream, follow_id: FollowId) {
        self.lock().unfollow(stream, follow_id);
    }
}

impl State {
    fn unfollow(&mut self, stream: &dyn PushStream, follow_id: FollowId) {
        let Some(slot) = self.slots.iter().find(|slot| slot.is_of(stream, follow_id)) else {
            return;
        };
        let replica = slot.replica;
        self.slots.retain(|slot| !slot.is_of(stream, follow_id));
        if let Role::Leader(leader) = &mut self.role {
            leader.on_unfollow(replica, follow_id);
        }
    }

    /// The log start offset that a follower last acknowledged. `None` if that follower isn't currently replicating from
    /// this leader.
    pub(super) fn log_start_of(&self, replica: BrokerId) -> Option<Offset> {
        let slot = self.slots.iter().find(|slot| slot.replica == replica)?;
        Some(slot.log_start)
    }

    /// The stream and the replication session id of each follower that replicates this partition.
    pub(super) fn followers(&self) -> Vec<(Arc<dyn PushStream>, FollowId)> {
        self.slots
            .iter()
            .map(|slot| (Arc::clone(&slot.stream), slot.follow_id))
            .collect()
    }
}

/// Returns the result of the finished disk read `cold`. If compaction has left no records in the range that was read,
/// continues at the offset that the read suggests. Without `cold`, tries to read from memory.
fn read_or_resume(log: &Log, wanted: ReadRequest, cold: Option<ColdRead>) -> Result<CachedRead, LogError> {
    let Some(cold) = cold else {
        return log.read_cached(wanted);
    };
    let read = cold.read?;
    match wanted.continuation(&read) {
        Some(next) => log.read_cached(next),
        None => Ok(CachedRead::Found(read)),
    }
}
