//! The permission that a request needs on each resource that it refers to.

use crate::{Operation, ResourceType};

/// The permission that a request needs: `operation` must be allowed on each resource that the request refers to. For
/// some requests, a permission on the cluster is enough instead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rule {
    /// The operation that the client must be allowed to perform on each named resource.
    pub operation: Operation,
    /// The type of the named resources.
    pub resource_type: ResourceType,
    /// A client that may perform this operation on the cluster needs no permission for the named resources.
    pub or_on_cluster: Option<Operation>,
}
