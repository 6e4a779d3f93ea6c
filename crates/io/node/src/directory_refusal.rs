//! Why a node doesn't start on a directory.

use std::io;
use std::path::PathBuf;

use broker::LogManagerError;
use controller::raft::QuorumError;
use storage::DirectoryError;
use thiserror::Error;
use types::{BrokerId, ClusterId};

/// Why a node doesn't start on a directory. Each error message tells the operator what to do.
#[derive(Debug, Error)]
pub enum DirectoryRefusal {
    /// The directory's own files, such as `meta.properties`, can't be read or written.
    #[error(transparent)]
    Files(#[from] DirectoryError),
    /// `meta.properties` is damaged.
    #[error("{0}: correct the file. It needs this node's node.id and the same cluster.id as the other nodes")]
    Damaged(String),
    /// The directory holds the data of another node.
    #[error(
        "{directory} belongs to node {found} (file {file}), this is node {ours}: give each node a log.dirs of its \
         own, or set node.id={found}",
        directory = directory.display(), file = directory.join("meta.properties").display()
    )]
    OtherNode {
        /// The directory.
        directory: PathBuf,
        /// The node id in the directory's `meta.properties`.
        found: BrokerId,
        /// This node's configured id.
        ours: BrokerId,
    },
    /// The directory holds the data of another cluster.
    #[error(
        "{directory} belongs to cluster {found} (file {file}), but cluster.id is {configured}: set \
         cluster.id={found}, or empty the directory to join {configured}",
        directory = directory.display(), file = directory.join("meta.properties").display()
    )]
    OtherCluster {
        /// The directory.
        directory: PathBuf,
        /// The cluster id in the directory's `meta.properties`.
        found: ClusterId,
        /// The cluster id in this node's configuration.
        configured: ClusterId,
    },
    /// Two directories of one node belong to two clusters.
    #[error(
        "{first} belongs to cluster {first_cluster}, {second} to cluster {second_cluster}. A node's directories must \
         belong to one cluster: move or empty the wrong one",
        first = first.join("meta.properties").display(), second = second.join("meta.properties").display()
    )]
    TwoClusters {
        /// The first of the two directories whose cluster ids differ.
        first: PathBuf,
        /// The cluster id of the first directory.
        first_cluster: ClusterId,
        /// The second of the two directories whose cluster ids differ.
        second: PathBuf,
        /// The cluster id of the second directory.
        second_cluster: ClusterId,
    },
    /// The directory holds a metadata log of Apache Kafka, which Klamm can't read.
    #[error(
        "{} is the metadata log of an Apache Kafka node, which Klamm can't read. Nothing was changed. Start Klamm \
         with an empty directory, and copy the topics while both clusters run",
        .0.display()
    )]
    KafkasMetadata(PathBuf),
    /// The directory is empty, which `klamm.empty.log.dirs.enable=false` forbids.
    #[error(
        "No `meta.properties` found in {}: mount its disk. If the directory is new, start the node once with \
         klamm.empty.log.dirs.enable=true",
        .0.display()
    )]
    Empty(PathBuf),
    /// The broker can't use the directory, or a log in it.
    #[error(transparent)]
    Logs(LogManagerError),
    /// The metadata log can't be opened.
    #[error("can't use {}", directory.display())]
    Unusable {
        /// The directory.
        directory: PathBuf,
        /// The operating system's error.
        #[source]
        source: io::Error,
    },
    /// The metadata log is damaged.
    #[error(
        "{reason}. If no other controller has the metadata, move {} away, start once with \
         klamm.accept.metadata.loss=true, and run `klamm log rescue --all`",
        log.display()
    )]
    MetadataLogDamaged {
        /// The path of the metadata log.
        log: PathBuf,
        /// What is damaged.
        reason: String,
    },
    /// The metadata log has another cluster id than the `meta.properties` of the directory that contains it.
    #[error(
        "{log} belongs to cluster {log_cluster}, {file} to cluster {directory_cluster}. A node's directories must \
         belong to one cluster: move the wrong one away",
        log = log.display(), file = directory.join("meta.properties").display()
    )]
    MetadataLogOfOtherCluster {
        /// The path of the metadata log.
        log: PathBuf,
        /// The cluster id in the metadata log.
        log_cluster: ClusterId,
        /// The directory that the metadata log is in.
        directory: PathBuf,
        /// The cluster id in the directory's `meta.properties`.
        directory_cluster: ClusterId,
    },
    /// The metadata log belongs to another cluster, node or process.
    #[error(transparent)]
    MetadataLog(QuorumError),
}
