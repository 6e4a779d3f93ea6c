//! The steps before and after an elected replica gets its log from the bucket (`partition/tiered_recovery`).

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::join_all;
use tier::proto::Manifest;

use super::ReplicaManager;
use crate::partition::Partition;

impl ReplicaManager {
    /// Whether the replica's log may be removed. If it has committed records that the bucket lacks, this starts to set
    /// them aside.
    pub fn may_discard(self: &Arc<Self>, partition: &Arc<Partition>, manifest: &Manifest) -> bool {
        let Some(from) = partition.unkept_divergence(manifest) else {
            return true;
        };
        self.keep_lost_records(
            partition,
            from,
            format!("the bucket has other records from offset {from} on"),
        );
        false
    }

    /// Syncs and checkpoints recovered logs. Those whose marks allow it then lead. Returns false if a disk has failed.
    pub async fn finish_recovery(self: &Arc<Self>, partitions: &[Arc<Partition>]) -> bool {
        let syncs = partitions
            .iter()
            .map(|partition| self.on_disk_of(partition, |partition| partition.flush().is_ok()));
        if join_all(syncs).await.iter().any(|synced| *synced != Some(true)) {
            return false;
        }
        let directories: BTreeSet<usize> = partitions.iter().map(|partition| partition.directory()).collect();
        for directory in directories {
            let job = Arc::clone(self);
            let write = self
                .pool_of(directory)
                .run(move || job.write_checkpoints(directory).is_ok());
            if self.unless_offline(directory, write).await != Some(true) {
                return false;
            }
        }
        let _one = self.applying.lock().await;
        let image = self.shared.image.load_full();
        for partition in partitions {
            partition.on_recovery_settled();
            // A newer epoch is applied with its image, which also starts the replication.
            let awaited = partition.awaited_recovery().map(|(epoch, _)| epoch);
            if let Some(registration) = image
                .partition(partition.id())
                .filter(|known| Some(known.leader_epoch) == awaited)
            {
                partition.apply_registration(registration);
            }
        }
        true
    }
}
