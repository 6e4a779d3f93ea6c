//! The controller's part in upgrades. It refuses nodes whose release doesn't support the cluster's format level, which
//! defines the formats that all nodes write. It also checks that this controller's metadata image equals that of the
//! active controller.

use std::sync::Arc;
use std::time::Duration;

use metadata::levels::{Level, LevelMismatch, Release};
use metadata::proto::NodeRelease;
use rpc::proto::{PeerHeader, QuorumStatusCall, QuorumStatusReply};
use rpc::{LevelWait, PeerAddress, PeerRefusal, controller_releases};
use types::{BrokerEpoch, BrokerId};

use crate::raft::VoterAddress;
use crate::service::Controller;

/// Timeout for asking the active controller for the digest (checksum) of its metadata image.
const DIGEST_DEADLINE: Duration = Duration::from_secs(5);
/// Timeout for asking another controller for the cluster's format level.
const LEVEL_DEADLINE: Duration = Duration::from_secs(1);
/// Pause before the controllers are asked again for the cluster's format level.
const LEVEL_RETRY: Duration = Duration::from_millis(250);

impl Controller {
    /// Waits until the cluster's format level is known, and checks that this node's release supports it (LEVEL-3).
    /// Besides the active controller, it asks the `configured` controllers for the level. That is needed because a node
    /// whose release is far too old or too new receives no metadata. A level below `Level::OLDEST` is waited out.
    ///
    /// # Errors
    /// This node's release is too old or too new.
    pub async fn check_own_release(&self, configured: &[VoterAddress]) -> Result<(), LevelMismatch> {
        let (release, wait) = (self.identity.release(), LevelWait::default());
        loop {
            let mut statuses = Vec::from_iter(self.ask_active(LEVEL_DEADLINE).await.ok());
            for voter in configured {
                let call = QuorumStatusCall {
                    clocks: None,
                    header: Some(self.identity.header(BrokerEpoch::NONE)),
                    digest_offset: None,
                };
                let address = PeerAddress::new(&voter.host, voter.port);
                statuses.extend(self.network.quorum_status(&address, call, LEVEL_DEADLINE).await.ok());
            }
            // A standby controller's metadata may be behind, so the level that it reports is only a lower bound.
            let level = statuses
                .iter()
                .filter_map(|status| status.level.map(Level))
                .fold(self.image().level(), Level::max);
            let is_current = |status: &&QuorumStatusReply| status.not_active.is_none() && status.level.is_some();
            match statuses.iter().find(is_current) {
                Some(active) if level < Level::OLDEST => {
                    let leader = active.voters.iter().find(|voter| voter.node_id == active.leader_id);
                    let other = leader.filter(|leader| leader.node_id != self.identity.node_id().0);
                    if let Some(address) = other.and_then(|other| other.address(self.quorum.listener_name())) {
                        wait.ask_for_raise(self.network.as_ref(), &self.identity, &address, active)
                            .await;
                    }
                }
                None if level <= release.newest => {}
                Some(_) | None => return release.check(level),
            }
            tokio::time::sleep(LEVEL_RETRY).await;
        }
    }

    /// Whether this controller's metadata image differs from that of the active one.
    #[must_use]
    pub fn image_differs(&self) -> bool {
        self.image_check.differs()
    }

    /// Refuses a node whose release is too old for the cluster's format level (LEVEL-3). A release that seems to need a
    /// higher level is accepted, because this controller's metadata may still show an outdated level.
    pub(crate) fn check_level<'a>(&self, header: &'a PeerHeader) -> Result<&'a PeerHeader, PeerRefusal> {
        let release = Release::from_message(header.release.as_ref());
        match release.check(self.image().level().max(release.oldest)) {
            Ok(()) => Ok(header),
            Err(mismatch) => Err(PeerRefusal::Level(BrokerId(header.node_id), mismatch)),
        }
    }

    /// The Klamm release that each member of the quorum runs.
    pub(crate) async fn member_releases(&self) -> Vec<NodeRelease> {
        controller_releases(
            self.network.as_ref(),
            &self.identity,
            &self.describe_quorum(),
            self.quorum.listener_name(),
        )
        .await
    }

    /// The checksum of the metadata image, or `None` if the image isn't at `offset`.
    pub(crate) async fn digest_at(&self, offset: Option<i64>) -> Option<u32> {
        let image = Some(self.image()).filter(|image| Some(image.offset().0) == offset)?;
        Some(self.image_check.digest(&image).await)
    }

    /// Compares this controller's metadata image with the active controller's, until the node stops.
    pub(crate) async fn compare_images(self: Arc<Self>) {
        let this = &*self;
        let ask = |offset| async move { this.status_of_active(Some(offset), DIGEST_DEADLINE).await.ok()?.digest };
        this.image_check.run(|| this.image(), ask).await;
    }
}
