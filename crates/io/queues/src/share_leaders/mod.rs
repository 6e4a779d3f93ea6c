//! The calls between brokers about share-partitions.
//!
//! `leaders` reaches the leader of a partition, which has the records in flight. `service` answers the calls of other
//! brokers, also those that bring dead letters. `waiting_letters` reminds the leaders of dead letters that are still to
//! be written.

mod leaders;
mod service;
mod waiting_letters;

pub use leaders::{ShareLeaders, ShareProgress, lag_of};
