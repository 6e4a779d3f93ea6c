//! The `klamm cluster` commands, which inspect and operate the whole cluster.

mod cluster_command;
mod describe;
mod drain;
mod elect;
mod events;
mod jobs;
mod reassign;
mod safe_to_remove;
mod safe_to_stop;
mod upgrade;
mod versions;

pub use cluster_command::ClusterCommand;
pub use describe::{Problem, cluster_problems};
