//! `cargo xtask bench`: runs `klamm bench` against nodes of Klamm and of Apache Kafka with the same properties.
//!
//! * `rows`: the list of figures with their goals. `results`: the values, their spread and their ratio. Both are
//!   pure.
//! * `campaign`: the runs. `session`: all measurements of one system on new nodes. `loads`: those under load.
//!   `transactions`: those of transactions. `secured`: those with TLS and ACLs. `java_producer`: the one with
//!   Kafka's own benchmark.
//! * `nodes`: the processes. `probe`: whether they are ready. `processes`: data from /proc. `meter`: used resources.
//! * `memory`: gives all measurements the same state of the machine's memory.
//! * `page`, `plot`: docs/performance.md and its charts. `machine`: the hardware and the versions.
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
mod results;
mod rows;
mod secured;
mod session;
mod transactions;

pub(crate) use campaign::{Options, bench};
