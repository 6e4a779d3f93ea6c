//! The calls between transaction coordinators and the leaders of partitions.
//!
//! A leader enlists its partition before a transaction's first batch (`calls`). A coordinator sends markers (`marker_sender`).
//! After an unclean election, a leader asks about its open transactions (`lost_markers`).
//! `service` answers all calls. A call to another broker takes the one stream to it (`peer_stream`).

mod calls;
mod lost_markers;
mod marker_sender;
mod peer_stream;
mod service;
#[cfg(test)]
mod tests;

pub(crate) use calls::TransactionCalls;
