//! The calls between brokers about share-partitions.
//!
//! `client` reaches the share coordinator, which stores their states. `leaders` reaches the leader of a partition, which
//! has the records in flight. `service` answers the calls of other brokers, also those that bring dead letters.
//! `waiting_letters` reminds the leaders of dead letters that are still to be written.

mod client;
mod leaders;
mod messages;
mod retries;
mod service;
mod waiting_letters;

pub(crate) use client::{ShareStateClient, state_topic};
pub(crate) use leaders::{ShareLeaders, lag_of};
pub(crate) use messages::call_about;
