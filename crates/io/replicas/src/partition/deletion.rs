//! Deletion from the start of the log: retention and DeleteRecords.

use std::pin::pin;
use std::sync::atomic::Ordering;

use storage::LogError;
use thiserror::Error;
use tokio::time::{Instant, timeout_at};
use types::Offset;

use super::partition::{Partition, Role};
use super::wakes::Wakes;

/// Why DeleteRecords failed.
#[derive(Debug, Error)]
pub enum DeleteRecordsError {
    /// This broker doesn't lead the partition.
    #[error("this broker does not lead the partition")]
    NotLeader,
    /// The requested offset is above the high watermark, or negative.
    #[error("offset {0} is out of range: it must be between 0 and the high watermark")]
    OutOfRange(Offset),
    /// The leader has deleted the records, but a replica on an unfenced broker hasn't confirmed the deletion in time.
    #[error(
        "the leader deleted the records, but at least one replica hasn't confirmed the deletion. Its last known log \
         start offset is {0}"
    )]
    Pending(Offset),
    /// The disk failed.
    #[error(transparent)]
    Log(#[from] LogError),
}

impl Partition {
    /// Advances the log start offset to `before`, where -1 stands for the high watermark. Returns `before`, with -1
    /// resolved.
    ///
    /// Followers receive the new offset with the leader's next message. [`Partition::deleted_everywhere`] waits for
    /// them.
    ///
    /// # Errors
    /// This broker doesn't lead the partition, the offset is out of range, or the disk failed. Nothing was deleted.
    pub fn delete_records(&self, before: Offset) -> Result<Offset, DeleteRecordsError> {
        let _writer = self.writer_or_offline()?;
        let (wakes, before) = {
            let mut state = self.lock();
            let state = &mut *state;
            let Role::Leader(leader) = &state.role else {
                return Err(DeleteRecordsError::NotLeader);
            };
            let high_watermark = leader.high_watermark();
            let before = if before == Offset(-1) { high_watermark } else { before };
            if before > high_watermark || before.0 < 0 {
                return Err(DeleteRecordsError::OutOfRange(before));
            }
            if before > state.log.log_start_offset() {
                let now = self.shared.clock.now();
                let retired = state
                    .log
                    .advance_log_start(before, now)
                    .inspect_err(|error| self.report_fault(error))?;
                self.shared.delete_later(retired.deletion);
            }
            let wakes = Wakes {
                marks: state.followers(),
                ..Wakes::default()
            };
            (wakes, before)
        };
        self.run(wakes);
        Ok(before)
    }

    /// Waits until the log of every replica on an unfenced broker starts at `before` or later. Then no new leader can
    /// serve the deleted records. Returns the lowest log start offset (Kafka: the low watermark).
    ///
    /// # Errors
    /// This broker lost the leadership, or [`DeleteRecordsError::Pending`] at the deadline.
    pub async fn deleted_everywhere(&self, before: Offset, deadline: Instant) -> Result<Offset, DeleteRecordsError> {
        loop {
            let mut moved = pin!(self.log_starts.notified());
            moved.as_mut().enable();
            let low_watermark = self.low_watermark()?;
            if low_watermark >= before {
                return Ok(low_watermark);
            }
            if timeout_at(deadline, moved).await.is_err() {
                return Err(DeleteRecordsError::Pending(low_watermark));
            }
        }
    }

    /// The lowest log start offset of all replicas on unfenced brokers. Returns -1 if any replica's offset is unknown.
    fn low_watermark(&self) -> Result<Offset, DeleteRecordsError> {
        if self.given_up.load(Ordering::Acquire) {
            return Err(DeleteRecordsError::NotLeader);
        }
        let image = self.shared.image.load();
        let state = self.lock();
        let Role::Leader(_) = &state.role else {
            return Err(DeleteRecordsError::NotLeader);
        };
        let own = state.log.log_start_offset();
        let Some(registration) = image.partition(self.id) else {
            return Err(DeleteRecordsError::NotLeader);
        };
        let lives = |id| image.broker(id).is_some_and(|broker| !broker.fenced);
        let others = registration.replicas.iter().copied();
        let others = others.filter(|id| *id != self.shared.local && lives(*id));
        let of_others = others.map(|id| state.log_start_of(id).unwrap_or(Offset(-1)));
        Ok(of_others.fold(own, Offset::min))
    }

    /// Expires the state of producers that have written nothing for `expiration_ms` (`producer.id.expiration.ms`).
    pub fn expire_producers(&self, expiration_ms: i64) {
        let now = self.shared.clock.now();
        let mut state = self.lock();
        if !state.retired {
            state.log.producers_mut().expire(now, expiration_ms);
            state.guards.expire(now, expiration_ms);
        }
    }

    /// Deletes segments by `retention.ms` and `retention.bytes`. Their files are removed later, outside the lock.
    /// Blocks on the disk.
    ///
    /// # Errors
    /// A disk error.
    pub fn apply_retention(&self) -> Result<(), LogError> {
        let now = self.shared.clock.now();
        let ages = self.lock().log.ages_for_retention(now);
        if let Some(ages) = ages {
            ages.run().inspect_err(|error| self.report_fault(error))?;
        }
        let _writer = self.writer_or_offline()?;
        let wakes = {
            let mut state = self.lock();
            let state = &mut *state;
            if state.retired {
                // The replica was deleted or reassigned. Its file paths may now belong to a new topic of the same name.
                return Ok(());
            }
            let high_watermark = state.high_watermark();
            let before = state.log.log_start_offset();
            let retired = state
                .log
                .delete_retired_segments(now, high_watermark)
                .inspect_err(|error| self.report_fault(error))?;
            let moved = state.log.log_start_offset() > before;
            let marks = if moved { state.followers() } else { Vec::new() };
            if moved
                && let Role::Follower(follower) = &state.role
                && let (Some(acks), Some(follow_id)) = (&state.acks, follower.follow)
            {
                // A DeleteRecords request on the leader may wait for this follower's new log start offset. The follower
                // acknowledges it now, because the leader may send no further message that triggers an acknowledgement.
                acks.mark(follow_id);
            }
            self.shared.delete_later(retired.deletion);
            Wakes {
                marks,
                ..Wakes::default()
            }
        };
        self.run(wakes);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use metadata::PartitionRegistration;
    use partition::Acks;
    use records::{Batch, BatchBuilder, NewRecord};
    use types::{BrokerId, FollowId, LeaderEpoch, PartitionEpoch, PartitionIndex, TimestampMs};

    use super::*;
    use crate::partition::{AckQueue, FollowTurn};
    use crate::testing::LoneReplicas;

    /// A partition that this broker leads, with one record, ten seconds old.
    fn led(lone: &LoneReplicas) -> Arc<Partition> {
        let replicas = &lone.replicas;
        let partition = replicas.partition_by_name("a", PartitionIndex(0)).unwrap();
        let mut batch = BatchBuilder::new();
        let written = TimestampMs(lone.shared.clock.now().0 - 10_000);
        batch.append(NewRecord::new(written, "k", "v"));
        let batch = Batch::parse(&batch.finish().unwrap()).unwrap();
        partition.append(batch, Acks::All, None).unwrap();
        partition
    }

    #[tokio::test]
    async fn a_follower_acknowledges_the_log_start_after_its_own_retention() {
        let lone = LoneReplicas::with_topics(&["a"]).await;
        let partition = led(&lone);
        let image = lone.shared.image.load();
        let leader_epoch = LeaderEpoch(7);
        partition.apply_registration(&PartitionRegistration {
            leader: Some(BrokerId(2)),
            leader_epoch,
            partition_epoch: PartitionEpoch(7),
            ..(**image.partition(partition.id()).unwrap()).clone()
        });
        let acks = Arc::new(AckQueue::default());
        let turn = FollowTurn {
            partition: Arc::clone(&partition),
            leader_epoch,
            number: 1,
        };
        partition.begin_turn(&turn);
        assert!(partition.begin_follow(&turn, FollowId(10), &acks).is_some());
        partition.apply_retention().unwrap();
        assert!(acks.drain().is_empty(), "nothing was deleted");

        let mut settings = (*partition.settings()).clone();
        settings.log.retention_ms = Some(1_000);
        partition.apply_settings(settings);
        partition.apply_retention().unwrap();
        assert_eq!(partition.status().log_start_offset, Offset(1));
        assert_eq!(acks.drain().into_iter().collect::<Vec<_>>(), [FollowId(10)]);
    }

    #[tokio::test]
    async fn delete_records_stops_waiting_when_the_partition_is_retired_or_fails() {
        let ends: [fn(&Partition); 2] = [Partition::retire, Partition::give_up];
        for end in ends {
            let lone = LoneReplicas::with_topics(&["a"]).await;
            let partition = led(&lone);
            let never = Instant::now() + Duration::from_secs(u64::from(u32::MAX));
            let waits = partition.deleted_everywhere(Offset(1), never);
            let (told, ()) = tokio::join!(waits, async { end(&partition) });
            assert!(matches!(told, Err(DeleteRecordsError::NotLeader)), "{told:?}");
        }
    }
}
