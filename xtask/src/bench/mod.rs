//! `cargo xtask bench`: runs `klamm bench` against nodes of Klamm and of Apache Kafka with the same properties.
//!
//! - `campaign`: the options, and the order of the measurements. `session`: repeats a measurement for one system.
//! - `loaded`: runs a load on warm nodes, and measures its cost.
//! - The measurements: `lifecycle` (starts, idle nodes, restarts, many partitions), `throughput`, `latency`,
//!   `transactions`, `queues`, `ordered_queues`, `secured` (TLS and ACLs), `java_producer` (Kafka's own benchmark),
//!   `fetch_session` (many idle partitions), and `limits` (the machine alone, and one core against two).
//! - `growth`: `--growth`, which starts the driver in `tests/scale` instead.
//! - `rows`: all figures. `results`: their values and spread. `results_file`: keeps them between calls.
//! - `nodes`: starts and stops the node processes. `probe`: checks whether a node is ready.
//! - `processes`: reads data from /proc. `meter`: measures CPU time and memory.
//! - `memory`: puts the machine's free memory into the same state before each measurement.
//! - `page`, `tables`, `plot`: docs/reference/figures.md and its charts. `machine`: the hardware and the versions.
//!
//! On a small machine, the load generator and the brokers share the cores, so throughput alone says little. The results
//! therefore also contain the brokers' CPU time, and the cores that other processes used.

mod campaign;
mod fetch_session;
mod growth;
mod java_producer;
mod latency;
mod lifecycle;
mod limits;
mod loaded;
mod machine;
mod memory;
mod meter;
mod nodes;
mod ordered_queues;
mod page;
mod plot;
mod probe;
mod processes;
mod queues;
mod results;
mod results_file;
mod rows;
mod secured;
mod session;
mod tables;
mod throughput;
mod transactions;

pub(crate) use campaign::{Options, bench};
