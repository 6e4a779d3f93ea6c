//! Reads a partition wherever its records are. Fetch, ListOffsets, queues and dead letters all come through here.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ::records::BatchHeader;
use ::tier::lookup;
use ::tier::proto::Manifest;
use bucket::BucketError;
use partition::IsolationLevel;
use replicas::{
    KafkaError, ListOffsetsTarget, ListedOffset, Partition, ReadError, ReadRequest, ReadResult, RemoteRead,
    ReplicaManager,
};
use thiserror::Error;
use tokio::time::{Instant, timeout_at};
use types::{EpochEnd, ErrorCode, LeaderEpoch, Offset, TimestampMs};

use super::downloads::{Downloads, Source};
use super::host::BrokerHost;
use crate::tier::Tier;

/// Why a read failed.
#[derive(Debug, Error)]
pub(crate) enum LogReadError {
    #[error(transparent)]
    Local(#[from] ReadError),
    #[error(transparent)]
    Bucket(#[from] BucketError),
    #[error("the bucket hasn't answered yet")]
    Waiting,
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
pub(crate) struct SearchLimit {
    pub(crate) since: Instant,
    /// `None`: `remote.list.offsets.request.timeout.ms`.
    pub(crate) timeout: Option<Duration>,
}

/// Reads from the local logs and from the bucket.
#[derive(Debug)]
pub(crate) struct LogReader {
    replicas: Arc<ReplicaManager>,
    downloads: OnceLock<Arc<Downloads>>,
}

/// Whether a result of [`LogReader::read`] is empty although there are records. They are on their way.
pub(crate) fn awaits_download(read: &ReadResult) -> bool {
    read.remote.is_some() && read.records.is_empty()
}

pub(super) fn source_of(partition: &Partition, remote: &RemoteRead) -> Source {
    Source {
        id: partition.id(),
        topic: partition.topic().clone(),
        mark: Arc::clone(&remote.mark),
        end: remote.offsets.end,
    }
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
    pub(crate) fn new(replicas: &Arc<ReplicaManager>) -> Arc<Self> {
        Arc::new(Self {
            replicas: Arc::clone(replicas),
            downloads: OnceLock::new(),
        })
    }

    /// Gives the reader the broker's bucket. The tier is built after the queues, which need the reader.
    pub(crate) fn attach(&self, tier: &Arc<Tier>) {
        let host = BrokerHost {
            tier: Arc::downgrade(tier),
            reported: Arc::default(),
        };
        self.downloads
            .get_or_init(|| Downloads::new(Arc::clone(&tier.bucket), Arc::new(host)));
    }

    /// As [`Partition::read`], with the downloaded records. It doesn't wait for the bucket: see [`awaits_download`].
    pub(crate) async fn read(&self, partition: &Partition, request: &ReadRequest) -> Result<ReadResult, LogReadError> {
        let (pool, mut request) = (self.replicas.reads_of(partition.directory()), *request);
        loop {
            let is_remote = |offset| {
                partition
                    .remote_records()
                    .is_some_and(|it| it.offsets.contains(&offset))
            };
            let mut read = match partition.read(&request, pool).await {
                // Local retention has deleted the segment during the read.
                Err(ReadError::Log(_)) if is_remote(request.from) => continue,
                read => read?,
            };
            let Some(source) = read.remote.as_ref().map(|remote| source_of(partition, remote)) else {
                return Ok(read);
            };
            let reached = self.downloads()?.fill(&source, &request, &mut read)?;
            if reached < source.end || !read.records.is_empty() {
                return Ok(read);
            }
            // The last offsets in the bucket have no records.
            (request.from, request.last_fetched_epoch) = (reached, None);
        }
    }

    /// As [`Partition::list_offset`], with the records in the bucket. Only a search by time waits for the bucket.
    pub(crate) async fn list_offset(
        &self,
        partition: &Partition,
        target: ListOffsetsTarget,
        isolation: IsolationLevel,
        leader_epoch: Option<LeaderEpoch>,
        limit: SearchLimit,
    ) -> Result<ListedOffset, LogReadError> {
        let pool = self.replicas.reads_of(partition.directory());
        let local = partition.list_offset(target, isolation, leader_epoch, pool).await?;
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
                let search = Box::pin(self.find_time(partition, &remote, time, local));
                let found = timeout_at(limit.since + timeout, search).await;
                Ok(found.map_err(|_| LogReadError::TimedOut)??)
            }
            _ => Ok(local),
        }
    }

    /// The first match in the bucket, or else `local`. Fails if a gap lies just before it, because the time may be in there.
    async fn find_time(
        &self,
        partition: &Partition,
        remote: &RemoteRead,
        time: TimestampMs,
        local: ListedOffset,
    ) -> Result<ListedOffset, BucketError> {
        let (downloads, source) = (self.downloads()?, source_of(partition, remote));
        let (status, pool) = (partition.tier_status(), self.replicas.reads_of(partition.directory()));
        let found = downloads
            .find_time(&source, remote.offsets.start, time, pool)
            .await?
            .or(local);
        let next = found.map_or(status.high_watermark, |(_, offset, _)| offset);
        let catalog = downloads.catalog(&source).await?;
        let mut gaps = lookup::gaps(&catalog.pieces, remote.offsets.clone()).chain(status.gap);
        gaps.find(|gap| gap.end == next)
            .map_or(Ok(found), |gap| Err(BucketError::Gap(gap)))
    }

    /// The epoch of a record in the bucket, if it is known without waiting (TIER-5). Clients don't need one.
    fn known_epoch(&self, partition: &Partition, offset: Offset) -> Option<LeaderEpoch> {
        let manifest = self.known_manifest(partition, &partition.remote_records()?)?;
        lookup::epoch_at(&manifest.epochs, offset)
    }

    fn known_manifest(&self, partition: &Partition, remote: &RemoteRead) -> Option<Arc<Manifest>> {
        self.downloads.get()?.host.known_manifest(&source_of(partition, remote))
    }

    /// As [`Partition::end_of_epoch`], with the tiered records. `None` also while the leader lacks their manifest.
    pub(crate) fn end_of_epoch(&self, partition: &Partition, epoch: LeaderEpoch) -> Option<EpochEnd> {
        let local = partition.end_of_epoch(epoch);
        match remote_with_end(partition, epoch, local) {
            None => local,
            Some(remote) => end_by_mark(&remote, epoch)
                .or_else(|| lookup::epoch_end(&self.known_manifest(partition, &remote)?.epochs, epoch)),
        }
    }

    /// As [`Partition::epoch_end`], with the epochs that only the manifest has. `since` is the request's arrival.
    pub(crate) async fn epoch_end(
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
        let catalog = self.downloads()?.catalog(&source_of(partition, &remote));
        let catalog = timeout_at(since + self.fetch_wait(), catalog).await;
        // Consumers retry both errors. A guess would hide a truncation from them, or make them read records twice.
        let catalog = catalog.map_err(|_| LogReadError::Waiting)??;
        Ok(lookup::epoch_end(&catalog.epochs, epoch).or(local))
    }

    /// As [`Partition::header_at`]. For a record in the bucket, it waits as long as a fetch does.
    pub(crate) async fn header_at(&self, partition: &Partition, offset: Offset) -> Option<BatchHeader> {
        let Some(remote) = partition.remote_records().filter(|it| it.offsets.contains(&offset)) else {
            return partition
                .header_at(offset, self.replicas.reads_of(partition.directory()))
                .await;
        };
        let search = Arc::clone(self.downloads.get()?).header_at(source_of(partition, &remote), offset);
        timeout_at(Instant::now() + self.fetch_wait(), tokio::spawn(search))
            .await
            .ok()?
            .ok()?
    }

    /// How long a fetch waits for downloads.
    pub(crate) fn fetch_wait(&self) -> Duration {
        self.duration("remote.fetch.max.wait.ms")
    }

    fn duration(&self, key: &str) -> Duration {
        let ms = self.replicas.configs(&self.replicas.shared().image.load()).number(key);
        Duration::from_millis(ms.unwrap_or(0).clamp(0, i32::MAX.into()).unsigned_abs())
    }

    fn downloads(&self) -> Result<&Arc<Downloads>, BucketError> {
        let unset = || BucketError::Unavailable("this broker has no klamm.bucket.url".to_owned());
        self.downloads.get().ok_or_else(unset)
    }
}
