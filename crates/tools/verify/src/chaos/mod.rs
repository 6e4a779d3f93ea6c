//! Fault injection.
//!
//! * `fault`: kinds of faults and their actions. `schedule`: chooses faults from a seed. Both are pure.
//! * `power_overlap`: adds a power cut of all nodes to another fault.
//! * `injector`: the thread that runs the schedule.
//! * `damage`: flips bits and removes files. `repair`: checks that the cluster repairs this damage.
//! * `nodes`: the trait for nodes that faults can affect. It has three implementations: `own_nodes` (processes that
//!   this command has started), `compose` (services of Docker Compose) and `commands` (commands of the user).
//! * `network` and `broken_syncs`: network failures and failing syncs for `own_nodes`. `fault_support`: the faults
//!   that this machine supports.
//! * `host_faults`: faults during which writes must resume. `delay_line`: delays packets for one of them.

mod broken_syncs;
mod commands;
mod compose;
mod damage;
mod delay_line;
mod fault;
mod fault_support;
mod host_faults;
mod injector;
mod network;
mod nodes;
mod own_nodes;
mod power_overlap;
mod repair;
mod schedule;

pub(super) use commands::{CommandNodes, Commands};
pub(super) use compose::ComposeNodes;
pub(super) use fault::FaultKind;
pub(super) use fault_support::FaultSupport;
pub(super) use injector::{Injecting, Injector};
pub(super) use network::Network;
pub(super) use nodes::Nodes;
pub(super) use own_nodes::OwnNodes;
pub(super) use schedule::Schedule;
