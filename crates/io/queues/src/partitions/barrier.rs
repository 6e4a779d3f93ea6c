//! Keeps a deposed leader from delivering records or renewing locks (SHR-2, ORD-2).
//!
//! Neither writes anything, so a leader that is cut off wouldn't notice its successor. It would hand out records that the group
//! has finished since. So both wait for the partition's read barrier, which begins after the request has arrived.
//!
//! A member counts its lock from its request. The barrier proves that the successor's pause begins later, and so outlasts the lock.

use std::time::Duration;

use partition::ReadRole;
use replicas::Partition;
use tokio::time::{sleep, timeout};
use types::TopicIdPartition;

use super::share_partitions::SharePartitions;

/// Enough for several heartbeats to the controller, which replace a silent follower.
const BARRIER_WAIT: Duration = Duration::from_secs(1);
/// The wait for a replica to take the role that the metadata already shows.
const ROLE_WAIT: Duration = Duration::from_millis(5);

/// What a barrier has shown about a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    Current,
    Deposed,
    CutOff,
}

pub(super) async fn standing(replica: &Partition) -> Standing {
    let passed = async {
        loop {
            let view = replica.read_view();
            if view.role == ReadRole::Follower {
                return Standing::Deposed;
            }
            if replica.read_barrier(view.leader_epoch).await {
                return Standing::Current;
            }
            sleep(ROLE_WAIT).await;
        }
    };
    timeout(BARRIER_WAIT, passed).await.unwrap_or(Standing::CutOff)
}

impl SharePartitions {
    /// Whether this broker believes that it leads the partition, and can't prove that. It must then renew no lock.
    pub async fn is_cut_off(&self, id: TopicIdPartition) -> bool {
        match self.services.replica(id) {
            Ok(replica) => standing(&replica).await == Standing::CutOff,
            Err(_) => false,
        }
    }
}
