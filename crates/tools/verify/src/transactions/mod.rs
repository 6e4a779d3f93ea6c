//! A light load of transactions, on a topic of its own.
//!
//! * `setup`: the topic, the clients' names and properties, and whether the cluster serves transactions.
//! * `workload`: starts the clients, stops them, and reads the topic back.
//! * `client`: the loop of a writer or a copy job. It uses one `instance` of its producer after the other, and a
//!   `reader`. `value` is the format of their records.
//! * `placement`: the transaction coordinators and partition leaders, used to choose and count node kills.

mod client;
mod instance;
mod placement;
mod reader;
mod setup;
mod value;
mod workload;

pub(super) use placement::Placement;
pub(super) use setup::{PARTITIONS, check_support};
pub(super) use workload::Workload;
