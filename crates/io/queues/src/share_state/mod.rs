//! The calls to the share coordinator, which stores the states of share-partitions.

mod client;
mod inheritance;
pub(crate) mod messages;

pub use client::{ShareStateClient, state_topic};
