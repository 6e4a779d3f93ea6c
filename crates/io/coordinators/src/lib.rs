//! Runs a broker's coordinators of groups, transactions and share-partitions. Their rules are in `logic/coordinator`.
//!
//! `shards` keeps their state in the partitions that this broker leads. `transactions` connects the transaction
//! coordinator with the leaders of partitions, through `peer_calls`.

mod metrics;
mod own_topics;
mod peer_calls;
mod shards;
mod transactions;

pub use metrics::CoordinatorMetrics;
pub use own_topics::{create_topic, setting};
pub use peer_calls::{LeaderCalls, Leadership, PeerCall, retry};
pub use shards::{GroupCoordinator, ShardGate, ShareCoordinator, TransactionCoordinator, milliseconds};
pub use transactions::TransactionCalls;
