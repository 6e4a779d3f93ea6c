//! Stores a member's controller listeners in the membership (RAFT-10, KIP-853).
//!
//! Switching the quorum to another listener takes three rolling restarts. The first adds the new listener. The second
//! puts it first in `controller.listener.names`. The third removes the old listener. During the second restart, each
//! node connects to the other members on the listener that it lists first. It needs those addresses even while there is
//! no leader, so the Raft log stores them.
//!
//! A member works without waiting for its listeners to be stored. It keeps announcing them to the leader until its own
//! log contains them.

use crate::raft::members::bootstrap::JOIN_DEADLINE;
use crate::raft::node::Node;
use crate::raft::proto;
use crate::raft::proto::raft_request::Call;
use crate::raft::type_config::Member;

impl Member {
    pub(super) fn equals_except_listeners(&self, other: &Self) -> bool {
        self.node_id == other.node_id
            && self.directory_id == other.directory_id
            && self.host == other.host
            && self.port == other.port
    }
}

impl Node {
    /// Asks the leader to store this member's listeners. The reason for a refusal appears in the leader's log output.
    pub(super) async fn announce_listeners(&self) {
        let Some((id, leader)) = self.leader() else { return };
        if id == self.raft_id() {
            self.admit(self.wire.member.clone(), false).await;
            return;
        }
        let (address, join) = (
            self.wire.address_of(&leader),
            Call::Join(proto::JoinRequest { wants_vote: false }),
        );
        if let Err(error) = self.wire.call(&address, id, join, JOIN_DEADLINE).await {
            tracing::debug!(%leader, %error, "failed to announce this controller's listeners");
        }
    }
}
