//! The controller's part in upgrades: it refuses nodes that lack the cluster's level, and compares metadata images.

use std::sync::Arc;
use std::time::Duration;

use metadata::levels::Release;
use metadata::proto::NodeRelease;
use rpc::proto::PeerHeader;
use rpc::{PeerRefusal, controller_releases};
use types::BrokerId;

use crate::service::Controller;

/// Timeout of the request for the active controller's digest.
const DIGEST_DEADLINE: Duration = Duration::from_secs(5);

impl Controller {
    /// Whether this controller's metadata image differs from that of the active one.
    #[must_use]
    pub fn image_differs(&self) -> bool {
        self.image_check.differs()
    }

    /// Refuses a node that is too old for the cluster (LEVEL-3). A newer one passes, because this node's image may be behind.
    pub(crate) fn check_level<'a>(&self, header: &'a PeerHeader) -> Result<&'a PeerHeader, PeerRefusal> {
        let release = Release::from_message(header.release.as_ref());
        match release.check(self.image().level().max(release.oldest)) {
            Ok(()) => Ok(header),
            Err(mismatch) => Err(PeerRefusal::Level(BrokerId(header.node_id), mismatch)),
        }
    }

    /// The releases of all members of the quorum.
    pub(crate) async fn member_releases(&self) -> Vec<NodeRelease> {
        controller_releases(self.network.as_ref(), &self.identity, &self.describe_quorum()).await
    }

    /// The digest of the image, if the image has this offset.
    pub(crate) async fn digest_at(&self, offset: Option<i64>) -> Option<u32> {
        let image = Some(self.image()).filter(|image| Some(image.offset().0) == offset)?;
        Some(self.image_check.digest(&image).await)
    }

    /// Runs until the node stops.
    pub(crate) async fn compare_images(self: Arc<Self>) {
        let this = &*self;
        let ask = |offset| async move { this.status_of_active(Some(offset), DIGEST_DEADLINE).await.ok()?.digest };
        this.image_check.run(|| this.image(), ask).await;
    }
}
