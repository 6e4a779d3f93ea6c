//! Replaces a replica whose files were deleted while it was writing to them.
//!
//! A log accepts no more changes after a failed write, so it can't be repaired in place. But a missing file is no fault of the
//! disk. The replica steps back, and once no election can choose it, it starts anew and copies the leader's log.

use std::sync::Arc;

use crate::manager::ReplicaManager;
use crate::partition::Partition;

const REASON: &str = "some of its files were deleted while the broker ran";

impl ReplicaManager {
    /// Makes one attempt. Returns false while the replica waits to leave the ISR.
    pub(super) async fn replace_vanished(self: &Arc<Self>, partition: &Arc<Partition>) -> bool {
        let (id, local, logs) = (partition.id(), self.shared().local, Arc::clone(self.logs()));
        let check = move |partition: &Partition| logs.check_present(partition.directory());
        if self.on_disk_of(partition, check).await != Some(true) {
            return true;
        }
        self.step_back(partition, true).await;
        let image = self.shared().image.load_full();
        match image.partition(id).filter(|known| known.relies_on(local)) {
            Some(known) if known.isr.iter().any(|member| *member != local) => return false,
            Some(_) => {
                tracing::error!(partition = %partition.name(), reason = REASON, hint = "restart the broker",
                    "the last in-sync replica is offline");
                self.give_up_replica(partition).await;
            }
            None => {
                tracing::warn!(partition = %partition.name(), reason = REASON, "the replica copies the leader's whole log");
                // The new replica must follow.
                self.shared().damage.set_stepping_back(id, false);
                self.set_replica_aside(partition, REASON).await;
            }
        }
        self.shared().damage.set_stepping_back(id, false);
        true
    }
}
