//! The metadata image that shards decide on.

use std::fmt::Debug;
use std::sync::Arc;

use metadata::MetadataImage;

use crate::broker_shared::BrokerShared;

/// Supplies the newest image to shards.
pub(super) trait ImageSource: Debug + Send + Sync {
    /// The image that this broker has applied.
    fn image(&self) -> Arc<MetadataImage>;
}

impl ImageSource for BrokerShared {
    fn image(&self) -> Arc<MetadataImage> {
        self.image.load_full()
    }
}

/// The newest image, with the metadata offset of the last change of its topics or ACLs. Most changes concern leaders
/// and ISRs, and give a group no reason to look at its topics again.
#[derive(Debug, Default)]
pub(super) struct ImageView {
    pub(super) image: Arc<MetadataImage>,
    pub(super) topics_since: i64,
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
