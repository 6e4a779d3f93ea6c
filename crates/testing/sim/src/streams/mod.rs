//! The workload of a streams group. It runs instead of the ordinary clients, and checks STR-1 to STR-3 of
//! docs/reference/promises.md.
//!
//! - `course`: the phases of a run, and its faults.
//! - `member`: the stream threads of several processes. They are slow to give up tasks, leave, crash and pause.
//! - `topology`: the application, and its tasks in requests and responses.
//! - `ledger`: when each member has held which task. `verdict`: the checks.

mod course;
mod ledger;
mod member;
#[cfg(test)]
mod tests;
mod topology;
mod verdict;

pub(crate) use course::{SETTINGS, chaos, live};
#[cfg(test)]
pub(crate) use topology::topology;
