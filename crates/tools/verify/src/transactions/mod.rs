//! A light load of transactions, on a topic of its own.
//!
//! * `setup`: the topic, the clients' names and properties, and whether the cluster serves transactions.
//! * `workload`: starts the clients, stops them, and reads the topic back.
//! * `client`: the loop of a writer, which produces records, or of a copy job, which consumes them and produces copies.
//!   `instance` is a client's current producer, and `reader` is its consumer. `value` is the format of the records.
//! * `placement`: the transaction coordinators and partition leaders, used to choose the node to kill and to record
//!   which roles a killed node had.

mod client;
mod instance;
mod placement;
mod reader;
mod setup;
mod value;
mod workload;

pub(super) use placement::Placement;
pub(super) use setup::{CLIENTS, PARTITIONS, check_support};
pub(super) use workload::Workload;
