//! Gives the broker's `LogReader` the records in the bucket.

use std::sync::Arc;

use ::records::BatchHeader;
use ::tier::lookup;
use ::tier::proto::{EpochStart, Manifest};
use async_trait::async_trait;
use bucket::BucketError;
use replicas::{
    BlockingPool, ListedOffset, LogReadError, Partition, ReadRequest, ReadResult, RemoteRead, RemoteRecords,
};
use types::{Offset, TimestampMs};

use super::downloads::{Downloads, Source};
use super::host::BrokerHost;
use crate::Tier;

#[derive(Debug)]
struct BucketRecords(Arc<Downloads>);

pub(crate) fn remote_records(tier: &Arc<Tier>) -> Box<dyn RemoteRecords> {
    let host = BrokerHost {
        tier: Arc::downgrade(tier),
        reported: Arc::default(),
    };
    let limit = &tier.replicas.shared().budgets.limit;
    let room = limit.permits(|shares| shares.bytes_for(config::MemoryShare::Downloads));
    Box::new(BucketRecords(Downloads::new(
        Arc::clone(&tier.bucket),
        Arc::new(host),
        room,
    )))
}

pub(super) fn source_of(partition: &Partition, remote: &RemoteRead) -> Source {
    Source {
        id: partition.id(),
        topic: partition.topic().clone(),
        mark: Arc::clone(&remote.mark),
        end: remote.offsets.end,
    }
}

fn failed(error: impl std::error::Error) -> LogReadError {
    LogReadError::Bucket(error.to_string())
}

#[async_trait]
impl RemoteRecords for BucketRecords {
    fn fill(
        &self,
        partition: &Partition,
        remote: &RemoteRead,
        request: &ReadRequest,
        read: &mut ReadResult,
    ) -> Result<Offset, LogReadError> {
        let source = source_of(partition, remote);
        self.0.fill(&source, request, read).map_err(failed)
    }

    async fn find_time(
        &self,
        partition: &Partition,
        remote: &RemoteRead,
        time: TimestampMs,
        local: ListedOffset,
        pool: &BlockingPool,
    ) -> Result<ListedOffset, LogReadError> {
        let (source, status) = (source_of(partition, remote), partition.tier_status());
        let found = self
            .0
            .find_time(&source, remote.offsets.start, time, pool, partition.decoders())
            .await;
        let found = found.map_err(failed)?.or(local);
        let next = found.map_or(status.high_watermark, |(_, offset, _)| offset);
        let catalog = self.0.catalog(&source).await.map_err(failed)?;
        let mut gaps = lookup::gaps(&catalog.pieces, remote.offsets.clone()).chain(status.gap);
        gaps.find(|gap| gap.end == next)
            .map_or(Ok(found), |gap| Err(failed(BucketError::Gap(gap))))
    }

    async fn header_at(&self, partition: &Partition, remote: &RemoteRead, offset: Offset) -> Option<BatchHeader> {
        let search = Arc::clone(&self.0).header_at(source_of(partition, remote), offset);
        tokio::spawn(search).await.ok()?
    }

    async fn epochs(&self, partition: &Partition, remote: &RemoteRead) -> Result<Arc<[EpochStart]>, LogReadError> {
        let catalog = self.0.catalog(&source_of(partition, remote));
        Ok(catalog.await.map_err(failed)?.epochs)
    }

    fn known_manifest(&self, partition: &Partition, remote: &RemoteRead) -> Option<Arc<Manifest>> {
        self.0.host.known_manifest(&source_of(partition, remote))
    }
}
