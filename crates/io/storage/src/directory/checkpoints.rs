//! The checkpoints of a log directory, in Kafka's format: a line `topic partition offset` for each partition.
//!
//! Each file is periodically replaced as a whole, so its offsets can be outdated after a crash. An outdated recovery
//! point only makes the next startup slower. An outdated log start offset can make deleted records readable again, as
//! in Kafka.

use types::{Offset, PartitionIndex, TopicName, TopicPartition};

use crate::atomic_file::{read_text_leniently, write_file_atomically};
use crate::checkpoint_file;
use crate::directory::directory_error::DirectoryContext;
use crate::directory::{DirectoryError, LogDirectory};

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
}

impl Checkpoint {
    /// All kinds of checkpoint file.
    pub const ALL: [Self; 4] = [
        Self::RecoveryPoint,
        Self::HighWatermark,
        Self::LogStartOffset,
        Self::Cleaner,
    ];

    /// Kafka's file name.
    #[must_use]
    pub fn file_name(self) -> &'static str {
        match self {
            Self::RecoveryPoint => "recovery-point-offset-checkpoint",
            Self::HighWatermark => "replication-offset-checkpoint",
            Self::LogStartOffset => "log-start-offset-checkpoint",
            Self::Cleaner => "cleaner-offset-checkpoint",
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

impl LogDirectory {
    /// Reads a checkpoint's entries. A missing or invalid file counts as empty, because the broker can start without
    /// checkpoints. An invalid file is logged as a warning.
    ///
    /// # Errors
    /// `Storage` if the file can't be read.
    pub fn read_checkpoint(&self, checkpoint: Checkpoint) -> Result<Vec<CheckpointEntry>, DirectoryError> {
        let path = self.path().join(checkpoint.file_name());
        let text = read_text_leniently(self.file_system(), &path).during("read", &path)?;
        let Some(text) = text else { return Ok(Vec::new()) };
        Ok(checkpoint_file::decode(&text, parse).unwrap_or_else(|| {
            tracing::warn!(path = %path.display(), "ignoring an invalid checkpoint file");
            Vec::new()
        }))
    }

    /// Replaces a checkpoint, durably.
    ///
    /// # Errors
    /// `Storage` if the file can't be written or synced.
    pub fn write_checkpoint(&self, checkpoint: Checkpoint, entries: &[CheckpointEntry]) -> Result<(), DirectoryError> {
        let path = self.path().join(checkpoint.file_name());
        write_file_atomically(
            self.file_system(),
            &path,
            checkpoint_file::encode(entries.iter()).as_bytes(),
        )
        .during("write", &path)
    }
}
