//! The checkpoints of a log directory, in Kafka's format: a line `topic partition offset` for each partition.
//!
//! Each file is periodically replaced as a whole, so its offsets can be outdated after a crash. An outdated recovery
//! point only makes the next startup slower. An outdated log start offset can make deleted records readable again, so
//! DeleteRecords waits for the checkpoint.
//!
//! A lower offset is always safe, but a higher one skips recovery, shows uncommitted records or hides records. So each
//! file has a checked copy. If the two differ, `klamm.incarnation` shows which release has used the directory last:
//! - This release: the file is damaged, and the copy is right.
//! - An earlier release, which doesn't update the copy: the file is right.
//! - Unknown: each partition gets the lower of its two offsets.

use std::collections::BTreeMap;
use std::io;

use types::{Offset, PartitionIndex, TopicName, TopicPartition};

use crate::atomic_file::{ignore_not_found, read_text_leniently};
use crate::checked_copy::{StoredCopy, copy_path, write_copy, write_with_copy};
use crate::checkpoint_file;
use crate::directory::directory_error::DirectoryContext;
use crate::directory::incarnation::LastRelease;
use crate::directory::{DirectoryError, LogDirectory};
use crate::guarded_file_system::is_process_limit;
use crate::room::is_full;

/// A checkpoint file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Checkpoint {
    /// The recovery point of each partition. All records below it were synced.
    RecoveryPoint,
    /// High watermarks.
    HighWatermark,
    /// Log start offsets that DeleteRecords or retention has raised.
    LogStartOffset,
    /// Offsets up to which logs are compacted.
    Cleaner,
    /// The replicas that sync records before they acknowledge them, with the offset from which they have done so. Kafka has no
    /// such file. It exists from level 6 on, and only while it has an entry.
    SyncedFrom,
}

impl Checkpoint {
    /// All kinds of checkpoint file.
    pub const ALL: [Self; 5] = [
        Self::RecoveryPoint,
        Self::HighWatermark,
        Self::LogStartOffset,
        Self::Cleaner,
        Self::SyncedFrom,
    ];

    /// The file's name.
    #[must_use]
    pub fn file_name(self) -> &'static str {
        match self {
            Self::RecoveryPoint => "recovery-point-offset-checkpoint",
            Self::HighWatermark => "replication-offset-checkpoint",
            Self::LogStartOffset => "log-start-offset-checkpoint",
            Self::Cleaner => "cleaner-offset-checkpoint",
            Self::SyncedFrom => "klamm.synced",
        }
    }
}

/// One partition's line in a checkpoint file.
#[derive(Debug, Clone, PartialEq, Eq, derive_more::Display)]
#[display("{} {} {offset}", partition.topic, partition.partition)]
pub struct CheckpointEntry {
    /// The partition.
    pub partition: TopicPartition,
    /// The partition's checkpointed offset, such as its recovery point or high watermark.
    pub offset: Offset,
}

fn parse(line: &str) -> Option<CheckpointEntry> {
    let mut fields = line.split_whitespace();
    let topic = TopicName::new(fields.next()?);
    let partition = PartitionIndex(fields.next()?.parse().ok()?);
    let offset = Offset(fields.next()?.parse().ok().filter(|offset| *offset >= 0)?);
    fields.next().is_none().then_some(CheckpointEntry {
        partition: TopicPartition { topic, partition },
        offset,
    })
}

fn decode(text: &str) -> Option<Vec<CheckpointEntry>> {
    checkpoint_file::decode(text, parse)
}

fn by_partition(entries: Vec<CheckpointEntry>) -> BTreeMap<TopicPartition, Offset> {
    let pairs = entries.into_iter().map(|entry| (entry.partition, entry.offset));
    pairs.collect()
}

/// The partitions that both lists have, each with the lower of its offsets.
fn lower(mut one: Vec<CheckpointEntry>, other: Vec<CheckpointEntry>) -> Vec<CheckpointEntry> {
    let other = by_partition(other);
    one.retain_mut(|entry| {
        let offset = other.get(&entry.partition);
        offset.map(|offset| entry.offset = entry.offset.min(*offset)).is_some()
    });
    one
}

/// Treats a file that the disk can't read as damaged. If the whole disk has failed, the next write reveals it.
fn or_damaged<T>(read: io::Result<T>, damaged: T) -> io::Result<T> {
    match read {
        Err(error) if !is_process_limit(&error) => Ok(damaged),
        read => read,
    }
}

impl LogDirectory {
    /// Reads a checkpoint's entries, at startup. If the file is missing, unreadable or damaged, they come from its copy,
    /// with a warning. Without a copy the checkpoint counts as empty, because the broker can start without it.
    ///
    /// # Errors
    /// `Storage` if the process lacks the memory to read the file, or if the copy can't be written.
    pub fn read_checkpoint(&self, checkpoint: Checkpoint) -> Result<Vec<CheckpointEntry>, DirectoryError> {
        let (fs, path) = (&*self.unguarded, self.path().join(checkpoint.file_name()));
        let text = or_damaged(read_text_leniently(fs, &path), Some(String::new())).during("read", &path)?;
        let copy = or_damaged(StoredCopy::read(fs, &path), StoredCopy::Damaged).during("read", &path)?;
        let found = text.as_deref().and_then(decode);
        if text.as_deref() == copy.text() && copy != StoredCopy::Damaged {
            return Ok(found.unwrap_or_default());
        }
        let release = self.last_release()?;
        let copied = copy.text().and_then(decode).filter(|_| release != LastRelease::Earlier);
        // An operator may remove these two files, to have all logs checked or compacted again.
        let may_restore =
            text.is_some() || matches!(checkpoint, Checkpoint::HighWatermark | Checkpoint::LogStartOffset);
        let (entries, effect) = match (found, copied) {
            (_, Some(copied)) if release == LastRelease::This && may_restore => (copied, "its copy is used"),
            (Some(found), Some(copied)) => (
                lower(found, copied),
                "the lower offsets of the file and its copy are used",
            ),
            (Some(found), None) => return self.without_copy(checkpoint, found, release),
            (None, _) => (Vec::new(), "its offsets count as 0"),
        };
        tracing::warn!(path = %path.display(), effect, "a checkpoint file is missing or damaged");
        if release == LastRelease::Earlier {
            ignore_not_found(self.file_system().remove_file(&copy_path(&path))).during("remove", &path)?;
        }
        Ok(entries)
    }

    /// Accepts the entries of a checkpoint that has no valid copy, as far as they are plausible, and writes the copy.
    fn without_copy(
        &self,
        checkpoint: Checkpoint,
        mut entries: Vec<CheckpointEntry>,
        release: LastRelease,
    ) -> Result<Vec<CheckpointEntry>, DirectoryError> {
        let (fs, path) = (self.file_system(), self.path().join(checkpoint.file_name()));
        let copy = copy_path(&path);
        if release == LastRelease::This {
            tracing::warn!(path = %copy.display(), "rebuilding the missing or damaged copy of a checkpoint file");
        }
        if checkpoint == Checkpoint::LogStartOffset {
            self.drop_implausible_starts(&mut entries);
        }
        // Remove an outdated copy first. A power cut could undo a write over it.
        ignore_not_found(fs.remove_file(&copy)).during("remove", &copy)?;
        match write_copy(fs, &path, &checkpoint_file::encode(entries.iter())) {
            Err(error) if !is_full(&error) => Err(error).during("write", &copy),
            _ => Ok(entries),
        }
    }

    /// Drops the log start offsets above both the high watermark and the recovery point. They would hide records, or
    /// delete the whole log.
    fn drop_implausible_starts(&self, starts: &mut Vec<CheckpointEntry>) {
        let bounds = [Checkpoint::HighWatermark, Checkpoint::RecoveryPoint].map(|bound| {
            let text = read_text_leniently(&*self.unguarded, &self.path().join(bound.file_name()));
            by_partition(text.ok().flatten().as_deref().and_then(decode).unwrap_or_default())
        });
        starts.retain(|start| {
            let bound = bounds.iter().filter_map(|bound| bound.get(&start.partition)).max();
            let is_plausible = bound.is_none_or(|bound| start.offset <= *bound);
            if !is_plausible {
                tracing::warn!(
                    partition = %start.partition, log_start_offset = %start.offset,
                    effect = "the log starts at its first segment",
                    "ignoring a checkpointed log start offset above the high watermark"
                );
            }
            is_plausible
        });
    }

    /// Replaces a checkpoint and its copy, durably.
    ///
    /// # Errors
    /// `Storage` if a file can't be written or synced.
    pub fn write_checkpoint(&self, checkpoint: Checkpoint, entries: &[CheckpointEntry]) -> Result<(), DirectoryError> {
        let path = self.path().join(checkpoint.file_name());
        if checkpoint == Checkpoint::SyncedFrom && entries.is_empty() {
            for path in [copy_path(&path), path] {
                ignore_not_found(self.file_system().remove_file(&path)).during("remove", &path)?;
            }
            return self.sync_names();
        }
        write_with_copy(self.file_system(), &path, &checkpoint_file::encode(entries.iter())).during("write", &path)
    }
}
