//! What a follower's replication stream does with each message of the leader.
//!
//! A partition that fails pauses, and the others on the stream continue (REPL-2, PROGRESS-1).

use std::slice;
use std::sync::Arc;
use std::time::Duration;

use metadata::LEADER_LACKED;
use metadata::proto::Message as _;
use partition::PushRefusal;
use rpc::proto::follower_to_leader::Message as ToLeader;
use rpc::proto::leader_to_follower::Message as FromLeader;
use rpc::proto::{Lane, LeaderToFollower, Push};
use types::{ErrorCode, FollowId, TopicIdPartition};

use super::super::arrivals::Arrivals;
use super::super::to_leader::{Closed, ToLeaderTx, send, unfollow};
use super::truncations::Truncation;
use super::{FULL_PAUSE, LaneTask};
use crate::blocking::yield_after;
use crate::internal_topics::is_internal;
use crate::partition::{Cut, Partition, PushError, PushOutcome, Setback};
use crate::repair_turns::RepairTurn;
use crate::write_gate::Appender;

/// Each partition that already pauses on a stream adds this to the minimum pause of the next one, up to the limit below.
const CROWD_PAUSE: Duration = Duration::from_micros(500);
const CROWD_PAUSE_MAX: Duration = Duration::from_millis(500);
/// The largest push that isn't acknowledged before its sync.
const HELD_BACK_BYTES: usize = 2 << 10;

/// The minimum pause of a partition while `waiting` others pause. A leader refuses requests until it has applied a large
/// change of metadata, and quick retries for thousands of partitions would slow it further.
fn crowd_pause(waiting: usize) -> Duration {
    let waiting = u32::try_from(waiting).unwrap_or(u32::MAX);
    CROWD_PAUSE.saturating_mul(waiting).min(CROWD_PAUSE_MAX)
}

/// Whether the push is acknowledged only once, after its sync. An acknowledgement before the sync would only free the
/// leader's window. Each partition holds back at most one small push, so it takes a thousand of them to fill the window.
fn awaits_sync(push: &Push, written: PushOutcome) -> bool {
    written.acknowledgeable_end.0 == push.base_offset && push.records.len() <= HELD_BACK_BYTES
}

impl LaneTask {
    pub(super) async fn handle(
        &mut self,
        message: LeaderToFollower,
        later: &mut Arrivals,
        tx: &ToLeaderTx,
    ) -> Result<(), Closed> {
        match message.message {
            Some(FromLeader::Pushes(mut batch)) => {
                self.defer_old(&mut batch.pushes);
                self.wait_for_disk(&batch.pushes, tx).await?;
                for push in &batch.pushes {
                    if let Some(next) = self.appended_by(push) {
                        later.prefetch(&next, &batch.pushes, |it| self.appended_by(it));
                    }
                    self.on_push(push, None, tx).await?;
                }
                if self.lane == Lane::CatchUp {
                    yield_after(batch.encoded_len()).await;
                }
                self.write_old(tx).await
            }
            Some(FromLeader::Appends(answer)) => {
                let Some(partition) = self.partition_of(FollowId(answer.follow_id)) else {
                    return Ok(());
                };
                match partition.on_accepted(&answer) {
                    Ok(()) => Ok(()),
                    Err(error) => self.on_failure(partition.id(), "can't be written", &error, tx).await,
                }
            }
            Some(FromLeader::Truncate(answer)) => {
                self.truncations.push(Truncation::End(answer));
                Ok(())
            }
            Some(FromLeader::Restart(answer)) => {
                self.truncations.push(Truncation::Whole(answer));
                Ok(())
            }
            Some(FromLeader::Producers(answer)) => {
                self.truncations.push(Truncation::Producers(answer));
                Ok(())
            }
            Some(FromLeader::Refused(refused)) => {
                let Some(id) = self.by_follow.get(&FollowId(refused.follow_id)).copied() else {
                    return Ok(());
                };
                let code = ErrorCode::from_code(i16::try_from(refused.error_code).unwrap_or(-1));
                let reason = format!(
                    "the leader, broker {}, answers {code}: {}",
                    self.route.leader, refused.message
                );
                self.back_off(id, reason, tx).await
            }
            Some(FromLeader::Behind(behind)) => self.move_to(Lane::CatchUp, FollowId(behind.follow_id), tx).await,
            Some(FromLeader::Probed(_)) => {
                if let Some(question) = self.questions.pop_front() {
                    self.fetcher.shared.peers.on_answered(self.route.leader, question);
                }
                Ok(())
            }
            Some(FromLeader::CheckEpochs(mut asked)) => {
                // A new leader epoch ends the replica's follow under its lock, before the replica acts in that epoch.
                let current = |follow_id| self.partition_of(follow_id)?.current_ack(follow_id);
                asked
                    .checks
                    .retain(|check| current(FollowId(check.follow_id)).is_some());
                send(tx, ToLeader::EpochsConfirmed(asked)).await
            }
            Some(FromLeader::Accepted(_) | FromLeader::Copy(_)) | None => Ok(()),
        }
    }

    /// The partition of a push with records.
    pub(super) fn appended_by(&self, push: &Push) -> Option<Arc<Partition>> {
        if push.records.is_empty() {
            return None;
        }
        self.partition_of(FollowId(push.follow_id))
    }

    /// Waits until the stream's log directory takes these batches. The coordinators' records never wait.
    pub(super) async fn wait_for_disk(&self, pushes: &[Push], tx: &ToLeaderTx) -> Result<(), Closed> {
        let partition = pushes.iter().find_map(|push| self.appended_by(push));
        let Some(partition) = partition.filter(|it| !it.is_disk_ready() && !is_internal(it.topic().as_str())) else {
            return Ok(());
        };
        self.send_acks(tx).await?;
        // No producer waits for a replica that catches up, so it gets no more than one of them.
        let appender = if self.lane == Lane::Tail {
            Appender::Follower
        } else {
            Appender::Client
        };
        let bytes = pushes.iter().map(|push| push.records.len()).sum();
        // The stream isn't read meanwhile, so Metadata requests must not wait for a sign of life on it (PEER-3).
        let peers = &self.fetcher.shared.peers;
        peers.on_closed(self.route.leader);
        partition.disk_ready(bytes, appender).await;
        peers.on_reached(self.route.leader);
        Ok(())
    }

    /// Asks the leader for the partition's records again after a truncation. `done` is the truncation's result.
    pub(super) async fn follow_again(
        &mut self,
        partition: &Arc<Partition>,
        done: Result<Cut, PushError>,
        tx: &ToLeaderTx,
    ) -> Result<(), Closed> {
        let id = partition.id();
        match done {
            Ok(cut) => {
                if cut.repeats {
                    let reason = format!(
                        "the leader, broker {}, asks for one truncation after another",
                        self.route.leader
                    );
                    return self.back_off(id, reason, tx).await;
                }
                self.follow(id, tx).await
            }
            Err(PushError::LeaderLacks(lost)) => {
                let (leader, first, last) = (self.route.leader, lost.start, lost.end.0 - 1);
                let reason = format!("{LEADER_LACKED} (broker {leader}, offsets {first} to {last})");
                let waits = format!("{reason}, and setting them aside takes time or lacks disk space");
                self.fetcher.keep_lost_records(partition, lost.start, reason);
                self.back_off(id, waits, tx).await
            }
            Err(error) if error.is_damaged_log() => {
                // Don't retry until the repair, a change of the leader or a new stream. Each retry would scan the
                // damaged segment again.
                tracing::warn!(partition = %partition.name(), %error, "could not truncate the log to match the leader's log");
                if let Some(followed) = self.followed.get(&id) {
                    let reason = format!("the log can't be truncated: {error}");
                    partition.on_setback(&followed.turn, Setback::Own(reason));
                }
                Ok(())
            }
            Err(error) => self.on_failure(id, "can't be truncated", &error, tx).await,
        }
    }

    pub(super) async fn on_push(
        &mut self,
        push: &Push,
        turn: Option<&Arc<RepairTurn>>,
        tx: &ToLeaderTx,
    ) -> Result<(), Closed> {
        let follow_id = FollowId(push.follow_id);
        let Some(partition) = self.partition_of(follow_id) else {
            return Ok(());
        };
        let written = match self.write(&partition, push, turn).await {
            Ok(written) => written,
            Err(error) => return self.on_failure(partition.id(), "takes no records", &error, tx).await,
        };
        if !push.records.is_empty() {
            if !awaits_sync(push, written) {
                self.acks.add(follow_id);
            }
            if let Some(wait) = self.fetcher.taken(&partition, push, written.log_end) {
                return self.pause(partition.id(), wait, tx).await;
            }
            if push.near && self.lane == Lane::CatchUp {
                return self.move_to(Lane::Tail, follow_id, tx).await;
            }
        }
        Ok(())
    }

    async fn write(
        &self,
        partition: &Arc<Partition>,
        push: &Push,
        turn: Option<&Arc<RepairTurn>>,
    ) -> Result<PushOutcome, PushError> {
        let follow_id = FollowId(push.follow_id);
        let base_offset = match partition.on_push_in(turn, follow_id, push) {
            Err(PushError::InsideBatch(base_offset)) => base_offset,
            written => return written,
        };
        partition.start_at_batch(follow_id, base_offset)?;
        self.fetcher.checkpoint_truncations(slice::from_ref(partition)).await;
        // The records below the old log end offset stay deleted.
        let whole = Push {
            base_offset: base_offset.0,
            log_start_offset: push.base_offset.max(push.log_start_offset),
            ..push.clone()
        };
        partition.on_push_in(turn, follow_id, &whole)
    }

    /// Ends the partition's replication session after an error. `what` completes a sentence about the log.
    async fn on_failure(
        &mut self,
        id: TopicIdPartition,
        what: &str,
        error: &PushError,
        tx: &ToLeaderTx,
    ) -> Result<(), Closed> {
        match error {
            PushError::NotFollower => {
                let before = self.forget(id);
                self.followed.remove(&id);
                unfollow(tx, before).await
            }
            // The replica's role has changed, or another stream has taken it over. `follow` finds out which.
            PushError::Refused(PushRefusal::OtherFollow) => self.follow(id, tx).await,
            PushError::DiskFull => {
                // The leader removes the paused replica from the ISR.
                tracing::debug!(%id, effect = "replication pauses until there is space", "the log directory is full");
                if let Some(followed) = self.followed.get_mut(&id) {
                    followed.lacks_room = true;
                    let setback = Setback::Shared(error.to_string().into());
                    followed.turn.partition.on_setback(&followed.turn, setback);
                }
                self.pause(id, FULL_PAUSE, tx).await
            }
            _ => self.back_off(id, format!("the log {what}: {error}"), tx).await,
        }
    }

    /// Pauses the partition after a failure. The partition logs the reason if the failures last.
    pub(super) async fn back_off(
        &mut self,
        id: TopicIdPartition,
        reason: String,
        tx: &ToLeaderTx,
    ) -> Result<(), Closed> {
        let Some(followed) = self.followed.get(&id) else {
            return Ok(());
        };
        tracing::debug!(%id, reason, "replication pauses after a failure");
        let pause = followed.turn.partition.on_setback(&followed.turn, Setback::Own(reason));
        let pause = pause.max(crowd_pause(self.retries.len()));
        self.pause(id, pause, tx).await
    }
}
