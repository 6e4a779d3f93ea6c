//! Assembles a node from its roles: the metadata quorum with the controller, and the broker.
//!
//! `klamm server` and the simulation both start their nodes with [`Node::start`], so the simulation tests the
//! production startup code. [`NodeEnvironment`] holds what differs between them: network, disk, clock, randomness and
//! threads. [`Ports`] accepts a node's connections: real sockets in the server, simulated ones in the simulation.
//!
//! The binary handles signals, the command line, HTTP and the process exit. The simulation injects the faults.

mod addresses;
mod broker_role;
mod clock;
mod cluster_mark;
mod controller_role;
mod directories;
mod directory_refusal;
mod environment;
mod error;
mod link_meter;
mod node;
mod ports;
mod prober;
mod restore_source;

pub use directories::{METADATA_LOG, check_directories};
pub use directory_refusal::DirectoryRefusal;
pub use environment::{Entropy, NodeEnvironment, NodeThreads};
pub use error::{NodeError, NodeFault};
pub use node::Node;
pub use ports::{PortError, Ports};
