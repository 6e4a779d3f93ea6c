//! APIs of a node or the whole cluster: versions, features, voters, log directories, telemetry.

pub(super) mod add_raft_voter;
pub(super) mod alter_replica_log_dirs;
pub(super) mod api_versions;
mod change_voters;
pub(super) mod describe_cluster;
pub(super) mod describe_controllers;
pub(super) mod describe_log_dirs;
pub(super) mod describe_quorum;
pub(super) mod get_telemetry_subscriptions;
#[cfg(test)]
mod log_directory_tests;
pub(super) mod push_telemetry;
pub(super) mod remove_raft_voter;
pub(super) mod unregister_broker;
pub(super) mod unregister_controller;
pub(super) mod update_features;
