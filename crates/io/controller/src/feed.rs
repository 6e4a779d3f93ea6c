//! The metadata that the active controller streams to a broker: record batches, or a snapshot if the broker is too far
//! behind.

use std::sync::Arc;

use bytes::Bytes;
use metadata::proto::MetadataChunk;
use prost::Message;
use rpc::proto::ControllerToBroker;
use rpc::proto::controller_to_broker::Message as ToBroker;
use tokio::sync::mpsc;
use types::MetadataOffset;

use crate::raft::{AppliedBatch, AppliedImage, MetadataQuorum};

/// Number of records in one snapshot chunk. It keeps a chunk far below the message size limit. After so many records,
/// the feed also yields to heartbeats.
const RECORDS_A_TURN: usize = 2_000;

/// The stream of metadata to one broker. Each chunk is built when the one before it is queued. The methods return
/// `None` when the stream can't continue.
pub(crate) struct Feed<'a> {
    tx: &'a mpsc::Sender<ControllerToBroker>,
    /// The broker has all records up to this offset.
    sent: MetadataOffset,
    records_this_turn: usize,
}

impl<'a> Feed<'a> {
    pub(crate) fn new(tx: &'a mpsc::Sender<ControllerToBroker>, applied: MetadataOffset) -> Self {
        Self {
            tx,
            sent: applied,
            records_this_turn: 0,
        }
    }

    /// Sends the committed metadata until the stream closes or the quorum stops.
    pub(crate) async fn run(mut self, quorum: &MetadataQuorum) -> Option<()> {
        let mut images = quorum.images();
        loop {
            let applied = Arc::clone(&images.borrow_and_update());
            // A broker without metadata always gets a snapshot. Replaying the history would make it act on outdated
            // leaderships and deletions.
            match quorum
                .batches_since(self.sent)
                .filter(|_| self.sent > MetadataOffset(0))
            {
                Some(batches) => self.send_batches(batches).await?,
                None => self.send_snapshot(&applied).await?,
            }
            drop(applied);
            images.changed().await.ok()?;
        }
    }

    async fn send_batches(&mut self, batches: Vec<Arc<AppliedBatch>>) -> Option<()> {
        for batch in batches {
            let chunk = MetadataChunk {
                base_offset: batch.base_offset.0,
                records: batch.split()?,
                committed_offset: batch.end_offset.0,
                ..MetadataChunk::default()
            };
            self.send(chunk).await?;
            self.sent = batch.end_offset;
        }
        Some(())
    }

    async fn send_snapshot(&mut self, applied: &AppliedImage) -> Option<()> {
        for chunk in snapshot_chunks(applied) {
            self.send(chunk).await?;
        }
        self.sent = applied.offset;
        Some(())
    }

    async fn send(&mut self, chunk: MetadataChunk) -> Option<()> {
        self.records_this_turn += chunk.records.len();
        let message = Some(ToBroker::Metadata(chunk));
        self.tx.send(ControllerToBroker { message }).await.ok()?;
        if self.records_this_turn >= RECORDS_A_TURN {
            self.records_this_turn = 0;
            tokio::task::yield_now().await;
        }
        Some(())
    }
}

/// The chunks of a snapshot. An empty image has one chunk.
fn snapshot_chunks(applied: &AppliedImage) -> Box<dyn Iterator<Item = MetadataChunk> + Send + '_> {
    let encoded = applied
        .image
        .to_records()
        .map(|record| Bytes::from(record.encode_to_vec()));
    let mut rest = encoded.peekable();
    Box::new((0_usize..).map_while(move |number| {
        let records: Vec<_> = rest.by_ref().take(RECORDS_A_TURN).collect();
        (number == 0 || !records.is_empty()).then(|| MetadataChunk {
            base_offset: applied.offset.0,
            records,
            snapshot: true,
            snapshot_start: number == 0,
            snapshot_end: rest.peek().is_none(),
            committed_offset: applied.offset.0,
        })
    }))
}
