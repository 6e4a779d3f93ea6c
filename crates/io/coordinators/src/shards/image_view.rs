//! The cluster metadata that the coordinators use to handle requests.

use std::fmt::Debug;
use std::sync::Arc;

use metadata::MetadataImage;
use replicas::BrokerShared;

/// Supplies the newest metadata image to a coordinator's shards.
pub(super) trait ImageSource: Debug + Send + Sync {
    /// The newest metadata image that this broker has applied.
    fn image(&self) -> Arc<MetadataImage>;
}

impl ImageSource for BrokerShared {
    fn image(&self) -> Arc<MetadataImage> {
        self.image.load_full()
    }
}

/// The newest metadata image, with the metadata offset at which topics or ACLs last changed (`topics_since`). Most
/// metadata changes concern only leaders and ISRs. They don't advance that offset, so groups needn't check their
/// subscribed topics again.
#[derive(Debug, Default)]
pub(super) struct ImageView {
    pub(super) image: Arc<MetadataImage>,
    pub(super) topics_since: i64,
    /// `klamm.undo.keep.ms` in the broker's file.
    pub(super) file_undo_keep_ms: Option<i64>,
}

impl ImageView {
    /// Replaces the image by one that is at least as new.
    pub(super) fn update(&mut self, image: Arc<MetadataImage>) {
        if !image.has_same_topics(&self.image) || !image.acls().is_same(self.image.acls()) {
            self.topics_since = image.offset().0;
        }
        self.image = image;
    }
}
