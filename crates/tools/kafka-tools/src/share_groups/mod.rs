//! `kafka-share-groups` (`ShareGroupCommand`).
//!
//! Like Apache Kafka's tool, this tool prints most errors of the cluster to standard output.

mod checks;
mod command;
mod describe;
mod offsets;

pub(super) use command::{OPTIONS, run};
