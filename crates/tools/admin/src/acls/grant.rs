//! The ACLs that allow or deny operations to one user. The roles are those of `kafka-acls`.

use std::net::IpAddr;

use access::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};
use anyhow::{Result, anyhow, ensure};
use types::{TopicName, TopicNameError};

use super::requests::check_operation;
use super::text::{group_name, principal, user_name};

/// What one user may or may not do.
#[derive(Debug, Clone, Copy)]
pub struct Grant<'a> {
    /// The user, `Group:NAME`, or `*` for every user.
    pub user: &'a str,
    /// An IP address, a CIDR range or `*`.
    pub host: &'a str,
    /// Whether the operations are allowed or denied.
    pub permission: Permission,
    /// The operations, if no role is given.
    pub operations: &'a [Operation],
    /// The roles that stand for operations.
    pub roles: Roles,
}

/// The kinds of clients that stand for a list of operations.
#[derive(Debug, Clone, Copy, Default)]
pub struct Roles {
    /// Write, describe and create on topics, and write and describe on transactional ids.
    pub producer: bool,
    /// Read and describe on topics, and read on groups.
    pub consumer: bool,
}

impl Grant<'_> {
    /// The ACLs for these resources, each with its name or prefix. Fails if one of them could never apply.
    pub fn acls(&self, patterns: &[(ResourceType, String, PatternType)]) -> Result<Vec<Acl>> {
        // Reject malformed users and hosts here. Brokers would accept such an ACL, but it would never match a client.
        let user = user_name(self.user);
        ensure!(
            user == WILDCARD || !(user.is_empty() || user.ends_with('*') || group_name(self.user) == Some("")),
            "give the whole name of a user or a group, or '*' for every user"
        );
        ensure!(
            self.host == WILDCARD || self.host.contains('/') || self.host.parse::<IpAddr>().is_ok(),
            "--host {} isn't an IP address or a CIDR range: ACLs don't match host names",
            self.host
        );
        ensure!(
            self.permission == Permission::Allow || !self.roles.any(),
            "--producer and --consumer are for `klamm acl allow`: name the operations to deny"
        );
        let mut acls = Vec::new();
        for (resource_type, name, pattern_type) in patterns {
            if *resource_type == ResourceType::Topic && name != WILDCARD {
                ensure!(
                    !matches!(
                        TopicName::new(name).validate(),
                        Err(TopicNameError::IllegalCharacter(_))
                    ),
                    "no topic can have the name {name:?}: give one name of letters, digits, dots, underscores and dashes"
                );
            }
            for operation in self.operations_on(*resource_type)? {
                acls.push(Acl {
                    resource_type: *resource_type,
                    resource_name: name.clone(),
                    pattern_type: *pattern_type,
                    principal: principal(self.user),
                    host: self.host.to_owned(),
                    operation,
                    permission: self.permission,
                });
            }
        }
        acls.iter().try_for_each(Acl::validate)?;
        Ok(acls)
    }

    fn operations_on(&self, resource_type: ResourceType) -> Result<Vec<Operation>> {
        if self.roles.any() {
            let operations = self.roles.operations(resource_type);
            ensure!(
                !operations.is_empty(),
                "this role needs no ACL on a {}: --producer takes --topic and --transactional-id, \
                 and --consumer takes --topic and --group",
                resource_type.name()
            );
            return Ok(operations);
        }
        for operation in self.operations {
            check_operation(resource_type, *operation).map_err(|error| {
                anyhow!(
                    "{error}\nno ACL was added: use one command for each type of resource, \
                     or `klamm acl allow` with --producer and --consumer in place of the operations"
                )
            })?;
        }
        Ok(self.operations.to_vec())
    }
}

impl Roles {
    /// Whether a role is given.
    pub fn any(self) -> bool {
        self.producer || self.consumer
    }

    /// The operations that the roles need on resources of this type.
    fn operations(self, resource_type: ResourceType) -> Vec<Operation> {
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
