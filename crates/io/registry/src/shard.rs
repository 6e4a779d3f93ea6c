//! The state of `_schemas` on its leader, for one leader epoch.
//!
//! A coordinator's shard replays its own records when it appends them. This one reads all records back once they are
//! committed, because a mirror or another registry may write, too. So a request can be dropped at any point.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use records::{Batch, BatchBuilder, NewRecord, Tail, batches};
use replicas::{AppendError, BlockingPool, Partition, PartitionStatus, ReadWaiter};
use subjects::{Record, State, TOPIC};
use tokio::sync::{Mutex, watch};
use tokio::time::sleep;
use types::{ErrorCode, LeaderEpoch, Offset, TimestampMs, TopicIdPartition};

/// The size of one read. Its replay holds a thread of the disk's pool for some milliseconds.
const READ_BYTES: usize = 1 << 20;
/// The pause after a failed read, in which the log may be repaired.
const READ_PAUSE: Duration = Duration::from_secs(1);

/// The state after all records below `end`.
#[derive(Debug, Clone)]
pub(crate) struct Snapshot {
    pub(crate) state: State,
    pub(crate) end: Offset,
}

/// Dropping it ends its task.
#[derive(Debug)]
pub(crate) struct Shard {
    pub(crate) id: TopicIdPartition,
    pub(crate) epoch: LeaderEpoch,
    pub(crate) partition: Arc<Partition>,
    /// Held from a decision until its records are committed, so that writers don't outdate each other's decisions.
    pub(crate) writing: Mutex<()>,
    /// An earlier leader may have acknowledged the records up to here, also those above the high watermark.
    inherited_end: Offset,
    snapshots: watch::Receiver<Arc<Snapshot>>,
}

impl Snapshot {
    pub(crate) fn empty() -> Arc<Self> {
        Arc::new(Self {
            state: State::default(),
            end: Offset::ZERO,
        })
    }

    /// Replays the next committed records. Blocks on the disk.
    fn read_on(mut self, partition: &Partition) -> Result<Self, Box<dyn Error>> {
        let from = self.end;
        let (bytes, next, _) = partition.read_committed(from, READ_BYTES)?;
        let mut invalid = Vec::new();
        for batch in batches(&bytes, Tail::MayBeTruncated) {
            let batch = batch?;
            batch.check_crc()?;
            self.end = batch.header.next_offset();
            if batch.header.is_control() {
                continue;
            }
            for record in batch.stream(partition.decoders()) {
                let record = record?;
                let key = record.key.as_deref().unwrap_or_default();
                if record.offset >= from
                    && let Err(error) = self.state.replay(key, record.value.as_deref())
                {
                    invalid.push((record.offset, error));
                }
            }
        }
        if let Some((offset, error)) = invalid.first() {
            let (count, error) = (invalid.len(), error.to_string());
            tracing::warn!(topic = TOPIC, %offset, count, error, "the schema registry has found invalid records");
        }
        self.end = self.end.max(next);
        if self.end <= from {
            return Err("nothing could be read below the high watermark".into());
        }
        Ok(self)
    }
}

impl Shard {
    pub(crate) fn start(
        id: TopicIdPartition,
        partition: Arc<Partition>,
        status: &PartitionStatus,
        reads: BlockingPool,
    ) -> Arc<Self> {
        let (published, snapshots) = watch::channel(Snapshot::empty());
        let (log, epoch) = (Arc::clone(&partition), status.leader_epoch);
        tokio::spawn(async move {
            tokio::select! {
                biased;
                () = published.closed() => {}
                () = follow(&log, epoch, &reads, &published) => {}
            }
        });
        Arc::new(Self {
            id,
            epoch,
            partition,
            writing: Mutex::new(()),
            inherited_end: status.log_end_offset,
            snapshots,
        })
    }

    pub(crate) fn runs_on(&self, partition: &Arc<Partition>) -> bool {
        Arc::ptr_eq(&self.partition, partition) && self.snapshots.has_changed().is_ok()
    }

    pub(crate) fn status(&self) -> Result<PartitionStatus, ErrorCode> {
        led_status(&self.partition, self.epoch).ok_or(ErrorCode::NotLeaderOrFollower)
    }

    pub(crate) fn latest(&self) -> Arc<Snapshot> {
        Arc::clone(&self.snapshots.borrow())
    }

    /// Waits until the records below `end` are committed and replayed.
    pub(crate) async fn up_to(&self, end: Offset) -> Result<Arc<Snapshot>, ErrorCode> {
        let mut snapshots = self.snapshots.clone();
        let reached = snapshots.wait_for(|it| it.end >= end).await;
        reached
            .map(|it| Arc::clone(&it))
            .map_err(|_| ErrorCode::NotLeaderOrFollower)
    }

    /// The state with every record that this leader or an earlier one has acknowledged.
    pub(crate) async fn acknowledged(&self) -> Result<Arc<Snapshot>, ErrorCode> {
        let status = self.status()?;
        self.up_to(self.inherited_end.min(status.log_end_offset).max(status.high_watermark))
            .await
    }

    /// Appends the records if the log ends at `at`, and returns their end once they are committed.
    ///
    /// # Errors
    /// After REQUEST_TIMED_OUT the records may still be committed.
    pub(crate) async fn write(
        &self,
        at: Offset,
        records: Vec<Record>,
        timestamp: TimestampMs,
    ) -> Result<Offset, ErrorCode> {
        let mut builder = BatchBuilder::new();
        for Record { key, value } in records {
            builder.append(NewRecord {
                timestamp,
                key: Some(key.into()),
                value: value.map(Bytes::from),
                headers: Vec::new(),
            });
        }
        let batch = builder.finish().and_then(|bytes| Batch::parse(&bytes));
        let batch = batch.map_err(|_| ErrorCode::UnknownServerError)?;
        let appended = self
            .partition
            .append_at(at, batch, self.epoch)
            .map_err(|error| match error {
                AppendError::Refused(_) if self.status().is_ok() => ErrorCode::NotEnoughReplicas,
                AppendError::DiskFull(_) => ErrorCode::KafkaStorageError,
                _ => ErrorCode::RequestTimedOut,
            })?;
        let end = appended.end_offset;
        if bugs::is_planted(bugs::Bug::SchemaAnsweredBeforeCommit) {
            return Ok(end);
        }
        appended.committed().await.map_err(|_| ErrorCode::RequestTimedOut)?;
        Ok(end)
    }
}

fn led_status(partition: &Partition, epoch: LeaderEpoch) -> Option<PartitionStatus> {
    Some(partition.status()).filter(|status| status.is_leader && status.leader_epoch == epoch)
}

/// Replays the committed records until the leadership ends, or a mirror truncates the log.
async fn follow(
    partition: &Arc<Partition>,
    epoch: LeaderEpoch,
    reads: &BlockingPool,
    published: &watch::Sender<Arc<Snapshot>>,
) {
    let failures: logging::Reminder = logging::Reminder::default();
    loop {
        let waiter = ReadWaiter::default();
        partition.wake_on_change(&waiter);
        let offset = published.borrow().end;
        let Some(status) = led_status(partition, epoch).filter(|it| it.log_end_offset >= offset) else {
            return;
        };
        if offset >= status.high_watermark {
            waiter.woken().await;
            continue;
        }
        let (snapshot, log) = (Snapshot::clone(&published.borrow()), Arc::clone(partition));
        let read = move || snapshot.read_on(&log).map_err(|error| error.to_string());
        match reads.run(read).await {
            Some(Ok(next)) => drop(published.send_replace(Arc::new(next))),
            Some(Err(error)) => {
                if failures.is_due() {
                    tracing::error!(topic = TOPIC, %offset, error, "loading the schema registry failed, retrying");
                }
                sleep(READ_PAUSE).await;
            }
            None => return,
        }
    }
}
