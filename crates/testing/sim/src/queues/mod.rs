//! The workload of a share group. It runs instead of the ordinary clients, and checks SHR-1 to SHR-6 of
//! docs/reference/promises.md.
//!
//! - `course`: the phases of a run, and its faults.
//! - `member`: members that accept, release, reject, renew, crash and vanish. `session`: their requests to a leader.
//! - `administrator`: deletes records, moves leaders, alters the group's offsets, and describes them.
//! - `ledger`: what the clients have sent and got. `watch`: adds what the cluster has committed.
//! - `story`: the history of one partition, record by record. The checks read it at the end of a run:
//!   `holders` (SHR-2), `counts` (SHR-3), `start_offset` (SHR-4), `finished` (SHR-1, SHR-5, SHR-6), `contents` (VIS),
//!   and for an ordered queue `order` (ORD-1, ORD-2, ORD-4).
//!
//! A lost response leaves an outcome unknown. So each check reports only what no order of events can explain.

mod administrator;
mod contents;
mod counts;
mod course;
mod finished;
mod holders;
mod ledger;
mod member;
mod order;
mod session;
mod start_offset;
mod story;
#[cfg(test)]
mod tests;
mod watch;

pub(crate) use course::{LETTERS, chaos, judge, live, settings};
pub(crate) use ledger::{Conduct, SharedQueue};
