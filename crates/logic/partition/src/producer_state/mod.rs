//! The state of a partition's idempotent and transactional producers (KIP-98), like Kafka's `ProducerStateManager`.
//!
//! - PID-1: a batch is never appended twice, as long as the partition has its producer's state and the batch is among
//!   the producer's last five, or was among them at a recent change of leaders (`overtaken`).
//! - PID-2: a producer's batches are appended in the order of their sequences.
//! - PID-3: once a producer id has written with a newer epoch, its older epochs can't write.
//! - PID-4: a lack of memory never lets a retry be appended twice before its producer expires. A replica moves idle
//!   producers to disk (`stored`), and a leader makes new ones wait until there is room (`newcomers`). A follower or a
//!   replay that may not use the disk sheds states instead, and the replica refuses these producers until they expire.
//!   A producer with an open transaction stays in memory, because the last stable offset depends on that transaction.
//! - PID-5: an unknown producer must start at sequence 0, unless its state may have been removed. Removal is ruled out
//!   if two conditions hold. The producer id was allocated after this replica opened its log, and it is higher than
//!   every id that the replica has removed. A marker alone doesn't make a producer's sequence known.
//! - PID-9: a state outlasts the deletion of its batches, on every replica. A follower that lacks such states gets them
//!   from the leader, before it gets records. So it has them before it joins the ISR.
//!
//! PID-5 is stricter than Kafka, which accepts any sequence from an unknown producer. In Kafka, a new leader may accept
//! a producer's second batch while the first is still in flight to the unresponsive old leader. librdkafka then treats
//! both batches as acknowledged.
//!
//! The leader calls [`ProducerStates::check`] before it appends a client's batch. Leader, followers and recovery call
//! [`ProducerStates::on_append`] or [`ProducerStates::on_marker`] for every batch in the log. These two methods can't
//! fail, because the leader has checked the batch. After a truncation, `storage` loads the last snapshot and replays
//! the batches after it.

mod check;
mod entry;
mod newcomers;
mod overtaken;
mod snapshot;
mod states;
mod stored;
#[cfg(test)]
mod tests;

pub(crate) use check::check_producer_epoch;
pub use check::{Admission, SequenceError};
pub use entry::{BATCHES_RETAINED, BatchMetadata, ProducerEntry};
pub use newcomers::{Arrival, Newcomers};
pub use snapshot::{SnapshotError, decode_snapshot, encode_snapshot};
pub use states::{CompletedTransaction, ProducerStates};
pub use stored::{StoredHeader, StoredProducer};
