//! `kafka-consumer-groups` (`ConsumerGroupCommand`).
//!
//! Like Apache Kafka's tool, this tool prints errors that the cluster returns to standard output.

mod checks;
mod command;
mod described;
mod listing;
mod offsets_table;
mod reset;
mod state_tables;

pub(super) use command::{OPTIONS, run};
