//! Sets the committed records aside that a follower has and its leader lacks (KEPT-1 in `partition/lost_records`).

use std::sync::Arc;

use storage::{CheckpointedOffsets, LogError, SetAsideNote};
use thiserror::Error;
use types::Offset;

use super::ReplicaManager;
use super::removal::name_of;
use crate::logs::LogManagerError;
use crate::partition::{EndCopy, Partition};

/// The copy is written and synced in chunks of this size, so that the disk never seems to hang.
const CHUNK_BYTES: u64 = 4 << 20;
/// A copy begins only if it leaves this much free space, so that it doesn't stop the other replicas.
const SPARE_BYTES: u64 = 16 << 20;

/// Why no copy was set aside. The follower's next request to the leader starts another attempt.
#[derive(Debug, Error)]
enum NotKept {
    #[error("the copy needs {needed} bytes, {free} are free")]
    NoRoom { needed: u64, free: u64 },
    #[error("the log has changed during the copy")]
    Changed,
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Directory(#[from] LogManagerError),
}

impl ReplicaManager {
    /// Starts to set the follower's records aside from offset `from` on, unless that is under way. `reason` is a text
    /// for the operator.
    pub(crate) fn keep_lost_records(self: &Arc<Self>, partition: &Arc<Partition>, from: Offset, reason: String) {
        if !partition.begin_keeping() {
            return;
        }
        let (replicas, partition) = (Arc::clone(self), Arc::clone(partition));
        tokio::spawn(async move {
            if replicas.must_start_anew(&partition, from) {
                replicas.set_replica_aside(&partition, &reason).await;
                return partition.end_keeping(None);
            }
            let (job, copied, directory) = (Arc::clone(&replicas), Arc::clone(&partition), partition.directory());
            let copy = move || job.set_end_aside(&copied, directory, from, &reason);
            let kept = replicas.pool_of(directory).run(copy).await;
            if let Some(Err(error)) = &kept
                && partition.failures.is_due()
            {
                tracing::warn!(partition = %partition.name(), %error, effect = "the replica stays out of sync, and retries",
                    "failed to set the records aside that the leader lacks");
            }
            replicas.report_set_aside();
            partition.end_keeping(kept.and_then(Result::ok));
        });
    }

    /// Whether the whole log is set aside. In a compacted log, the lost records may have replaced older ones, which the
    /// leader still has. A rename also replaces a copy of all records, or one without room. A replica that can be elected
    /// must not become empty.
    fn must_start_anew(&self, partition: &Partition, from: Offset) -> bool {
        let (image, local) = (self.shared.image.load(), self.shared.local);
        let registration = image.partition(partition.id());
        let is_out = registration.is_some_and(|known| !known.relies_on(local));
        let copied = partition.content().starting_with(from).0.size_bytes();
        let volume = self.logs.volume(partition.directory());
        // Other replicas may be copying at the same time, so one copy may take only half of the free space.
        let is_too_large = volume.is_some_and(|(_, free)| free / 2 < copied + SPARE_BYTES);
        let is_all = from <= partition.status().log_start_offset;
        is_out && (partition.settings().log.compaction.is_some() || is_too_large || is_all)
    }

    /// Copies the segments from offset `from` on, and sets the copy aside. Blocks on the disk.
    fn set_end_aside(
        &self,
        partition: &Partition,
        directory: usize,
        from: Offset,
        reason: &str,
    ) -> Result<CheckpointedOffsets, NotKept> {
        let needed = partition.content().starting_with(from).0.size_bytes() + SPARE_BYTES;
        if let Some((_, free)) = self.logs.volume(directory).filter(|(_, free)| *free < needed) {
            return Err(NotKept::NoRoom { needed, free });
        }
        let id = partition.id();
        let name = name_of(id, partition.topic().clone());
        let (file_system, path) = self.logs.path_for_copy(directory, &name, id.topic_id.0)?;
        let mut end = partition.begin_end_copy(from, file_system, path.clone())?;
        let note = SetAsideNote::new(name, Some(id.topic_id), reason).with_offsets(end.offsets);
        let kept =
            fill(partition, &mut end).and_then(|()| Ok(self.logs.set_paths_aside(directory, &[(path, note)])?));
        if kept.is_err() {
            // If this fails too, the next startup deletes the copy.
            let _ = end.copy.abandon();
        }
        kept.map(|()| end.offsets)
    }
}

fn fill(partition: &Partition, end: &mut EndCopy) -> Result<(), NotKept> {
    for _ in 0..end.content.size_bytes() / CHUNK_BYTES {
        if !partition.is_copied_by(end) {
            return Err(NotKept::Changed);
        }
        end.copy.copy(&end.content, CHUNK_BYTES)?;
    }
    end.copy.finish(&end.content)?;
    if partition.is_copied_by(end) {
        Ok(())
    } else {
        Err(NotKept::Changed)
    }
}
