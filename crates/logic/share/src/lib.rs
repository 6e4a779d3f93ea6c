//! The rules of one share-partition: a partition as one share group sees it (KIP-932). There is no I/O here. The
//! partition's leader calls [`SharePartition`] under a lock, and then does what it asks for: a write of the state,
//! dead letters, a timer.
//!
//! ```text
//!   start offset                                        end offset
//!        |- acquired -|- finished -|- available -|- acquired -|      new records ...
//!        '--------------------- the window -------------------'
//!
//!   AVAILABLE -- acquire, count + 1 --> ACQUIRED -- accept --> ACKNOWLEDGED
//!       ^                                 | |
//!       '-- release, lock or session over ' '-- reject, gap, or returned at the limit --> (ARCHIVING -->) ARCHIVED
//! ```
//!
//! - SHR-1: no record is lost. The start offset passes only records that were accepted or rejected, that reached the
//!   delivery limit, that belong to an aborted transaction, or that the log no longer has.
//! - SHR-2: one member at a time holds a record, and only its acknowledgement counts.
//! - SHR-3: a record is delivered at most as often as the limit allows, plus once for each change of the leader that
//!   struck while it was acquired. A returned record is acquired again only when its delivery count is stored.
//! - SHR-4: the start offset never goes back.
//! - SHR-5: a record's dead letter is committed before the start offset passes the record.
//! - SHR-6: a new record is acquired only if its batch starts inside the window's bound.
//!
//! Without a dead-letter topic, the delivery limit applies only if the operator has set it.
//!
//! A group may keep the order of each key. `heads` and `handover` have the rules for that. Without a dead-letter topic,
//! such a group never has a delivery limit.
//!
//! A change is never taken back. If its write fails, it may have been stored all the same, so it is written again.
//! [`SharePartition::violated_invariant`] checks what one state can show. The simulation checks the rest.

mod acknowledge;
mod acquire;
mod description;
mod handover;
mod heads;
mod key_order;
mod range;
mod rules;
mod share_partition;
mod stored;
#[cfg(test)]
mod tests;
mod totals;
mod window;

pub use acknowledge::{AckBatch, AckRefusal, AckType, check_batches};
pub use acquire::{AcquireMode, AcquireRequest, AcquiredRange, LogBatch};
pub use description::{BlockerDescription, OrderDescription, RangeDescription, WindowDescription};
pub use key_order::key_hash;
pub use range::{DeadLetterCause, RecordState};
pub use rules::ShareRules;
pub use share_partition::{DeadLetter, SharePartition};
pub use stored::{StateBatch, StoredState, WriteProgress};
pub use totals::Totals;
