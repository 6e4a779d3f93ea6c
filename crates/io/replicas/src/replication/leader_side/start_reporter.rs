//! Stores the leaders' log start offsets in the metadata, if a replica that could be elected lacks them (DEL-4).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use metadata::proto::StoreDeletionsRequest;
use metadata::proto::control_request::Request;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep;
use types::TopicIdPartition;

use crate::manager::ReplicaManager;
use crate::metadata::ControllerClient;

/// The followers get this long to checkpoint a new offset, so that a healthy partition needs no metadata record.
const PATIENCE: Duration = Duration::from_millis(500);
/// Maximum partitions in one request. Their records fit into one Raft entry.
const REQUEST_PARTITIONS: usize = 5_000;
const DEADLINE: Duration = Duration::from_secs(3);

/// The partitions whose log start offset wasn't shared at the last look.
#[derive(Debug, Default)]
pub(crate) struct UnsharedStarts {
    ids: Mutex<BTreeSet<TopicIdPartition>>,
    added: Notify,
}

impl UnsharedStarts {
    pub(crate) fn add(&self, id: TopicIdPartition) {
        self.ids.lock().insert(id);
        self.added.notify_one();
    }
}

/// Sends each log start offset to the controller until it is shared. Runs until the broker stops.
pub async fn report_log_starts(replicas: Arc<ReplicaManager>, controller: Arc<ControllerClient>) {
    let shared = replicas.shared();
    loop {
        shared.unshared_starts.added.notified().await;
        let ids = std::mem::take(&mut *shared.unshared_starts.ids.lock());
        sleep(PATIENCE).await;
        let unshared = |id| {
            let start = replicas.partition(id)?.unshared_start()?;
            // The metadata shows the outcome, so the next round looks again.
            shared.unshared_starts.add(id);
            Some(start)
        };
        let deletions = Vec::from_iter(ids.into_iter().filter_map(unshared));
        for some in deletions.chunks(REQUEST_PARTITIONS) {
            let request = Request::StoreDeletions(StoreDeletionsRequest {
                broker_id: shared.local.0,
                broker_epoch: shared.broker_epoch().0,
                deletions: some.to_vec(),
            });
            if let Err(error) = controller.request(request, DEADLINE).await {
                tracing::debug!(%error, "the controller didn't store the log start offsets");
            }
        }
    }
}
