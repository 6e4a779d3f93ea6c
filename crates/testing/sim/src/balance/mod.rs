//! The workload of the balancer. It checks BAL-1 to BAL-5 of docs/reference/promises.md, and that moves lose no record.
//!
//! - `shape`: the random cluster, with its racks, its policy and a skewed placement. `ballast`: large replicas.
//! - `course`: the phases of a run, and its kills.
//! - `operator`: new brokers, drains, replacements and the other jobs.
//! - `watch`: the checks of each change of metadata. `rest`: the checks of a cluster at rest.
//!
//! The checks read only assignments and configs. They use neither the planner nor the controller's notes about its moves.

mod ballast;
mod course;
mod operator;
mod rest;
mod shape;
#[cfg(test)]
mod tests;
mod watch;

pub(crate) use course::{Balancing, chaos, live};
pub(crate) use operator::drain;
pub(crate) use shape::VOTERS;
