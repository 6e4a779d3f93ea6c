//! The workload in which one node's wall clock is wrong. It checks the promise TIME of docs/reference/clocks.md.
//!
//! - `course`: the phases of a run, and its faults.
//! - `deposit`: what a client leaves in the cluster, and the check that it is still there.

mod course;
mod deposit;
#[cfg(test)]
mod tests;

pub(crate) use course::{SETTINGS, chaos, live};
