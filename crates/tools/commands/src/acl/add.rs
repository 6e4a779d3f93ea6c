//! `klamm acl allow` and `klamm acl deny`.

use std::net::IpAddr;

use access::{Acl, Operation, Permission, WILDCARD};
use admin::acls::{check_operation, create_acls, parse_operation};
use admin::connection::Connection;
use admin::output::Output;
use anyhow::{Result, ensure};
use clap::Args;

use super::names::{OPTIONS, Resources, principal, user_name};
use super::rows::write_acls;

/// `klamm acl allow` and `klamm acl deny`.
#[derive(Debug, Args)]
pub struct AddArgs {
    /// The user, or '*' for every user
    user: String,
    /// Operations, such as read, write, create, delete, alter, describe, describe-configs, alter-configs or all
    #[arg(required = true, value_delimiter = ',', value_parser = parse_operation)]
    operations: Vec<Operation>,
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
        let mut acls = Vec::new();
        for (resource_type, name, pattern_type) in self.resources.patterns() {
            for &operation in &self.operations {
                check_operation(resource_type, operation)?;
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
}
