//! Asks the controllers for their releases. Those of the brokers are in the metadata.

use std::time::Duration;

use futures::future::join_all;
use metadata::levels::Release;
use metadata::proto::NodeRelease;
use types::BrokerEpoch;

use crate::proto::{QuorumReplica, QuorumStatusCall, QuorumStatusReply};
use crate::{Network, PeerAddress, PeerIdentity};

/// A controller that doesn't answer within this time has no known release.
const DEADLINE: Duration = Duration::from_secs(1);

/// The releases of the quorum's voters and learners.
pub async fn controller_releases(
    network: &dyn Network,
    identity: &PeerIdentity,
    quorum: &QuorumStatusReply,
) -> Vec<NodeRelease> {
    // Observers without an address are brokers.
    let members = quorum
        .voters
        .iter()
        .chain(&quorum.observers)
        .filter(|member| member.port > 0);
    let asked: Vec<_> = members.map(|member| ask(network, identity, member)).collect();
    join_all(asked).await
}

async fn ask(network: &dyn Network, identity: &PeerIdentity, member: &QuorumReplica) -> NodeRelease {
    let release = if member.node_id == identity.node_id().0 {
        Some(identity.release().clone())
    } else {
        let address = PeerAddress::new(&member.host, member.port.try_into().unwrap_or(0));
        let call = QuorumStatusCall {
            header: Some(identity.header(BrokerEpoch::NONE)),
            digest_offset: None,
        };
        let reply = network.quorum_status(&address, call, DEADLINE).await.ok();
        reply.map(|reply| Release::from_message(reply.release.as_ref()))
    };
    NodeRelease {
        node_id: member.node_id,
        release: release.as_ref().map(Release::to_message),
    }
}
