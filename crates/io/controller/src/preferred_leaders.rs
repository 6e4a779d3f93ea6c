//! Returns leaderships to the preferred replicas, every `leader.imbalance.check.interval.seconds`.

use std::time::Duration;

use metadata::MetadataImage;
use metadata::proto::RebalanceLeadersRequest;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use tokio::time::sleep;

use crate::raft::run_for_records;
use crate::service::Controller;

/// Maximum number of leaderships that one round moves. It limits how many clients must reconnect at once.
const ROUND_MOVES: u32 = 1_000;
/// The pause after a round that has left leaderships to move.
const ROUND_PAUSE: Duration = Duration::from_secs(1);

impl Controller {
    /// Runs for one term of the active controller.
    pub(crate) async fn rebalance_leaders(&self) {
        let Some(every) = self.config.rebalance_interval else {
            return;
        };
        loop {
            sleep(every).await;
            if has_misplaced_leader(&self.image()) {
                while self.elect_preferred_leaders().await == Some(ROUND_MOVES) {
                    sleep(ROUND_PAUSE).await;
                }
            }
        }
    }

    /// Runs one round. Returns the number of moved leaderships.
    async fn elect_preferred_leaders(&self) -> Option<u32> {
        let request = RebalanceLeadersRequest { max_moves: ROUND_MOVES };
        match self.submit(Request::RebalanceLeaders(request)).await.ok()?.response? {
            Response::RebalanceLeaders(response) => Some(response.moved),
            _ => None,
        }
    }
}

fn has_misplaced_leader(image: &MetadataImage) -> bool {
    run_for_records(image.partition_count(), || {
        let mut partitions = image.topics().flat_map(|topic| &topic.partitions);
        partitions.any(|partition| !partition.has_preferred_leader() && partition.leader.is_some())
    })
}
