//! The history of a run in which all disks are lost, and the check of each restore.
//!
//! A restore may lose what came after its point, so the promises are narrower than those of [`crate::Ledger`]:
//!
//! * ACK-1 holds for the records that were acknowledged before the point. Later ones are missing only at a log's end.
//! * ACK-2, ACK-3 and ACK-4 hold for all records. A record that one restore has lost doesn't return with another.
//! * By VIS-2, a record that one restore has brought back survives all later ones.
//! * GRP-1 holds for the commits before the point. By GRP-2, no offset is ahead of the restored records (POINT-1).
//! * TXN-1 and TXN-2 hold for all transactions. Only those that were committed before the point must be there.

mod event;
mod ledger;
#[cfg(test)]
mod tests;

pub use event::{GroupOffsets, RestoreEntry, RestoreEvent, RestoredLog};
pub use ledger::{Restore, RestoreLedger};
