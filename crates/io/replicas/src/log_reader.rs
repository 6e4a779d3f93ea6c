//! Reads a partition wherever its records are. Fetch, ListOffsets, queues and dead letters all come through here.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use partition::erasure::Eraser;
use partition::{IsolationLevel, ReadRefusal};
use records::BatchHeader;
use thiserror::Error;
use tier::lookup;
use tier::proto::{EpochStart, Manifest};
use tokio::time::{Instant, timeout_at};
use types::{EpochEnd, ErrorCode, LeaderEpoch, Offset, TimestampMs};

use crate::{
    BlockingPool, KafkaError, ListOffsetsTarget, ListedOffset, Partition, ReadError, ReadRequest, ReadResult,
    RemoteRead, ReplicaManager,
};

/// The longest wait of ListOffsets for a log start offset that no election can lower (DEL-4). Clients then retry.
const SHARING_WAIT: Duration = Duration::from_secs(3);

/// Why a read failed.
#[derive(Debug, Error)]
pub enum LogReadError {
    /// The replica refuses the read, or its log fails.
    #[error(transparent)]
    Local(#[from] ReadError),
    /// The bucket fails, or lacks the records.
    #[error("{0}")]
    Bucket(String),
    /// The download goes on, so a retry may succeed.
    #[error("the bucket hasn't answered yet")]
    Waiting,
    /// The [`SearchLimit`] has passed.
    #[error("the search in the bucket has timed out")]
    TimedOut,
}

impl KafkaError for LogReadError {
    fn code(&self) -> ErrorCode {
        match self {
            Self::Local(error) => error.code(),
            Self::Bucket(_) | Self::Waiting => ErrorCode::KafkaStorageError,
            Self::TimedOut => ErrorCode::RequestTimedOut,
        }
    }
}

/// How long a search by time may wait for the bucket.
#[derive(Debug, Clone, Copy)]
pub struct SearchLimit {
    /// The request's arrival.
    pub since: Instant,
    /// `None`: `remote.list.offsets.request.timeout.ms`.
    pub timeout: Option<Duration>,
}

/// The records that only the bucket has. A read of local records calls none of these methods.
#[async_trait]
pub trait RemoteRecords: std::fmt::Debug + Send + Sync {
    /// Adds the downloaded batches to `read`, without waiting. Returns the offset below which there are no others.
    fn fill(
        &self,
        partition: &Partition,
        remote: &RemoteRead,
        request: &ReadRequest,
        read: &mut ReadResult,
    ) -> Result<Offset, LogReadError>;
    /// The first match in the bucket, or else `local`. Fails if a gap lies just before it, because the time may be in there.
    async fn find_time(
        &self,
        partition: &Partition,
        remote: &RemoteRead,
        time: TimestampMs,
        local: ListedOffset,
        pool: &BlockingPool,
    ) -> Result<ListedOffset, LogReadError>;
    /// The header of the batch that has `offset`. The download outlives this call.
    async fn header_at(&self, partition: &Partition, remote: &RemoteRead, offset: Offset) -> Option<BatchHeader>;
    /// The epochs of the manifest, which is downloaded if necessary.
    async fn epochs(&self, partition: &Partition, remote: &RemoteRead) -> Result<Arc<[EpochStart]>, LogReadError>;
    /// The manifest, if the partition's leader has it in memory.
    fn known_manifest(&self, partition: &Partition, remote: &RemoteRead) -> Option<Arc<Manifest>>;
}

/// Reads from the local logs and from the bucket.
#[derive(Debug)]
pub struct LogReader {
    replicas: Arc<ReplicaManager>,
    remote: OnceLock<Box<dyn RemoteRecords>>,
}

/// Whether a result of [`LogReader::read`] is empty although there are records. They are on their way.
pub fn awaits_download(read: &ReadResult) -> bool {
    read.remote.is_some() && read.records.is_empty()
}

/// Leaves out the records that a request of `klamm erase` covers.
async fn without_erased(
    mut read: ReadResult,
    eraser: Option<Eraser>,
    pool: &BlockingPool,
) -> Result<ReadResult, LogReadError> {
    let first = read.records.first().and_then(|slice| BatchHeader::parse(slice).ok());
    if let Some(eraser) = eraser.filter(|eraser| first.is_some_and(|first| !eraser.is_beyond(&first))) {
        let slices = std::mem::take(&mut read.records);
        let filtered = pool.run(move || eraser.filter(&slices)).await;
        let filtered = filtered.ok_or(ReadError::Refused(ReadRefusal::NotLeader))?;
        read.records = filtered.map_err(|error| ReadError::Log(error.into()))?;
    }
    Ok(read)
}

/// The records in the bucket, if `epoch` ends among them. `local` is its end by the local log.
fn remote_with_end(partition: &Partition, epoch: LeaderEpoch, local: Option<EpochEnd>) -> Option<RemoteRead> {
    let has_end = |remote: &RemoteRead| epoch.0 >= 0 && local.is_none_or(|end| end.end_offset <= remote.offsets.end);
    let mut remote = partition.remote_records()?;
    // The local log doesn't know the epochs of a gap either.
    remote.offsets.end = partition.tier_status().gap.map_or(remote.offsets.end, |gap| gap.end);
    Some(remote).filter(has_end)
}

/// The end of an epoch without local records, if no tiered record has a later one.
fn end_by_mark(remote: &RemoteRead, epoch: LeaderEpoch) -> Option<EpochEnd> {
    (epoch.0 >= remote.mark.tiered_epoch).then_some(EpochEnd {
        epoch: LeaderEpoch(remote.mark.tiered_epoch),
        end_offset: remote.offsets.end,
    })
}

impl LogReader {
    /// A reader without a bucket.
    pub fn new(replicas: &Arc<ReplicaManager>) -> Arc<Self> {
        Arc::new(Self {
            replicas: Arc::clone(replicas),
            remote: OnceLock::new(),
        })
    }

    /// Gives the reader the broker's bucket. The tier is built after the queues, which need the reader.
    pub fn attach(&self, remote: Box<dyn RemoteRecords>) {
        self.remote.get_or_init(|| remote);
    }

    /// As [`Partition::read`], with the downloaded records. It doesn't wait for the bucket: see [`awaits_download`].
    pub async fn read(&self, partition: &Partition, request: &ReadRequest) -> Result<ReadResult, LogReadError> {
        self.read_with(partition, request, None).await
    }

    /// As [`Self::read`], for a caller that can send [`ReadResult::deferred`] records.
    pub fn read_or_defer<'a>(
        &'a self,
        partition: &'a Arc<Partition>,
        request: &'a ReadRequest,
    ) -> impl Future<Output = Result<ReadResult, LogReadError>> + 'a {
        self.read_with(partition, request, Some(partition))
    }

    async fn read_with(
        &self,
        partition: &Partition,
        request: &ReadRequest,
        deferring: Option<&Arc<Partition>>,
    ) -> Result<ReadResult, LogReadError> {
        let (pool, mut request) = (self.replicas.client_reads_of(partition.directory()), *request);
        loop {
            let is_remote = |offset| {
                partition
                    .remote_records()
                    .is_some_and(|it| it.offsets.contains(&offset))
            };
            // Asked before and after the read, because a rewrite may end during it, and a repair may undo one.
            let eraser = partition.unfinished_erasure();
            let deferring = deferring.filter(|_| eraser.is_none());
            let mut read = match partition.read_or_defer(&request, pool, deferring).await {
                // Local retention has deleted the segment during the read.
                Err(ReadError::Log(_)) if is_remote(request.from) => continue,
                read => read?,
            };
            let Some(remote) = read.remote.clone() else {
                return without_erased(read, partition.unfinished_erasure().or(eraser), pool).await;
            };
            let reached = self.remote()?.fill(partition, &remote, &request, &mut read)?;
            if reached < remote.offsets.end || !read.records.is_empty() {
                return without_erased(read, self.replicas.shared().eraser(partition.id()), pool).await;
            }
            // The last offsets in the bucket have no records.
            (request.from, request.last_fetched_epoch) = (reached, None);
        }
    }

    /// As [`Partition::list_offset`], with the records in the bucket. Only a search by time waits for the bucket.
    pub async fn list_offset(
        &self,
        partition: &Partition,
        target: ListOffsetsTarget,
        isolation: IsolationLevel,
        leader_epoch: Option<LeaderEpoch>,
        limit: SearchLimit,
    ) -> Result<ListedOffset, LogReadError> {
        let pool = self.replicas.client_reads_of(partition.directory());
        let local = partition.list_offset(target, isolation, leader_epoch, pool).await?;
        if let (ListOffsetsTarget::Earliest, Some((_, start, _))) = (target, local) {
            let timeout = limit.timeout.map_or(SHARING_WAIT, |timeout| timeout.min(SHARING_WAIT));
            partition.await_shared(start, limit.since + timeout).await?;
        }
        match (target, local) {
            (ListOffsetsTarget::Earliest, Some((time, offset, LeaderEpoch::NONE))) => {
                let epoch = self.known_epoch(partition, offset).unwrap_or(LeaderEpoch::NONE);
                Ok(Some((time, offset, epoch)))
            }
            (ListOffsetsTarget::At(time), _) => {
                // Taken after the local search, so that it includes the segments that were deleted meanwhile.
                let Some(remote) = partition.remote_records() else {
                    return Ok(local);
                };
                let timeout = limit
                    .timeout
                    .unwrap_or_else(|| self.duration("remote.list.offsets.request.timeout.ms"));
                let search = self.remote()?.find_time(partition, &remote, time, local, pool);
                let found = timeout_at(limit.since + timeout, search).await;
                found.map_err(|_| LogReadError::TimedOut)?
            }
            _ => Ok(local),
        }
    }

    /// The epoch of a record in the bucket, if it is known without waiting (TIER-5). Clients don't need one.
    fn known_epoch(&self, partition: &Partition, offset: Offset) -> Option<LeaderEpoch> {
        let manifest = self.known_manifest(partition, &partition.remote_records()?)?;
        lookup::epoch_at(&manifest.epochs, offset)
    }

    fn known_manifest(&self, partition: &Partition, remote: &RemoteRead) -> Option<Arc<Manifest>> {
        self.remote.get()?.known_manifest(partition, remote)
    }

    /// As [`Partition::end_of_epoch`], with the tiered records. `None` also while the leader lacks their manifest.
    pub fn end_of_epoch(&self, partition: &Partition, epoch: LeaderEpoch) -> Option<EpochEnd> {
        let local = partition.end_of_epoch(epoch);
        match remote_with_end(partition, epoch, local) {
            None => local,
            Some(remote) => end_by_mark(&remote, epoch)
                .or_else(|| lookup::epoch_end(&self.known_manifest(partition, &remote)?.epochs, epoch)),
        }
    }

    /// As [`Partition::epoch_end`], with the epochs that only the manifest has. `since` is the request's arrival.
    pub async fn epoch_end(
        &self,
        partition: &Partition,
        epoch: LeaderEpoch,
        leader_epoch: Option<LeaderEpoch>,
        since: Instant,
    ) -> Result<Option<EpochEnd>, LogReadError> {
        let local = partition.epoch_end(epoch, leader_epoch)?;
        let remote = remote_with_end(partition, epoch, local);
        let Some(remote) = remote.filter(|_| epoch < partition.read_view().leader_epoch) else {
            return Ok(local);
        };
        if let Some(end) = end_by_mark(&remote, epoch) {
            return Ok(Some(end));
        }
        let epochs = self.remote()?.epochs(partition, &remote);
        let epochs = timeout_at(since + self.fetch_wait(), epochs).await;
        // Consumers retry both errors. A guess would hide a truncation from them, or make them read records twice.
        let epochs = epochs.map_err(|_| LogReadError::Waiting)??;
        Ok(lookup::epoch_end(&epochs, epoch).or(local))
    }

    /// As [`Partition::header_at`]. For a record in the bucket, it waits as long as a fetch does.
    pub async fn header_at(&self, partition: &Partition, offset: Offset) -> Option<BatchHeader> {
        let Some(remote) = partition.remote_records().filter(|it| it.offsets.contains(&offset)) else {
            return partition
                .header_at(offset, self.replicas.client_reads_of(partition.directory()))
                .await;
        };
        let search = self.remote.get()?.header_at(partition, &remote, offset);
        timeout_at(Instant::now() + self.fetch_wait(), search).await.ok()?
    }

    /// How long a fetch waits for downloads.
    pub fn fetch_wait(&self) -> Duration {
        self.duration("remote.fetch.max.wait.ms")
    }

    fn duration(&self, key: &str) -> Duration {
        let ms = self.replicas.configs(&self.replicas.shared().image.load()).number(key);
        Duration::from_millis(ms.unwrap_or(0).clamp(0, i32::MAX.into()).unsigned_abs())
    }

    fn remote(&self) -> Result<&dyn RemoteRecords, LogReadError> {
        let unset = "the bucket is unavailable: this broker has no klamm.bucket.url";
        let remote = self
            .remote
            .get()
            .ok_or_else(|| LogReadError::Bucket(unset.to_owned()))?;
        Ok(&**remote)
    }
}
