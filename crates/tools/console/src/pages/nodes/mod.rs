//! The list of nodes, and the page of one node.
//!
//! * `list`: all nodes, with the quorum. `moves`: the running reassignments.
//! * `node`: one node, with its disks and replicas. `configs`: its configuration.
//! * `balancer`, `cells`, `stopping`: the parts that both pages show.

mod balancer;
mod cells;
mod configs;
mod list;
mod moves;
mod node;
mod stopping;

pub(crate) use balancer::{causes, work};
pub(super) use cells::{Volume, brokers_figure, fault, quorum_role, title, unknown_figure};
pub(crate) use list::page;
pub(crate) use node::page as node_page;
