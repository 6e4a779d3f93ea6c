//! Tests with real processes: starts a cluster of `klamm` nodes, kills, freezes and restarts them under load, and
//! checks that no acknowledged record is lost.
//!
//! The tests use only the nodes' processes, ports and files. The client is librdkafka. The checks use none of the
//! product's code, because a bug that the product and the check share would stay hidden.
//!
//! * [`Cluster`]: nodes on free loopback ports with a temporary folder. Several tests run their clusters at a time.
//! * [`ConsoleProcess`], [`Visitor`]: the console, asked over plain HTTP.
//! * [`Disk`]: a small disk for a node, which a test can fill.
//! * [`Workload`]: idempotent producers with `acks=all` that keep sending during faults, and their [`History`].
//! * [`History::check`]: each acknowledged record is in the log once (ACK-1), at the acknowledged offset (ACK-2) and in
//!   order (ACK-3). The log has no record that was refused or never sent (ACK-4).
//! * [`replicas`]: replicas are identical below the high watermark, byte for byte (VIS-1).
//! * [`Group`]: consumers of a group, whose committed offsets never decrease (GRP-1).

mod admin;
mod binary;
mod broken_file;
mod builder;
mod console;
mod deadline;
mod disk;
mod group;
mod history;
mod members;
mod node;
mod reader;
pub mod replicas;
mod workload;

pub use admin::{PartitionState, TopicSpec};
pub use binary::klamm_binary;
pub use broken_file::{Breakage, BrokenFile};
pub use builder::ClusterBuilder;
pub use console::{ConsoleProcess, Reply, Visitor};
pub use deadline::{Deadline, wait_until};
pub use disk::{Disk, can_break_disks, can_cut_power};
pub use group::Group;
pub use history::{History, Outcome, Sent};
pub use members::Cluster;
pub use node::{Node, Ports};
pub use reader::{ReadRecord, read_all};
pub use workload::{Workload, WorkloadSpec};
