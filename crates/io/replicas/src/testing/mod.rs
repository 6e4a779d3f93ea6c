//! What the tests of this crate and of `broker` share: a cluster's metadata, a network without nodes, and a partition's
//! locks.

mod cluster;
#[cfg(test)]
mod lone_replicas;
mod no_network;

pub use cluster::{image, lone_config, topic_id_of};
#[cfg(test)]
pub(crate) use lone_replicas::LoneReplicas;
pub use no_network::{FakeController, NoNetwork};

pub use crate::partition::hold_locks;
