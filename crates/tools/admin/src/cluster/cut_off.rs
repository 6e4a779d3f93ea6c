//! The problems of brokers that reach no active controller.

use super::care::{Care, CareKind};
use super::description::NodeDescription;
use crate::words::join_ids;

const RECOVER: &str = "start the controllers that are down, or repair the network paths to them; if a majority is lost for \
                       good, run `klamm quorum recover --data DIR` on a stopped survivor";

/// No broker that answers reaches an active controller. The others may, if this command is cut off from them too.
pub(super) fn leaderless(nodes: &[NodeDescription]) -> Care {
    let unasked = nodes.iter().filter(|node| !node.cut_off && node.is_absent());
    let unasked: Vec<i32> = unasked.map(|node| node.id).collect();
    let (problem, next) = if unasked.is_empty() {
        (
            "the metadata quorum has no leader that any broker reaches: no topic, configuration or leader can change"
                .to_owned(),
            RECOVER.to_owned(),
        )
    } else {
        let ids = join_ids(&unasked);
        (
            format!(
                "the brokers that answer reach no active controller, and broker {ids} couldn't be asked: writes with \
                 acks=all fail where a leader or an in-sync replica is down"
            ),
            format!(
                "check node {ids} from its own host, because the quorum may work behind a cut in the network; otherwise {RECOVER}"
            ),
        )
    };
    Care {
        kind: CareKind::QuorumLeaderless,
        problem,
        next,
    }
}

/// Other brokers reach the active controller, and this one doesn't.
pub(super) fn cut_off_broker(id: i32, controller: Option<i32>) -> Care {
    let controller = controller.map(|id| format!(", node {id}")).unwrap_or_default();
    Care {
        kind: CareKind::BrokerCutOff,
        problem: format!("broker {id} runs, but can't reach the active controller{controller}"),
        next: format!(
            "repair the path from node {id} to the controller's listener; the log of node {id} has the error"
        ),
    }
}

/// The node of this silent voter runs, so it needs no start and no replacement.
pub(super) fn cut_off_voter(id: i32) -> Care {
    Care {
        kind: CareKind::VoterSilent,
        problem: format!("voter {id} of the metadata quorum runs, but doesn't answer the active controller"),
        next: format!("repair the path from the active controller to the controller listener of node {id}"),
    }
}
