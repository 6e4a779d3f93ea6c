//! The jobs that the controller does for an operator: cordon, maintenance, drain, balance and resume.
//!
//! * `job`: the jobs, and their effects in words. `status`: the modes of the brokers, and the moves.
//! * `client`: the call of `proto/balance.proto`.

mod client;
mod job;
mod status;

pub use client::{BalanceClient, NoBalancer, describe_request, is_passing, status_in};
pub use job::Job;
pub use status::{BalanceStatus, BrokerBalance, PartitionMove, StuckReplica};
