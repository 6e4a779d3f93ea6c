//! `cargo xtask chaos`: runs `klamm verify` with every kind of fault that this machine supports.
//!
//! - `plan`: computes the list of runs with their seeds, without any I/O.
//! - `campaign`: executes the planned runs. `verify_run`: executes a single run.
//! - `against`: applies the same load and faults to Apache Kafka and to Klamm.
//! - `times`: the tables for `docs/reference/figures.md`.

mod against;
mod campaign;
mod plan;
mod times;
mod verify_run;

pub(crate) use against::against_kafka;
pub(crate) use campaign::{Campaign, campaign};
