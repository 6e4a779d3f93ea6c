//! A log in memory.

use bytes::{Bytes, BytesMut};
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use partition::producer_state::ProducerEntry;
use records::{Batch, BatchBuilder, EndTransactionMarker};
use tokio::sync::Notify;
use types::{ErrorCode, LeaderEpoch, Offset, TimestampMs, TransactionMarker};

use crate::shards::shard_log::{InTransaction, LogOffsets, ReadChunk, ShardLog};

/// An in-memory log. Its high watermark advances only when the test commits records.
#[derive(Debug, Default)]
pub(in crate::shards) struct FakeLog {
    inner: Mutex<Inner>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct Inner {
    batches: Vec<Batch>,
    high_watermark: i64,
    end: i64,
    deposed: bool,
    refuse: Option<ErrorCode>,
    refused: usize,
}

impl FakeLog {
    pub(in crate::shards) fn commit_to(&self, high_watermark: i64) {
        self.inner.lock().high_watermark = high_watermark;
        self.changed.notify_one();
    }

    pub(in crate::shards) fn commit_all(&self) {
        let end = self.inner.lock().end;
        self.commit_to(end);
    }

    /// Makes this broker the leader again, for the next shard on this log.
    pub(in crate::shards) fn elect(&self) {
        self.inner.lock().deposed = false;
    }

    /// Makes appends fail with `error`. `None` makes them succeed again.
    pub(in crate::shards) fn refuse(&self, error: impl Into<Option<ErrorCode>>) {
        self.inner.lock().refuse = error.into();
    }

    /// Waits until an append was refused.
    pub(in crate::shards) async fn refused(&self) {
        while self.inner.lock().refused == 0 {
            tokio::task::yield_now().await;
        }
    }

    pub(in crate::shards) fn depose(&self) {
        self.inner.lock().deposed = true;
        self.changed.notify_one();
    }

    pub(in crate::shards) fn end(&self) -> i64 {
        self.inner.lock().end
    }
}

impl ShardLog for FakeLog {
    fn decoders(&self) -> records::Decoders {
        records::Decoders::UNLIMITED
    }

    fn offsets(&self) -> Option<LogOffsets> {
        let inner = self.inner.lock();
        (!inner.deposed).then_some(LogOffsets {
            high_watermark: Offset(inner.high_watermark),
            log_end_offset: Offset(inner.end),
            log_start_offset: Offset::ZERO,
        })
    }

    fn append(&self, batch: &Batch, _: Option<InTransaction>) -> Result<Offset, ErrorCode> {
        let mut inner = self.inner.lock();
        if let Some(error) = inner.refuse {
            inner.refused += 1;
            return Err(error);
        }
        let at = Offset(inner.end);
        let stamped = batch.clone().into_stamped(at, LeaderEpoch(0)).unwrap();
        inner.end = stamped.header.next_offset().0;
        inner.batches.push(stamped);
        Ok(at)
    }

    fn append_lost_marker(&self, open: &ProducerEntry, committed: bool) -> Result<Offset, ErrorCode> {
        self.append_marker(&TransactionMarker {
            producer: types::ProducerIdAndEpoch::new(open.producer_id.0, open.producer_epoch.0),
            committed,
            coordinator_epoch: 0,
            version: types::TransactionVersion::V1,
            attempt: None,
        })
    }

    fn append_marker(&self, marker: &TransactionMarker) -> Result<Offset, ErrorCode> {
        let record = EndTransactionMarker {
            committed: marker.committed,
            coordinator_epoch: marker.coordinator_epoch,
        };
        let builder = BatchBuilder::end_transaction(marker.producer.id, marker.producer.epoch, record, TimestampMs(0));
        self.append(&Batch::parse(&builder.finish().unwrap()).unwrap(), None)
    }

    /// Reads one batch at a time, so that loading takes several reads.
    fn read(&self, from: Offset) -> BoxFuture<'_, Result<ReadChunk, String>> {
        let inner = self.inner.lock();
        let found = inner.batches.iter().find(|batch| {
            let next = batch.header.next_offset();
            next > from && next.0 <= inner.high_watermark
        });
        let chunk = found.map_or(
            ReadChunk {
                records: Bytes::new(),
                next: from,
            },
            |batch| ReadChunk {
                records: BytesMut::from(batch.bytes.as_ref()).freeze(),
                next: batch.header.next_offset(),
            },
        );
        async move { Ok(chunk) }.boxed()
    }

    fn arm(&self) {}

    fn woken(&self) -> BoxFuture<'_, ()> {
        self.changed.notified().boxed()
    }
}
