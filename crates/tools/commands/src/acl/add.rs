//! `klamm acl allow` and `klamm acl deny`.

use std::net::IpAddr;

use access::{Acl, Operation, Permission, ResourceType, WILDCARD};
use admin::acls::{check_operation, create_acls, parse_operation};
use admin::connection::Connection;
use admin::output::Output;
use anyhow::{Result, anyhow, ensure};
use clap::Args;

use super::names::{OPTIONS, Resources, principal, user_name};
use super::roles::Roles;
use super::rows::write_acls;

/// `klamm acl allow` and `klamm acl deny`.
#[derive(Debug, Args)]
pub struct AddArgs {
    /// The user, or '*' for every user
    user: String,
    /// Operations, such as read, write, create, delete, alter, describe, describe-configs, alter-configs or all
    #[arg(required_unless_present_any = ["producer", "consumer"], value_delimiter = ',', value_parser = parse_operation)]
    operations: Vec<Operation>,
    #[command(flatten)]
    roles: Roles,
    #[command(flatten)]
    resources: Resources,
    /// Apply the ACL only to clients with this IP address, or in this CIDR range
    #[arg(long, default_value = WILDCARD)]
    host: String,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

impl AddArgs {
    pub(super) async fn run(self, permission: Permission) -> Result<()> {
        // Reject malformed users and hosts here. Brokers would accept such an ACL, but it would never match a client.
        let user = user_name(&self.user);
        ensure!(
            user == WILDCARD || !(user.is_empty() || user.ends_with('*')),
            "give the whole name of a user, or '*' for every user"
        );
        ensure!(
            self.host == WILDCARD || self.host.contains('/') || self.host.parse::<IpAddr>().is_ok(),
            "--host {} isn't an IP address or a CIDR range: ACLs don't match host names",
            self.host
        );
        ensure!(
            permission == Permission::Allow || !self.roles.any(),
            "--producer and --consumer are for `klamm acl allow`: name the operations to deny"
        );
        let mut acls = Vec::new();
        for (resource_type, name, pattern_type) in self.resources.patterns() {
            for operation in self.operations_on(resource_type)? {
                acls.push(Acl {
                    resource_type,
                    resource_name: name.clone(),
                    pattern_type,
                    principal: principal(&self.user),
                    host: self.host.clone(),
                    operation,
                    permission,
                });
            }
        }
        ensure!(!acls.is_empty(), "no resource was given: name one with {OPTIONS}");
        acls.iter().try_for_each(Acl::validate)?;
        create_acls(&mut self.connection.connect().await?, &acls).await?;
        write_acls(&self.output, &acls)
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
        for operation in &self.operations {
            check_operation(resource_type, *operation).map_err(|error| {
                anyhow!(
                    "{error}\nno ACL was added: use one command for each type of resource, \
                     or `klamm acl allow` with --producer and --consumer in place of the operations"
                )
            })?;
        }
        Ok(self.operations.clone())
    }
}
