//! The clock of a node's roles. Every node exchanges readings with every controller, in the call QuorumStatus.
//! `metadata::cluster_time` has the rules.

mod cluster_clock;
mod comparison;
mod service;

pub(crate) use cluster_clock::ClusterClock;
pub(crate) use comparison::Comparison;
pub(crate) use service::WithClocks;
