//! Transactions, as their coordinators and the replicas of their partitions know them (KIP-664).

mod coordinators;
mod description;
mod hanging;
mod open;
mod producers;

pub use coordinators::{describe_transaction, list_transactions, partitions_of, terminate_transaction};
pub use description::{
    DescribedTransaction, ListedTransaction, TransactionPartition, described_transaction, listed_transactions, now_ms,
};
pub use hanging::{coordinated, find_hanging};
pub use open::{BlockedPartition, OpenTransactions, open_transactions};
pub use producers::{Selection, abort_in_partition, open_at, selected_producers};
