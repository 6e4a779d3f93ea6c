//! The `Nodes` trait, through which the injector applies faults to a cluster's nodes.

use anyhow::Result;

use super::fault::{Action, FaultKind};

/// A way to control the nodes of a cluster, for example to kill, pause and start them.
pub(crate) trait Nodes: Send {
    /// The ids of the nodes.
    fn ids(&self) -> Vec<i32>;

    /// The nodes that keep the metadata log on a separate disk, which a `disk-full` fault can fill.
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
