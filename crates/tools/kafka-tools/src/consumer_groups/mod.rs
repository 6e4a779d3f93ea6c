//! `kafka-consumer-groups` (`ConsumerGroupCommand`).
//!
//! Like Apache Kafka's tool, this tool prints errors that the cluster returns to standard output, and still exits
//! with 0.

mod checks;
mod command;
mod delete;
mod described;
mod listing;
mod offsets_table;
mod reset;
mod reset_plan;
mod state_tables;
mod time_text;

pub(super) use command::{OPTIONS, run};
use command::{Wrapped, print_error};
