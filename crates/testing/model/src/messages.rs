//! Messages in flight between nodes. Each may arrive at any later time, or never, in any order.

use partition::{FollowRequest, IsrProposal};
use types::{BrokerEpoch, FollowId, Offset};

/// A replica's request to follow the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Follow {
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) request: FollowRequest,
}

/// A follower's acknowledgement. It is lost if the leader restarts, because a restart ends the replication connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Ack {
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) to_epoch: BrokerEpoch,
    pub(crate) follow_id: FollowId,
    pub(crate) end: Offset,
}

/// A leader's request to change the ISR.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Alter {
    pub(crate) from: usize,
    pub(crate) broker_epoch: BrokerEpoch,
    pub(crate) proposal: IsrProposal,
    /// Whether the leader still waits for the response to this request. It is false once the leader has sent a newer
    /// request, but the controller may still accept this one.
    pub(crate) awaited: bool,
}

/// All messages in flight.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub(crate) struct InFlight {
    pub(crate) follows: Vec<Follow>,
    pub(crate) acks: Vec<Ack>,
    pub(crate) alters: Vec<Alter>,
}

impl InFlight {
    /// Sends a follower's acknowledgement. It replaces older ones on the same replication connection, because it covers
    /// their offsets.
    pub(crate) fn ack(&mut self, ack: Ack) {
        self.acks
            .retain(|sent| (sent.from, sent.to, sent.follow_id) != (ack.from, ack.to, ack.follow_id));
        self.acks.push(ack);
    }
}
