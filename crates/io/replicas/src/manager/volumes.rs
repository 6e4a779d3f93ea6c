//! Measures the volumes of the log directories, for the balancer and for the choice of a new replica's directory.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use metadata::MetadataImage;
use metadata::balance::{Arrival, Disk, Volume, Volumes};
use tokio::time::timeout;
use types::TopicIdPartition;

use super::ReplicaManager;

/// A volume that doesn't answer within this time is the last choice. Changes of leaders wait behind the question.
const MEASURE_WAIT: Duration = Duration::from_millis(500);

impl ReplicaManager {
    /// The volumes of the online directories. One that refuses writes has no free space.
    pub async fn volumes(&self) -> Vec<Volume> {
        let measures = self
            .logs
            .directories_by_volume()
            .into_iter()
            .map(|directories| self.measure(directories));
        join_all(measures).await.into_iter().flatten().collect()
    }

    /// The volumes as they are when the running moves have ended. A single one leaves no choice, and isn't measured.
    pub(super) async fn volumes_to_choose_from(&self, image: &MetadataImage) -> Volumes {
        let all = self.logs.directories_by_volume();
        if all.len() < 2 {
            return Volumes::default();
        }
        // The sizes are read first. Otherwise the bytes that arrive in between would count as free.
        let arriving = image
            .running_moves()
            .filter(|(_, moved)| !moved.from.contains(&self.shared.local));
        let lacking = Vec::from_iter(arriving.filter_map(|(id, moved)| {
            let partition = self.partition(id)?;
            Some((
                partition.directory(),
                moved.replica_bytes.saturating_sub(partition.gauges().size_bytes),
            ))
        }));
        let measures = all
            .into_iter()
            .map(|directories| timeout(MEASURE_WAIT, self.measure(directories)));
        let mut volumes = Volumes::new(join_all(measures).await.into_iter().flatten().flatten().collect());
        for (directory, bytes) in lacking {
            volumes.add(directory, Arrival::Bytes(bytes));
        }
        volumes
    }

    async fn measure(&self, directories: Vec<usize>) -> Option<Volume> {
        let (at, logs) = (*directories.first()?, Arc::clone(&self.logs));
        // The directory's other pool may be busy with syncs.
        let asked = self.reads_of(at).run(move || logs.volume(at));
        let (total, free) = self.unless_stalled(at, asked).await??;
        let is_full = directories.iter().all(|at| self.logs.health(*at).is_full());
        let free = if is_full { 0 } else { free };
        Some(Volume {
            directories,
            disk: Disk { total, free },
        })
    }
}

/// What this broker's new replica of the partition will write at first.
pub(super) fn arrival(image: &MetadataImage, id: TopicIdPartition) -> Arrival {
    match image.running_move(id) {
        Some(moved) if moved.replica_bytes > 0 => Arrival::Bytes(moved.replica_bytes),
        _ if image.partition(id).is_some_and(|partition| partition.is_new()) => Arrival::Empty,
        _ => Arrival::Unknown,
    }
}
