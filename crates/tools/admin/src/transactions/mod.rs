//! Transactions, as their coordinators and the replicas of their partitions know them (KIP-664).

mod coordinators;
mod hanging;
mod producers;

pub use coordinators::{describe_transaction, list_transactions, partitions_of, terminate_transaction};
pub use hanging::{coordinated, find_hanging};
pub use producers::{Selection, abort_in_partition, open_at, selected_producers};
