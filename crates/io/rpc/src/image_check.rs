//! Compares this node's metadata image with the active controller's, by comparing their digests at the same metadata
//! offset.
//!
//! The images can differ only because of a bug, for example if two releases replay a record differently. The node logs
//! a mismatch and keeps running, because the wrong image may be the active controller's.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use metadata::MetadataImage;
use tokio::sync::Mutex;
use types::MetadataOffset;

use crate::image_digest::ImageDigest;

/// The pause between two comparisons of this node's metadata image with the active controller's. After a match, the
/// next comparison waits until the image changes.
const INTERVAL: Duration = Duration::from_secs(10);

/// Periodically compares this node's metadata image with that of the active controller.
#[derive(Debug, Default)]
pub struct ImageCheck {
    digest: Mutex<ImageDigest>,
    differs: AtomicBool,
}

impl ImageCheck {
    /// Whether the last comparison found a difference.
    pub fn differs(&self) -> bool {
        self.differs.load(Ordering::Relaxed)
    }

    /// The CRC-32C of the image's snapshot records. Every release must compute the same digest for the same image.
    pub async fn digest(&self, image: &MetadataImage) -> u32 {
        self.digest.lock().await.of(image).await
    }

    /// Compares the metadata images periodically, for as long as the node runs. `ask` fetches the active controller's
    /// digest at a metadata offset. `ask` returns `None` if the controller's image is at another offset, and the
    /// comparison is then skipped.
    pub async fn run<F>(&self, image: impl Fn() -> Arc<MetadataImage>, ask: impl Fn(MetadataOffset) -> F)
    where
        F: Future<Output = Option<u32>>,
    {
        let mut equal_at = MetadataOffset(0);
        loop {
            tokio::time::sleep(INTERVAL).await;
            let image = image();
            let offset = image.offset();
            if offset == equal_at {
                continue;
            }
            let Some(theirs) = ask(offset).await else { continue };
            let ours = self.digest(&image).await;
            let differed = self.differs.swap(ours != theirs, Ordering::Relaxed);
            if ours == theirs {
                equal_at = offset;
            } else if !differed {
                tracing::error!(
                    metadata_offset = %offset, local_checksum = ours, controller_checksum = theirs,
                    hint = "see 'Images that differ' in docs/guide/upgrade.md",
                    "this node's metadata image differs from the active controller's"
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use metadata::proto::ClusterIdentity;

    use super::*;

    fn image(cluster_id: &str) -> Arc<MetadataImage> {
        let record = ClusterIdentity {
            cluster_id: cluster_id.to_owned(),
        };
        Arc::new(MetadataImage::from_snapshot(MetadataOffset(1), [record.into()]).unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn a_difference_is_reported_until_the_images_agree() {
        let check = ImageCheck::default();
        for (theirs, differs) in [(None, false), (Some("b"), true), (None, true), (Some("a"), false)] {
            let ask = |_| async move { Some(ImageCheck::default().digest(&image(theirs?)).await) };
            let ended = tokio::time::timeout(INTERVAL * 2, check.run(|| image("a"), ask)).await;
            assert!(ended.is_err());
            assert_eq!(check.differs(), differs);
        }
    }
}
