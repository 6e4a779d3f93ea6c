//! What the tests of this crate and of those above share: a cluster's metadata, a network without nodes, and a partition's
//! locks.

mod cluster;
mod lone_replicas;
mod no_network;

pub use cluster::{decide, image, lone_config, topic_id_of};
pub use lone_replicas::LoneReplicas;
pub use no_network::{FakeController, NoNetwork};

pub use crate::partition::hold_locks;
