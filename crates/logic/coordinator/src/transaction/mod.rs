//! The transaction coordinator (KIP-98, KIP-890): the transactional ids of one partition of `__transaction_state`.
//!
//! Each row shows a state of a transactional id, and the states that can follow it, with the cause in parentheses. `*`
//! stands for Commit or Abort.
//!
//! ```text
//! Empty, Complete* → Empty (InitProducerId) | Ongoing (partitions added) | PrepareAbort (no partitions) | removed (expired)
//! Ongoing          → Ongoing (more partitions) | Prepare* (EndTxn) | PrepareAbort (timeout, InitProducerId)
//! Prepare*         → Complete* (every marker is written)
//! ```
//! - TXCO-1: every response and every marker waits until all earlier records of the coordinator's log are committed.
//!   This includes error responses.
//! - TXCO-2: a transaction is complete only when each of its partitions has a marker. A new coordinator sends all
//!   markers again.
//! - TXCO-3: an abort that the producer didn't request raises the producer epoch.
//! - TXCO-4: requests for a transactional id wait while its markers are written, and are then decided in order of
//!   arrival. Kafka makes clients retry instead.
//! - TXCO-5: no client gets the producer epoch 32767. That epoch is reserved for the markers of a producer id's last
//!   transaction.
//! - TXCO-6: a producer from before a restore can't continue, because the restore may have lost its records. Its
//!   transaction is completed if it is prepared, and aborted otherwise. Then its transactional id is removed.
//! - TXCO-7: a transaction knows the ids of its topics. If one is deleted or set aside, the outcome is stored in the
//!   metadata before any namesake gets the marker, and before the transaction is complete.

mod add_partitions;
mod describe;
mod end_transaction;
mod find_result;
mod init_producer_id;
mod late_end;
mod markers;
mod metadata;
mod operations;
mod record;
mod shard;
#[cfg(test)]
mod tests;
mod timers;

pub use add_partitions::AddPartitions;
pub use describe::{ListTransactions, TransactionListing};
pub use end_transaction::EndTransaction;
pub use find_result::{OpenInLog, TransactionResult};
pub use init_producer_id::InitProducerId;
pub use markers::MarkerJob;
pub use metadata::{TransactionMetadata, TransactionState};
pub use operations::{ProducerOperation, ProducerRequest, TransactionRequest, TransactionResponse};
pub use record::decode_key;
pub use shard::{TransactionCluster, TransactionConfig, TransactionShard};
