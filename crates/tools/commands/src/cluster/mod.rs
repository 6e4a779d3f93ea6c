//! The `klamm cluster` commands, which inspect and operate the whole cluster.

mod care;
mod cluster_command;
mod damaged_records;
mod describe;
mod description;
mod drain;
mod elect;
mod findings;
mod reassign;
mod safe_to_stop;
mod set_aside;
mod stuck_replicas;
mod upgrade;
mod versions;

pub use cluster_command::ClusterCommand;
pub use describe::{Problem, cluster_problems};
pub(crate) use description::is_leaderless;
pub(crate) use findings::findings_in;
