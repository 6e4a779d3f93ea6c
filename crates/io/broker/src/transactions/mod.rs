//! The calls between transaction coordinators and the leaders of partitions.
//!
//! A leader enlists its partition before a transaction's first batch (`calls`). A coordinator sends markers (`marker_sender`).
//! `service` answers both. A call to another broker takes the one stream to it (`peer_stream`).

mod calls;
mod marker_sender;
mod peer_stream;
mod service;

pub(crate) use calls::TransactionCalls;
