//! Errors of the data directories.

use std::path::{Path, PathBuf};

use storage::{DirectoryError, LogError};
use thiserror::Error;
use types::{BrokerId, ClusterId};

/// Why a data directory or a log can't be used.
#[derive(Debug, Error)]
pub enum LogManagerError {
    /// An error in the directory's own files.
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    /// An error in a log.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The directory for a new log exists already.
    #[error("can't create the partition directory {path}: it already exists")]
    Occupied {
        /// The log's directory.
        path: PathBuf,
    },
    /// The name of a new log leads to the log of another topic (CASE-1 of `storage`).
    #[error(
        "{path} has the log of another topic, because this disk ignores case. Move one of the topics to another broker"
    )]
    SharedName {
        /// The log's directory.
        path: PathBuf,
    },
    /// The directory belongs to another node.
    #[error(
        "{path} belongs to node {found}, but this is node {ours}. Give each node its own log.dirs, or set \
         node.id={found}"
    )]
    OtherNode {
        /// The directory.
        path: PathBuf,
        /// The node id in its `meta.properties`.
        found: BrokerId,
        /// The configured `node.id`.
        ours: BrokerId,
    },
    /// The directory belongs to another cluster.
    #[error(
        "{path} belongs to cluster {found} (see {path}/meta.properties), but this node is in cluster {ours}. Connect \
         this node to cluster {found}, or give it an empty directory"
    )]
    OtherCluster {
        /// The directory.
        path: PathBuf,
        /// The cluster id in its `meta.properties`.
        found: ClusterId,
        /// This node's cluster id.
        ours: ClusterId,
    },
    /// A directory that the broker needs is offline.
    #[error("{path} is offline ({reason}), and {why}")]
    Unusable {
        /// The directory.
        path: PathBuf,
        /// Why it is offline.
        reason: String,
        /// Why the broker can't run without this directory.
        why: &'static str,
    },
}

impl LogManagerError {
    /// The file or directory of the error, if it has one.
    #[must_use]
    pub fn path(&self) -> Option<&Path> {
        match self {
            Self::Directory(
                DirectoryError::Locked { path }
                | DirectoryError::Storage { path, .. }
                | DirectoryError::Invalid { path, .. },
            )
            | Self::Occupied { path }
            | Self::SharedName { path }
            | Self::OtherNode { path, .. }
            | Self::OtherCluster { path, .. }
            | Self::Unusable { path, .. } => Some(path),
            Self::Log(error) => error.path(),
        }
    }

    /// Whether the error is temporary: the disk is full, or the process is out of file descriptors or memory.
    #[must_use]
    pub fn is_passing(&self) -> bool {
        matches!(self, Self::Directory(error) if error.is_passing())
            || matches!(self, Self::Log(error) if error.is_passing())
    }

    /// Whether the cause is a full disk.
    #[must_use]
    pub fn is_full(&self) -> bool {
        match self {
            Self::Directory(error) => error.is_full(),
            Self::Log(error) => error.is_full(),
            Self::Occupied { .. }
            | Self::SharedName { .. }
            | Self::OtherNode { .. }
            | Self::OtherCluster { .. }
            | Self::Unusable { .. } => false,
        }
    }
}
