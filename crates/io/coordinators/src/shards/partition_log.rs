//! Lets a coordinator read and append to one partition of its topic, which this broker leads.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt;
use futures::future::BoxFuture;
use partition::producer_state::ProducerEntry;
use partition::{Acks, AdmissionRefusal};
use records::Batch;
use replicas::{AppendError, Appended, BlockingPool, KafkaError, Partition, ReadWaiter};
use types::{ErrorCode, LeaderEpoch, Offset, TransactionMarker};

use super::shard_log::{InTransaction, LogOffsets, ReadChunk, ShardLog};

/// Size of one read while a shard loads. It is large enough to need few disk accesses, and small compared to the
/// shard's own memory.
const LOAD_CHUNK_BYTES: usize = 4 << 20;

/// The log of a coordinator's partition. It is valid only while this broker leads the partition in `leader_epoch`.
#[derive(Debug)]
pub(super) struct PartitionLog {
    partition: Arc<Partition>,
    leader_epoch: LeaderEpoch,
    pool: BlockingPool,
    waiter: ReadWaiter,
    /// Whether `waiter` is registered with the partition. [`ShardLog::woken`] clears the flag when it receives the
    /// wake-up.
    armed: AtomicBool,
}

impl PartitionLog {
    pub(super) fn new(partition: Arc<Partition>, leader_epoch: LeaderEpoch, pool: BlockingPool) -> Self {
        Self {
            partition,
            leader_epoch,
            pool,
            waiter: ReadWaiter::default(),
            armed: AtomicBool::new(false),
        }
    }

    fn offset_of(&self, result: Result<Appended, AppendError>) -> Result<Offset, ErrorCode> {
        result.map(|appended| appended.base_offset).map_err(|error| {
            tracing::debug!(topic = %self.partition.topic(), %error, "failed to append coordinator records");
            code_of(&error)
        })
    }
}

impl ShardLog for PartitionLog {
    fn decoders(&self) -> records::Decoders {
        self.partition.decoders().clone()
    }

    fn offsets(&self) -> Option<LogOffsets> {
        let status = self.partition.status();
        (status.is_leader && status.leader_epoch == self.leader_epoch).then_some(LogOffsets {
            high_watermark: status.high_watermark,
            log_end_offset: status.log_end_offset,
            log_start_offset: status.log_start_offset,
        })
    }

    fn append(&self, batch: &Batch, transaction: Option<InTransaction>) -> Result<Offset, ErrorCode> {
        let (batch, epoch) = (batch.clone(), Some(self.leader_epoch));
        self.offset_of(match transaction {
            Some(InTransaction { guard, .. }) => self.partition.append_in_transaction(batch, Acks::All, epoch, guard),
            None => self.partition.append(batch, Acks::All, epoch),
        })
    }

    fn append_marker(&self, marker: &TransactionMarker) -> Result<Offset, ErrorCode> {
        self.offset_of(self.partition.append_marker(marker, Some(self.leader_epoch)))
    }

    fn append_lost_marker(&self, open: &ProducerEntry, committed: bool) -> Result<Offset, ErrorCode> {
        self.offset_of(
            self.partition
                .append_lost_marker(open, committed, Some(self.leader_epoch)),
        )
    }

    fn read(&self, from: Offset) -> BoxFuture<'_, Result<ReadChunk, String>> {
        let partition = Arc::clone(&self.partition);
        async move {
            let read = self
                .pool
                .run(move || partition.read_committed(from, LOAD_CHUNK_BYTES))
                .await;
            let (records, next, _) = read
                .ok_or("the read did not finish")?
                .map_err(|error| error.to_string())?;
            Ok(ReadChunk { records, next })
        }
        .boxed()
    }

    fn arm(&self) {
        if !self.armed.swap(true, Ordering::AcqRel) {
            self.partition.wake_on_change(&self.waiter);
        }
    }

    fn woken(&self) -> BoxFuture<'_, ()> {
        async move {
            self.waiter.woken().await;
            self.armed.store(false, Ordering::Release);
        }
        .boxed()
    }
}

fn code_of(error: &AppendError) -> ErrorCode {
    match error {
        AppendError::NotLeader
        | AppendError::Refused(
            AdmissionRefusal::Epoch(_) | AdmissionRefusal::MayOvertake(_) | AdmissionRefusal::NoMemory(_),
        ) => ErrorCode::NotLeaderOrFollower,
        AppendError::Refused(AdmissionRefusal::NotEnoughReplicas { .. }) => ErrorCode::NotEnoughReplicas,
        AppendError::Refused(AdmissionRefusal::Sequence(error)) => error.code(),
        AppendError::Invalid(_) | AppendError::Mirrored | AppendError::MirrorStopping | AppendError::NoDuplicate => {
            ErrorCode::UnknownServerError
        }
        AppendError::DiskFull(_) | AppendError::AwaitsCheckpoint | AppendError::Log(_) => ErrorCode::KafkaStorageError,
    }
}
