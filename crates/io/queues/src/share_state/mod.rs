//! The calls to the share coordinator, which stores the states of share-partitions.

mod client;
pub(crate) mod messages;
mod retries;

pub use client::{ShareStateClient, state_topic};
pub(crate) use retries::retry;
