//! Sends a follower's messages to the leader.

use rpc::proto::follower_to_leader::Message as ToLeader;
use rpc::proto::{FollowerToLeader, Unfollow};
use tokio::sync::mpsc;
use types::FollowId;

pub(super) type ToLeaderTx = mpsc::Sender<FollowerToLeader>;

/// The replication stream has ended: it broke, or it has no partition left.
pub(super) struct Closed;

pub(super) async fn send(tx: &ToLeaderTx, message: ToLeader) -> Result<(), Closed> {
    let message = FollowerToLeader { message: Some(message) };
    tx.send(message).await.map_err(|_| Closed)
}

/// Asks the leader to stop sending a partition's records.
pub(super) async fn unfollow(tx: &ToLeaderTx, follow_id: Option<FollowId>) -> Result<(), Closed> {
    match follow_id {
        Some(follow_id) => send(tx, ToLeader::Unfollow(Unfollow { follow_id: follow_id.0 })).await,
        None => Ok(()),
    }
}
