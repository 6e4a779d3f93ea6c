//! Replaces a replica whose files were deleted while it was writing to them.
//!
//! A log accepts no more changes after a failed write, so it can't be repaired in place. But a missing file is no fault of the
//! disk. The replica steps back, and once no election can choose it, it starts anew and copies the leader's log (HEAL-3).

use std::sync::Arc;

use types::Offset;

use super::PeerCopies;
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
        let image = self.shared().image.load_full();
        let registration = image.partition(id).filter(|known| known.relies_on(local));
        if registration.is_some_and(|known| known.isr.iter().all(|member| *member == local)) {
            // The checkpoints of an offline directory stay as they are. So the next start finds that records are missing, and
            // doesn't let the partition begin again at offset 0 (UNCLEAN-3).
            let name = partition.name();
            let reason = format!("files of {name} were deleted, and it has no other in-sync replica");
            partition.health().fail(&reason);
            return true;
        }
        self.step_back(partition, true).await;
        // This broker's metadata doesn't show a proposal to add the replica to the ISR.
        let mut copies = PeerCopies::new(self, id);
        let Some(leader) = copies.leader() else { return false };
        let answer = copies.ask(leader, Offset(-1)..Offset(-1), true).await;
        let epoch = answer.and_then(|answer| answer.uncounted_in_epoch);
        if epoch.is_none() || epoch != partition.followed_leader().map(|(_, epoch)| epoch.0) {
            return false;
        }
        tracing::warn!(partition = %partition.name(), reason = REASON, "copying the whole log from the leader");
        self.set_replica_aside(partition, REASON).await;
        // A new replica that a slow disk delays beyond this point follows when it gets its role.
        self.shared().damage.set_stepping_back(id, false);
        if let Some(new) = self.partition(id) {
            self.follow_anew(&new).await;
        }
        true
    }
}
