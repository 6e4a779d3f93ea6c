//! Errors of operations on a log.

use std::io;
use std::path::{Path, PathBuf};

use records::BatchError;
use thiserror::Error;
use types::{Offset, TopicId};

use crate::file_names::{LOG, PRODUCERS, parse_segment_file};
use crate::guarded_file_system::is_process_limit;
use crate::room;

/// Why an operation on a log failed: an offset out of range, invalid input, or a fault of the disk.
///
/// After a change has failed with `Storage`, the log refuses all further changes with `Poisoned`. The broker then takes
/// the log directory offline (promise DISK in `docs/reference/promises.md`). Reads below the log end still work. A full
/// disk is the exception: it doesn't poison the log, and the append or flush may be retried ([`LogError::is_passing`]).
#[derive(Debug, Error)]
pub enum LogError {
    /// The disk failed.
    #[error("{operation} {path}: {source}")]
    Storage {
        /// The operation that failed.
        operation: &'static str,
        /// The file or directory on which the operation failed.
        path: PathBuf,
        /// The disk's error.
        #[source]
        source: io::Error,
    },
    /// An earlier write or sync failed with `Storage`. The log accepts no more changes, because written bytes may be
    /// lost.
    #[error("the log {path} refuses writes: an earlier write or sync failed")]
    Poisoned {
        /// The partition's directory.
        path: PathBuf,
    },
    /// The requested offset is below the log start or above the log end.
    #[error(
        "offset {requested} is out of range: the log start offset is {log_start_offset}, and the log end offset is \
         {log_end_offset}"
    )]
    OffsetOutOfRange {
        /// The requested offset.
        requested: Offset,
        /// The first offset of the log.
        log_start_offset: Offset,
        /// The offset after the log's last record.
        log_end_offset: Offset,
    },
    /// An appended batch starts below the log end.
    #[error("batch at offset {base_offset} is below the log end offset {log_end_offset}")]
    OutOfOrder {
        /// The batch's base offset.
        base_offset: Offset,
        /// The log end offset, which is the lowest valid base offset.
        log_end_offset: Offset,
    },
    /// An appended batch is invalid.
    #[error("invalid batch: {0}")]
    InvalidBatch(#[from] BatchError),
    /// The appended bytes aren't exactly one batch.
    #[error("the batch has {actual} bytes, but its header declares {expected}")]
    BatchSize {
        /// The size that the batch's header declares.
        expected: usize,
        /// The size of the appended bytes.
        actual: usize,
    },
    /// There is no valid batch at this position.
    #[error("{path} is corrupt at byte {position}: {reason}")]
    Corrupt {
        /// The path of the corrupt segment file.
        path: PathBuf,
        /// The byte position of the corruption in the segment file.
        position: u64,
        /// Why the bytes at this position aren't a valid batch.
        reason: String,
    },
    /// The log can't be compacted.
    #[error("{path} can't be compacted: {reason}")]
    Uncleanable {
        /// The partition's directory.
        path: PathBuf,
        /// Why the log can't be compacted.
        reason: String,
    },
    /// The directory belongs to another topic of the same name.
    #[error("{path} belongs to topic id {found}, but the cluster metadata has topic id {expected} for this topic")]
    InconsistentTopicId {
        /// The partition's directory.
        path: PathBuf,
        /// The topic id in the cluster metadata.
        expected: TopicId,
        /// The id in `partition.metadata`.
        found: TopicId,
    },
}

impl LogError {
    /// The path of the file or directory that the error is about. `None` if the error isn't about a file.
    #[must_use]
    pub fn path(&self) -> Option<&Path> {
        match self {
            Self::Storage { path, .. }
            | Self::Poisoned { path }
            | Self::Corrupt { path, .. }
            | Self::Uncleanable { path, .. }
            | Self::InconsistentTopicId { path, .. } => Some(path),
            Self::OffsetOutOfRange { .. }
            | Self::OutOfOrder { .. }
            | Self::InvalidBatch(_)
            | Self::BatchSize { .. } => None,
        }
    }

    /// Whether the disk is at fault, so that the log directory has to go offline.
    #[must_use]
    pub fn is_storage_fault(&self) -> bool {
        match self {
            Self::Poisoned { .. } => true,
            Self::Storage { .. } => !self.is_passing(),
            _ => false,
        }
    }

    /// Whether the error is temporary: the disk is full, or the process is out of file handles or memory. The log is as
    /// it was before, and the same operation may succeed later.
    #[must_use]
    pub fn is_passing(&self) -> bool {
        matches!(self, Self::Storage { source, .. } if room::is_full(source) || is_process_limit(source))
    }

    /// Whether the operation failed because the disk is full.
    #[must_use]
    pub fn is_full(&self) -> bool {
        matches!(self, Self::Storage { source, .. } if room::is_full(source))
    }

    /// Whether a segment holds bytes that are no valid batch.
    pub(crate) fn is_damage(&self) -> bool {
        matches!(self, Self::Corrupt { .. })
    }

    /// The base offset of the segment that a `Corrupt` error is about.
    #[must_use]
    pub fn damaged_segment(&self) -> Option<Offset> {
        let name = self.path().filter(|_| self.is_damage())?.file_name()?;
        parse_segment_file(name.to_str()?, LOG)
    }

    /// Whether a file with stored producers is damaged or missing, so that the caller has to replay their states.
    #[must_use]
    pub fn needs_producer_replay(&self) -> bool {
        let extension = self.path().and_then(Path::extension);
        (self.is_damage() || self.is_not_found()) && extension.is_some_and(|it| it == PRODUCERS)
    }

    /// Whether a file or directory is missing. Retention or compaction can remove a segment while a task reads it.
    #[must_use]
    pub fn is_not_found(&self) -> bool {
        matches!(self, Self::Storage { source, .. } if source.kind() == io::ErrorKind::NotFound)
    }
}

/// Turns a temporary error, such as a full disk, into success. Use it for optional writes, such as index entries.
pub(crate) fn ignore_passing(result: Result<(), LogError>) -> Result<(), LogError> {
    match result {
        Err(error) if error.is_passing() => Ok(()),
        other => other,
    }
}

/// Adds the name of the failed operation and the file's path to an I/O error.
pub(crate) trait StorageContext<T> {
    fn during(self, operation: &'static str, path: &Path) -> Result<T, LogError>;
}

impl<T> StorageContext<T> for io::Result<T> {
    fn during(self, operation: &'static str, path: &Path) -> Result<T, LogError> {
        self.map_err(|source| LogError::Storage {
            operation,
            path: path.to_owned(),
            source,
        })
    }
}
