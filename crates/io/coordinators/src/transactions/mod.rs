//! The calls between transaction coordinators and the leaders of partitions.
//!
//! Before a transaction's first batch, the leader asks the coordinator to add or verify the partition (`calls`). A
//! coordinator sends markers (`marker_sender`). After an unclean election, a leader asks about its open transactions
//! (`lost_markers`). `service` answers all calls. All calls to another broker share one stream (`peer_calls`).

mod calls;
mod lost_markers;
mod marker_sender;
mod service;

pub use calls::TransactionCalls;
