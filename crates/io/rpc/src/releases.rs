//! Asks each controller which Klamm release it runs. Brokers aren't asked, because the metadata has their releases.

use std::time::Duration;

use futures::future::join_all;
use metadata::levels::Release;
use metadata::proto::NodeRelease;
use types::BrokerEpoch;

use crate::proto::{QuorumStatusCall, QuorumStatusReply};
use crate::{Network, PeerAddress, PeerIdentity};

/// The timeout for asking a controller for its release. Without an answer, the release is reported as unknown.
const DEADLINE: Duration = Duration::from_secs(1);

/// Asks each controller of the quorum, voter or not, for its release. `listener` names the controller listener to call.
pub async fn controller_releases(
    network: &dyn Network,
    identity: &PeerIdentity,
    quorum: &QuorumStatusReply,
    listener: &str,
) -> Vec<NodeRelease> {
    // Observers without an address are brokers, and aren't asked.
    let members = quorum
        .voters
        .iter()
        .chain(&quorum.observers)
        .filter_map(|member| Some((member.node_id, member.address(listener)?)));
    let asked: Vec<_> = members
        .map(|(node_id, address)| ask(network, identity, node_id, address))
        .collect();
    join_all(asked).await
}

async fn ask(network: &dyn Network, identity: &PeerIdentity, node_id: i32, address: PeerAddress) -> NodeRelease {
    let answer = if node_id == identity.node_id().0 {
        Some((identity.release().clone(), identity.certificate_findings()))
    } else {
        let call = QuorumStatusCall {
            clocks: None,
            header: Some(identity.header(BrokerEpoch::NONE)),
            digest_offset: None,
        };
        let reply = network.quorum_status(&address, call, DEADLINE).await.ok();
        reply.map(|reply| (Release::from_message(reply.release.as_ref()), reply.certificates))
    };
    let (release, certificates) = answer.unzip();
    NodeRelease {
        node_id,
        release: release.as_ref().map(Release::to_message),
        certificates: certificates.unwrap_or_default(),
    }
}
