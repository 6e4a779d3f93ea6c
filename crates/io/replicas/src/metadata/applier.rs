//! Applies metadata records in a task of its own, so that the session's heartbeats never wait for a disk.

use std::sync::Arc;

use metadata::MetadataImage;
use metadata::proto::{MetadataChunk, MetadataRecord};
use tokio::sync::{mpsc, watch};
use types::MetadataOffset;

use super::publisher::MetadataPublisher;
use crate::logging;

/// Maximum number of metadata chunks that wait to be applied. While the queue is full, the controller session stops
/// reading from the controller.
const QUEUE_DEPTH: usize = 256;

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
    let mut snapshot: Option<Vec<MetadataRecord>> = None;
    while let Some(chunk) = chunks.recv().await {
        if !chunk.snapshot {
            snapshot = None;
            if let Err(error) = publisher
                .publish(MetadataOffset(chunk.base_offset), &chunk.records)
                .await
            {
                logging::info!(%error, "a metadata batch could not be applied, requesting it again");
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
            let records = snapshot.take().unwrap_or_default();
            match MetadataImage::from_snapshot(MetadataOffset(chunk.base_offset), records) {
                Ok(image) => publisher.publish_snapshot(image).await,
                Err(error) => {
                    logging::info!(%error, "a metadata snapshot could not be applied, requesting it again");
                    misfits.send_modify(|count| *count += 1);
                }
            }
        }
    }
}
