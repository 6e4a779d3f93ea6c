//! Klamm's versions of the Kafka tools that work on a node's files or process, such as `kafka-storage`. The command
//! `klamm links` creates a symbolic link to the binary under each tool's name.
//!
//! The crate `kafka_tools` has the tools that are clients of a cluster.

mod links;
mod server_start;
mod server_stop;
mod storage;
mod tool;

pub(crate) use links::LinksArgs;
pub(crate) use server_start::server_command;
pub(crate) use server_stop::running_nodes;
pub(crate) use tool::{called, help};
