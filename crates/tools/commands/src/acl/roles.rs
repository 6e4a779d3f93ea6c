//! The operations that producers and consumers need, as with the same options of `kafka-acls`.

use access::{Operation, ResourceType};
use clap::Args;

/// The options that stand for a list of operations.
#[derive(Debug, Args)]
pub(super) struct Roles {
    /// In place of operations: write, describe and create on topics, and write and describe on transactional ids
    #[arg(long, conflicts_with = "operations", requires = "topic")]
    pub(super) producer: bool,
    /// In place of operations: read and describe on topics, and read on groups
    #[arg(long, conflicts_with = "operations", requires = "topic")]
    pub(super) consumer: bool,
}

impl Roles {
    /// Whether a role is given.
    pub(super) fn any(&self) -> bool {
        self.producer || self.consumer
    }

    /// The operations that the roles need on resources of this type.
    pub(super) fn operations(&self, resource_type: ResourceType) -> Vec<Operation> {
        let table = [
            (ResourceType::Topic, Operation::Read, self.consumer),
            (ResourceType::Topic, Operation::Write, self.producer),
            (ResourceType::Topic, Operation::Create, self.producer),
            (ResourceType::Topic, Operation::Describe, self.any()),
            (ResourceType::Group, Operation::Read, self.consumer),
            (ResourceType::TransactionalId, Operation::Write, self.producer),
            (ResourceType::TransactionalId, Operation::Describe, self.producer),
        ];
        let needed = table
            .into_iter()
            .filter(|(kind, _, is_needed)| *kind == resource_type && *is_needed);
        needed.map(|(_, operation, _)| operation).collect()
    }
}
