//! The nodes of a cluster: their roles, the quorum, and which nodes may join.

mod cut_off;
mod default_replicas;
mod lost_metadata;
mod quorum;
mod reachability;
mod restored;
mod roles;
mod wiped;
