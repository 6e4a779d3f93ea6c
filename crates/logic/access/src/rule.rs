//! What a request needs for each resource that it names.

use crate::{Operation, ResourceType};

/// An operation on each named resource of a type. For some requests an operation on the cluster replaces it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rule {
    /// The operation.
    pub operation: Operation,
    /// The type of the named resources.
    pub resource_type: ResourceType,
    /// A client that may perform this operation on the cluster needs no permission for the named resources.
    pub or_on_cluster: Option<Operation>,
}
