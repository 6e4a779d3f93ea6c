//! What a node does while its cluster is below the lowest format level that it serves (LEVEL-1).
//!
//! An active controller of this release raises the level by itself. One of the previous release does so only on request,
//! so the waiting node sends the request of `klamm cluster upgrade finish`. A rollback to that release stays possible.

use std::time::Duration;

use logging::RepeatedWarnings;
use metadata::levels::{LEVEL_FEATURE, Level, Release};
use metadata::proto::control_request::Request;
use metadata::proto::{FeatureUpdate, UpdateFeaturesRequest, UpgradeType};
use tokio::time::Instant;
use types::BrokerEpoch;

use crate::proto::control_reply::Outcome;
use crate::proto::{ControlCall, QuorumStatusReply};
use crate::{Network, PeerAddress, PeerIdentity};

/// The controller first asks the other controllers for their releases, which may take 1 s.
const DEADLINE: Duration = Duration::from_secs(3);

/// A node's wait for the raise of an old format level.
#[derive(Debug, Default)]
pub struct LevelWait {
    warnings: RepeatedWarnings,
}

impl LevelWait {
    /// Asks the active controller at `address`, which has reported `status` with an old level, to raise the level.
    /// Tells the operator what prevents that.
    pub async fn ask_for_raise(
        &self,
        network: &dyn Network,
        identity: &PeerIdentity,
        address: &PeerAddress,
        status: &QuorumStatusReply,
    ) {
        let release = Release::from_message(status.release.as_ref());
        let obstacle = if release.newest < Level::OLDEST {
            format!("the active controller runs release {}", release.name)
        } else {
            let reply = network.control(address, raise_call(identity), DEADLINE).await;
            match reply.ok().and_then(|reply| reply.outcome) {
                Some(Outcome::Response(response)) if response.error_code != 0 => response.error_message,
                Some(Outcome::Response(_) | Outcome::NotActive(_)) | None => return,
            }
        };
        self.warn(Level(status.level.unwrap_or(Level::FIRST.0)), &obstacle);
    }

    /// Tells the operator why the level can't be raised yet, and what to do.
    pub fn warn(&self, level: Level, obstacle: &str) {
        if self.warnings.is_due(obstacle, Instant::now()) {
            tracing::warn!(
                %level,
                obstacle,
                effect = "this node serves no client until the level is raised",
                hint = "upgrade the older nodes to release 0.5, and unregister brokers that are gone for good. Or stop \
                        all nodes, and start them with this release. See docs/guide/upgrade.md",
                "the cluster's format level is too old for this release"
            );
        }
    }
}

fn raise_call(identity: &PeerIdentity) -> ControlCall {
    let update = FeatureUpdate {
        name: LEVEL_FEATURE.to_owned(),
        level: Level::OLDEST.0.cast_signed(),
        upgrade_type: UpgradeType::Upgrade.into(),
    };
    let request = UpdateFeaturesRequest {
        updates: vec![update],
        ..UpdateFeaturesRequest::default()
    };
    ControlCall {
        header: Some(identity.header(BrokerEpoch::NONE)),
        request: Some(Request::UpdateFeatures(request).into()),
        deadline_ms: u32::try_from(DEADLINE.as_millis()).unwrap_or(u32::MAX),
    }
}
