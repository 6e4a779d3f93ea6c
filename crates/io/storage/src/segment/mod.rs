//! One segment of a log: a `.log` file and the indexes derived from it.
//!
//! The last segment of a log is *active*: appends go there, and the newest entries of its indexes are in memory. The
//! other segments are *closed* and immutable. Each takes about 300 bytes of memory, and its files are opened on
//! demand.

pub(crate) mod aborted_transactions;
mod active;
pub(crate) mod batch_rules;
pub(crate) mod checked_scan;
pub(crate) mod checksums;
mod closed;
pub(crate) mod gap_check;
mod index_entry;
pub(crate) mod rebuild;
pub(crate) mod salvage;
pub(crate) mod scan;
mod segment_times;
pub(crate) mod sparse_index;
pub(crate) mod summary;

pub use aborted_transactions::AbortedTransaction;
pub(crate) use active::{ActiveSegment, RollLimits};
pub use checked_scan::Damage;
pub(crate) use closed::{ClosedSegment, MaxTimestamp};
pub(crate) use index_entry::{IndexEntry, OffsetEntry, TimeEntry};
