//! The errors that prevent a node from starting, or force a running node to stop.

use std::io;
use std::time::Duration;

use broker::LogManagerError;
use controller::raft::{FatalError, QuorumError};
use thiserror::Error;
use types::{BrokerId, ErrorCode};

use crate::directory_refusal::DirectoryRefusal;
use crate::ports::PortError;

/// Why a node didn't start, or didn't stop cleanly.
#[derive(Debug, Error)]
pub enum NodeError {
    /// A directory can't be used. The operator can set `key` to another directory.
    #[error("{key}: {refusal}")]
    Directory {
        /// The configuration key that names the directory, such as `log.dirs`.
        key: &'static str,
        /// Why the directory can't be used.
        #[source]
        refusal: DirectoryRefusal,
    },
    /// A listener can't be bound. The operator can set another address in `listeners`.
    #[error("listeners: {0}")]
    Port(#[source] PortError),
    /// The controller has no listener.
    #[error(
        "this node has the controller role, but no controller listener: check controller.listener.names and listeners"
    )]
    NoControllerListener,
    /// The metadata quorum failed to start on this node.
    #[error(transparent)]
    Quorum(QuorumError),
    /// The controller's listeners can't be served.
    #[error("can't start accepting connections on the controller's listeners")]
    Serve(#[source] io::Error),
    /// The thread of the broker's session could not be started.
    #[error("can't start a thread")]
    Thread(#[source] io::Error),
    /// The log directories can't be used.
    #[error(transparent)]
    Logs(#[from] LogManagerError),
    /// No controller has accepted the broker's registration.
    #[error(
        "the broker could not register with a controller within {} ms (initial.broker.registration.timeout.ms): \
         start the controllers, or check controller.quorum.voters and controller.quorum.bootstrap.servers",
        .0.as_millis()
    )]
    NotRegistered(Duration),
    /// The broker or the controller failed during the start.
    #[error(transparent)]
    Fault(#[from] NodeFault),
}

/// Why a running node must stop.
#[derive(Debug, Error)]
pub enum NodeFault {
    /// This node's member of the metadata quorum has a fatal error, so its metadata log can't be used any more.
    #[error(transparent)]
    Quorum(#[from] FatalError),
    /// The broker has hit a fatal error, or its session with the controller has ended unexpectedly.
    #[error("{0}")]
    Broker(String),
    /// This node's Klamm release doesn't support the cluster's format level, the version of the formats that nodes
    /// write. Or the broker lacks the bucket that a topic needs.
    #[error("{0}")]
    Release(String),
    /// The controller belongs to another cluster.
    #[error("the controller rejects this broker: {code}: {reason}", code = ErrorCode::InconsistentClusterId)]
    OtherCluster {
        /// The controller's error message.
        reason: String,
    },
    /// The controllers lack metadata that this broker has seen.
    #[error(
        "the controllers have lost metadata: {reason}. No log was changed. Start the controllers with their newest \
         disks. If these are lost for good, start this node once with klamm.accept.metadata.loss=true: it sets its \
         logs aside, and `klamm log rescue` takes them back. See 'Lost metadata' in docs/guide/lost-metadata.md"
    )]
    MetadataLost {
        /// The controller's evidence.
        reason: String,
    },
    /// Another process is registered with this node's id.
    #[error(
        "the controller rejects this broker: {code}: {reason}. Another process runs with node.id={node}. Give each \
         process its own node.id, or stop one of them"
    )]
    Rejected {
        /// The controller's error code.
        code: ErrorCode,
        /// The controller's error message.
        reason: String,
        /// This node's `node.id`.
        node: BrokerId,
    },
}
