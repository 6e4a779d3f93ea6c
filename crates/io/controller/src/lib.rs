//! The Raft metadata quorum and the active controller.
//!
//! `raft` replicates the metadata log. `writer` turns the brokers' requests into metadata records. `sessions` tracks
//! which brokers are alive, and `feed` streams the metadata to them. `service` handles network calls. Only the active
//! controller writes records, but every controller replays them.

mod active;
mod adoption;
mod balancer;
mod default_replicas;
mod expired_tokens;
mod expired_topics;
mod feed;
mod first_users;
mod heartbeat;
mod log_ends;
mod lost_metadata;
mod mutation_quotas;
mod paths;
mod policy_sizes;
mod preferred_leaders;
pub mod raft;
mod reachability;
mod releases;
mod restore;
mod service;
mod session;
mod sessions;
mod stalled_disks;
#[cfg(test)]
mod tests;
mod transport;
mod voters;
mod write_totals;
mod writer;

pub use active::ControllerConfig;
pub use balancer::BalancerTotals;
pub use first_users::FirstUsers;
pub use paths::report_message;
pub use restore::{RestorePoint, RestoreSource};
pub use service::Controller;
pub use transport::RpcRaftTransport;
pub use write_totals::WriteTotals;
