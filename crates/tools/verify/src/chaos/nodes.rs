//! The trait for nodes that faults can affect.

use anyhow::Result;

use super::fault::{Action, FaultKind};

/// Nodes that faults can affect.
pub(crate) trait Nodes: Send {
    /// The ids of the nodes.
    fn ids(&self) -> Vec<i32>;

    /// Nodes with a separate disk for the metadata log, which can be filled.
    fn metadata_disks(&self) -> Vec<i32> {
        Vec::new()
    }

    /// Checks whether this implementation supports a kind of fault.
    ///
    /// # Errors
    /// Fails with the reason if this kind of fault isn't supported.
    fn check(&self, kind: FaultKind) -> Result<()>;

    /// Runs an action on a node.
    ///
    /// # Errors
    /// The action failed.
    fn act(&mut self, action: Action, node: i32) -> Result<()>;

    /// Describes a node that has exited although no fault stopped it, if there is one.
    fn ended_by_itself(&mut self) -> Option<String> {
        None
    }
}
