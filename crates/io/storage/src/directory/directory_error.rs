//! Errors of a log directory.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use crate::guarded_file_system::is_process_limit;

/// Why an operation on a log directory failed. Each error names the affected path.
#[derive(Debug, Error)]
pub enum DirectoryError {
    /// Another process, or another entry of `log.dirs`, uses the directory.
    #[error(
        "{path} is in use: another process holds its lock file. Stop that process, or give this node another directory. \
         Two entries of log.dirs that lead to one directory also cause this"
    )]
    Locked {
        /// The directory.
        path: PathBuf,
    },
    /// The disk failed.
    #[error("{operation} {path}: {source}")]
    Storage {
        /// The operation that failed.
        operation: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The disk's error.
        #[source]
        source: io::Error,
    },
    /// The file is invalid, and only an operator can repair it.
    #[error("{path} is invalid: {reason}")]
    Invalid {
        /// The file.
        path: PathBuf,
        /// The first error found in the file.
        reason: String,
    },
}

impl DirectoryError {
    /// Whether the operation failed because the disk is full.
    #[must_use]
    pub fn is_full(&self) -> bool {
        matches!(self, Self::Storage { source, .. } if crate::room::is_full(source))
    }

    /// Whether the error is temporary: the disk is full, or the process is out of file handles or memory.
    #[must_use]
    pub fn is_passing(&self) -> bool {
        self.is_full() || matches!(self, Self::Storage { source, .. } if is_process_limit(source))
    }
}

pub(crate) trait DirectoryContext<T> {
    fn during(self, operation: &'static str, path: &Path) -> Result<T, DirectoryError>;
}

impl<T> DirectoryContext<T> for io::Result<T> {
    fn during(self, operation: &'static str, path: &Path) -> Result<T, DirectoryError> {
        self.map_err(|source| DirectoryError::Storage {
            operation,
            path: path.to_owned(),
            source,
        })
    }
}
