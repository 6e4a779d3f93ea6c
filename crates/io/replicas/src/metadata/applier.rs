//! Applies metadata records in a task of its own, so that the session's heartbeats never wait for a disk.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metadata::MetadataImage;
use metadata::proto::MetadataChunk;
use metadata::record::decode_record;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use types::MetadataOffset;

use super::publisher::{MetadataPublisher, PublishError};

/// Maximum number of metadata chunks that wait to be applied. While the queue is full, the controller session stops
/// reading from the controller.
const QUEUE_DEPTH: usize = 256;
/// The longest wait of the first metadata for a second clock. The only other nodes may be down.
const CLOCK_WAIT: Duration = Duration::from_millis(1_500);
const CLOCK_POLL: Duration = Duration::from_millis(5);
/// From this number of records on, a snapshot is replayed on a blocking thread. A million records take about a second.
const LARGE_SNAPSHOT: usize = 10_000;

/// Connects the broker's controller session to the task that applies metadata records.
#[derive(Debug)]
pub(super) struct Applier {
    /// Queues chunks of metadata records, in the order in which the controller sent them.
    pub(super) chunks: mpsc::Sender<MetadataChunk>,
    /// Counts metadata chunks that could not be applied. When the count changes, the controller session reconnects and
    /// resumes at the last applied offset.
    pub(super) misfits: watch::Receiver<u64>,
}

impl Applier {
    /// Starts the applier's task on the current runtime.
    pub(super) fn start(publisher: Arc<MetadataPublisher>) -> Self {
        let (chunks, rx) = mpsc::channel(QUEUE_DEPTH);
        let (misfits_tx, misfits) = watch::channel(0);
        tokio::spawn(apply(publisher, rx, misfits_tx));
        Self { chunks, misfits }
    }
}

async fn apply(
    publisher: Arc<MetadataPublisher>,
    mut chunks: mpsc::Receiver<MetadataChunk>,
    misfits: watch::Sender<u64>,
) {
    let mut snapshot: Option<Vec<Bytes>> = None;
    let mut is_first = true;
    while let Some(chunk) = publisher.announce_until(chunks.recv()).await {
        if std::mem::take(&mut is_first) {
            // Metadata gives the broker its roles, in which it stores times. The machine's clock may be wrong from boot.
            let compared = async {
                while !publisher.shared().clock.time().is_certain() {
                    sleep(CLOCK_POLL).await;
                }
            };
            let _ = timeout(CLOCK_WAIT, compared).await;
        }
        let offset = MetadataOffset(chunk.base_offset);
        if !chunk.snapshot {
            snapshot = None;
            if let Err(error) = publish_batch(&publisher, offset, chunk.records).await {
                tracing::info!(%error, "a metadata batch could not be applied, requesting it again");
                misfits.send_modify(|count| *count += 1);
            }
            continue;
        }
        if chunk.snapshot_start {
            snapshot = Some(Vec::new());
        }
        let Some(gathered) = &mut snapshot else { continue };
        gathered.extend(chunk.records);
        if chunk.snapshot_end {
            match replay_snapshot(offset, snapshot.take().unwrap_or_default()).await {
                Ok(image) => publisher.publish_snapshot(image).await,
                Err(error) => {
                    tracing::info!(%error, "a metadata snapshot could not be applied, requesting it again");
                    misfits.send_modify(|count| *count += 1);
                }
            }
        }
    }
}

async fn publish_batch(
    publisher: &MetadataPublisher,
    base: MetadataOffset,
    encoded: Vec<Bytes>,
) -> Result<(), PublishError> {
    let records: Vec<_> = encoded.into_iter().map(decode_record).collect::<Result<_, _>>()?;
    publisher.publish(base, &records).await
}

async fn replay_snapshot(offset: MetadataOffset, encoded: Vec<Bytes>) -> io::Result<MetadataImage> {
    let is_large = encoded.len() >= LARGE_SNAPSHOT;
    let replay = move || MetadataImage::from_decoded_snapshot(offset, encoded.into_iter().map(decode_record));
    let replayed = if is_large {
        tokio::task::spawn_blocking(replay).await?
    } else {
        replay()
    };
    replayed.map_err(io::Error::other)
}
