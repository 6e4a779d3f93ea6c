//! Whether this broker's metadata may prove a check (TRUE). A broker that has just woken still has its old, full ISRs.

use std::time::Duration;

use rpc::proto::QuorumStatusReply;
use tokio::time::timeout;

use crate::context::NodeContext;

const CATCH_UP: Duration = Duration::from_secs(1);

impl NodeContext {
    /// Waits briefly for the metadata that the active controller had at this reply. Returns whether it has arrived.
    pub async fn catches_up_with(&self, status: &QuorumStatusReply) -> bool {
        let Some(offset) = status.metadata_offset else {
            return false;
        };
        let has_arrived = || self.shared.image.load().offset().0 >= offset;
        let mut applied = self.applied.clone();
        timeout(CATCH_UP, applied.wait_for(|_| has_arrived())).await.ok();
        has_arrived()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apis::fixture::LoneBroker;

    #[tokio::test]
    async fn a_broker_behind_the_controller_knows_it() {
        let lone = LoneBroker::secured(&[]).await;
        let own = lone.context().shared.image.load().offset().0;
        for (offset, is_current) in [(own, true), (i64::MAX, false)] {
            let status = QuorumStatusReply {
                metadata_offset: Some(offset),
                ..QuorumStatusReply::default()
            };
            assert_eq!(lone.context().catches_up_with(&status).await, is_current);
        }
    }
}
