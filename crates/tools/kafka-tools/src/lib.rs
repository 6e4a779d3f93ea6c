//! Klamm's versions of Apache Kafka's command-line tools. They have the same names and options, so that existing
//! scripts work unchanged.
//!
//! A tool runs when the binary is called by the tool's name (a link `kafka-topics` or `kafka-topics.sh` to `klamm`), or
//! as `klamm kafka-topics …`. Options, exit codes and standard output, down to the columns, are those of Apache Kafka
//! 4.4 (`org.apache.kafka.tools`). The requests come from the crate `admin`, which Klamm's own commands use, too.
//!
//! `tool_table` lists the tools, and `tool` runs one. `toolkit` and `group_tools` have the code that they share. Every
//! other module is a tool or a family of tools.
//!
//! - TOOL-1: an unsupported option is refused with a message that names it. No option is ignored silently.
//! - TOOL-2: everything on standard output is part of the interface. Klamm's own notes go to standard error.
//! - TOOL-3: where Kafka's tools print in the order of a Java hash map, Klamm's versions print in sorted order.
//! - TOOL-4: a tool exits with 0 only if it has made every change that it was asked for, also where Kafka's tool doesn't.

mod acls;
mod broker_api_versions;
mod client_metrics;
mod cluster;
mod configs;
mod console;
mod consumer_groups;
mod delegation_tokens;
mod delete_records;
mod dump_log;
mod features;
mod get_offsets;
mod group_tools;
mod groups;
mod leader_election;
mod log_dirs;
mod metadata_quorum;
mod reassign_partitions;
mod share_groups;
mod streams_groups;
mod tool;
mod tool_table;
mod toolkit;
mod topics;
mod transactions;
mod workloads;

pub use tool::{HELP, called, names};
