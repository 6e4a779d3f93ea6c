//! Kafka's tools that work on a node's files or process, and the links that give the binary the names of all tools.
//!
//! The crate `kafka_tools` has the tools that are clients of a cluster.

mod links;
mod server_start;
mod server_stop;
mod storage;
mod tool;

pub(crate) use links::LinksArgs;
pub(crate) use server_start::server_command;
pub(crate) use tool::{called, help};
