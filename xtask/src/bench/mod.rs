//! `cargo xtask bench`: runs `klamm bench` against nodes of Klamm and of Apache Kafka with the same properties.
//!
//! - `rows`: the list of reported metrics, with their goals.
//! - `results`: the measured values, their spread, and the ratio of Klamm to Kafka. Like `rows`, it does no I/O.
//! - `campaign`: repeats the measurements for both systems. `session`: all measurements of one system on new nodes.
//! - `loads`, `transactions`, `queues`, `secured`, `java_producer`: the measurements under load, of transactions, of
//!   share groups, with TLS and ACLs, and with Kafka's own benchmark.
//! - `nodes`: starts and stops the node processes. `probe`: checks whether a node is ready.
//! - `processes`: reads data from /proc. `meter`: measures CPU time and memory.
//! - `memory`: puts the machine's free memory into the same state before each measurement.
//! - `page`, `plot`: docs/performance.md and its charts. `machine`: the hardware and the versions.
//!
//! On a small machine, the load generator and the brokers share the cores, so throughput alone says little. The table
//! therefore also contains the brokers' CPU time, and the cores that other processes used.

mod campaign;
mod java_producer;
mod loads;
mod machine;
mod memory;
mod meter;
mod nodes;
mod page;
mod plot;
mod probe;
mod processes;
mod queues;
mod results;
mod rows;
mod secured;
mod session;
mod transactions;

pub(crate) use campaign::{Options, bench};
