//! The history of a test run, and the checks that the cluster kept its guarantees.
//!
//! A run of `klamm verify`, or of a cluster test, is recorded as a sequence of [`Entry`]s: operations of clients with
//! their times and outcomes. A [`Ledger`] stores a few bytes for each record. A [`Timeline`] computes throughput and
//! latency over time. At the end, [`Ledger::check`] returns all violations. The module `checks` verifies these
//! guarantees:
//!
//! * ACK-1: an acknowledged record is in the log, and no record is there twice.
//! * ACK-2: each record is at the offset of its acknowledgement.
//! * ACK-3: within a partition, the records of one producer are in the order in which it sent them.
//! * ACK-4: no reader receives a record that was refused, damaged, or not yet sent. If the outcome of a record is
//!   unknown, it may be in the log or not.
//! * VIS-2: once a record has been read, it stays in the log. Every later reader finds the same record at its offset.
//!   (VIS-1, that replicas are identical, needs the replicas' files; `crates/testing/cluster` checks it.)
//! * VIS-3: no reader receives a record at or above the offset where the log ends after the run.
//! * VIS-4: a reader's offsets are consecutive. None is skipped, repeated, or refused as out of range.
//! * GRP-1: a group's committed offset never falls below a commit that was acknowledged earlier.
//! * GRP-2: the members of a group have read every record below its last commit.
//! * LIVE-1: after a fault all replicas get in sync again, every record gets a response, and readers reach the end,
//!   each within a time limit.
//! * TXN-1: read_committed gets all records of a committed transaction, and none of an aborted one. If the outcome is
//!   unknown, it gets all or none. The same holds for the transaction's consumer offsets.
//! * TXN-2: read_committed gets no record of an open or aborted transaction. read_uncommitted gets all records.
//! * TXN-3: after InitProducerId is answered, older instances of the transactional id commit nothing.
//! * TXN-4: a copy job (consume, transform, produce) writes each input record to its output exactly once. It commits
//!   its offsets in the same transaction.
//! * TXN-5: the last stable offset never advances past an open transaction, and reaches the log end after the
//!   transaction timeout. The last stable offset also never decreases under one leader, but the test's clients can't
//!   check that.
//! * TXN-6: all replicas give read_committed the same records. A coordinator that replays its log reaches the same
//!   state as the live coordinator. Clients can check this second part only through the other properties.
//! * TXN-7: transactions never read each other's records in a cycle.
//! * (SHR-1) A share group loses no record. Each one below its start offset was accepted, or has a dead letter.
//! * (SHR-2) One member of a share group at a time holds a record, and a finished record isn't delivered again.
//! * (SHR-3) A record's delivery count stays within the limit, and rises after each confirmed release.
//! * (ORD-1) An ordered queue delivers a record only after the earlier records of its key are finished.
//! * (ORD-2) No second member of an ordered queue gets a key while a lock on it runs.
//!
//! Offsets start at 0 and have no gaps, because each run has its own topic, without compaction. Transactions have a
//! second topic and their own events ([`TransactionEvent`]).

mod answer;
mod bits;
mod checks;
mod commit_waits;
mod event;
mod latency;
mod ledger;
mod payload;
mod queue;
pub mod restore;
mod state;
mod timeline;
mod totals;
mod transactions;
mod violations;

pub use event::{CommitOutcome, Entry, Event, ReaderKind, Records};
pub use latency::Latencies;
pub use ledger::{Ledger, MalformedHistory};
pub use payload::{Damage, Identity};
pub use queue::{AckOutcome, AckType, Delivery, QueueEvent, Receipt};
pub use timeline::{Bucket, Gap, Move, Phase, Timeline};
pub use totals::{OrderTotals, QueueTotals, Totals, TransactionTotals};
pub use transactions::{Decision, Isolation, RecordId, TransactionEvent, TransactionId};
pub use violations::{Property, Violations};
