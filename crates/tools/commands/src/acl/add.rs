//! `klamm acl allow` and `klamm acl deny`.

use access::{Operation, Permission, WILDCARD};
use admin::acls::{Grant, Roles, create_acls, parse_operation};
use anyhow::{Result, ensure};
use clap::Args;
use terminal::connection_options::BrokerOrController;
use terminal::output::Output;

use super::names::{OPTIONS, Resources};
use super::rows::write_acls;

/// `klamm acl allow` and `klamm acl deny`.
#[derive(Debug, Args)]
pub struct AddArgs {
    /// The user, Group:NAME for the members of a group, or '*' for every user
    user: String,
    /// Operations, such as read, write, create, delete, alter, describe, describe-configs, alter-configs or all
    #[arg(required_unless_present_any = ["producer", "consumer"], value_delimiter = ',', value_parser = parse_operation)]
    operations: Vec<Operation>,
    /// In place of operations: write, describe and create on topics, and write and describe on transactional ids
    #[arg(long, conflicts_with = "operations", requires = "topic")]
    producer: bool,
    /// In place of operations: read and describe on topics, and read on groups
    #[arg(long, conflicts_with = "operations", requires = "topic")]
    consumer: bool,
    #[command(flatten)]
    resources: Resources,
    /// Apply the ACL only to clients with this IP address, or in this CIDR range
    #[arg(long, default_value = WILDCARD)]
    host: String,
    #[command(flatten)]
    connection: BrokerOrController,
    #[command(flatten)]
    output: Output,
}

impl AddArgs {
    pub(super) async fn run(self, permission: Permission) -> Result<()> {
        let grant = Grant {
            user: &self.user,
            host: &self.host,
            permission,
            operations: &self.operations,
            roles: Roles {
                producer: self.producer,
                consumer: self.consumer,
            },
        };
        let acls = grant.acls(&self.resources.patterns())?;
        ensure!(!acls.is_empty(), "no resource was given: name one with {OPTIONS}");
        create_acls(&mut self.connection.connect().await?, &acls).await?;
        write_acls(&self.output, &acls)
    }
}
