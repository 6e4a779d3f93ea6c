//! Runs the nodes of a cluster as real processes on this machine. Each node is a `klamm server` with its own
//! directory.
//!
//! `klamm dev` and `klamm verify --chaos` use it. The cluster tests use [`ServerProcess`] and [`free_ports`]. The
//! ports are stored with the data, so that a restarted cluster has the same addresses. Nodes can have separate disks
//! and clocks, which some faults need.

mod clock;
mod cluster;
mod disks;
mod layout;
mod node_process;
mod ports;
mod server_process;
mod tool;
mod trail;

pub use clock::Clock;
pub use cluster::LocalCluster;
pub use disks::{Disk, DiskRole};
pub use layout::{Layout, NodePlace, PORTS_FILE, PortChoice};
pub use node_process::{NodeOptions, NodeProcess};
pub use ports::free_ports;
pub use server_process::ServerProcess;
pub use tool::run_command;
pub use trail::{Resource, Trail};
