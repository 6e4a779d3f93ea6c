//! The calls between transaction coordinators and the leaders of partitions.
//!
//! Before a transaction's first batch, the leader asks the coordinator to add or verify the partition (`calls`). A
//! coordinator sends markers (`marker_sender`). A new leader asks about the open transactions that it inherits
//! (`lost_markers`). `outcomes` finds out how they have ended. `service` answers all calls.
//! All calls to another broker share one stream (`peer_calls`).

mod calls;
mod lost_markers;
mod marker_sender;
mod outcomes;
mod service;

pub use calls::TransactionCalls;
