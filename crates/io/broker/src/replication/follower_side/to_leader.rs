//! Sends a follower's messages to the leader.

use rpc::proto::follower_to_leader::Message as ToLeader;
use rpc::proto::{FollowerToLeader, Unfollow};
use tokio::sync::mpsc;
use types::FollowId;

pub(super) type ToLeaderTx = mpsc::Sender<FollowerToLeader>;

pub(super) async fn send(tx: &ToLeaderTx, message: ToLeader) -> bool {
    tx.send(FollowerToLeader { message: Some(message) }).await.is_ok()
}

/// Tells the leader to stop sending a partition's records. Returns false if the stream is broken.
pub(super) async fn unfollow(tx: &ToLeaderTx, follow_id: Option<FollowId>) -> bool {
    match follow_id {
        Some(follow_id) => send(tx, ToLeader::Unfollow(Unfollow { follow_id: follow_id.0 })).await,
        None => true,
    }
}
