//! Proves that a gap in the source's log hides no tombstone and no marker that this log needs (MIR-3, MIR-9).
//!
//! Neither a clock nor `delete.retention.ms` can prove that, because the setting may have had any value meanwhile. So the
//! proof rests on the order of compaction: a tombstone or a marker goes only after the records that it ends.
//!
//! `reading` compares both logs, `orphans` has the values that only this log has, and `proof` admits the batches.

mod orphans;
mod proof;
mod reading;
#[cfg(test)]
mod tests;

pub use proof::{BareEnd, OpenTransaction, Proof};
pub use reading::{Audit, AuditStep};
