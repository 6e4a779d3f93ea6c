//! The workload that judges the checks (TRUE). If a point is called complete, or a stop or a group is called safe, that
//! must agree with the clients' history. A healthy cluster must get its yes in the end.
//!
//! - `course`: the plan of a run. `cluster`: its small clusters, and their ordinary faults.
//! - `restores`, `moves`: the operator's work with the bucket and the mirror, each beside a second mishap.
//! - `traffic`, `queue`: the clients. They take turns, so the outcome of each request is known.
//! - `ledger`: their history, and its comparison with a cluster. `points`: its comparison with each complete point.

mod cluster;
mod course;
mod ledger;
mod moves;
mod points;
mod queue;
mod restores;
#[cfg(test)]
mod tests;
mod traffic;

pub(crate) use cluster::Trusting;
pub(crate) use course::chaos;
pub(crate) use restores::make_point;
