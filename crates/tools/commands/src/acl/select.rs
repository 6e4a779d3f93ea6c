//! `klamm acl list` and `klamm acl remove`. `remove` selects the same ACLs as `list --exact`.

use access::{AclFilter, Operation, PatternFilter, PatternType, Permission, WILDCARD};
use admin::acls::{delete_acls, describe_acls, parse_operation, principal};
use anyhow::{Result, ensure};
use clap::Args;
use terminal::connection_options::BrokerOrController;
use terminal::output::{Output, note};

use super::names::{OPTIONS, Resources};
use super::rows::write_acls;

/// `klamm acl list` and `klamm acl remove`.
#[derive(Debug, Args)]
pub struct Selection {
    /// Only ACLs of this user, or of Group:NAME. '*' selects the ACLs that apply to every user, not all ACLs
    user: Option<String>,
    /// Only ACLs with one of these operations
    #[arg(value_delimiter = ',', value_parser = parse_operation)]
    operations: Vec<Operation>,
    #[command(flatten)]
    resources: Resources,
    /// Only ACLs with this host
    #[arg(long)]
    host: Option<String>,
    /// Only ACLs with the permission ALLOW
    #[arg(long, conflicts_with = "deny")]
    allow: bool,
    /// Only ACLs with the permission DENY
    #[arg(long)]
    deny: bool,
    #[command(flatten)]
    connection: BrokerOrController,
    #[command(flatten)]
    output: Output,
}

/// `klamm acl list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// Only ACLs with exactly the resource's name, without those of its prefixes and of '*'
    #[arg(long)]
    exact: bool,
    #[command(flatten)]
    selection: Selection,
}

impl ListArgs {
    pub(super) async fn run(self) -> Result<()> {
        let mut filters = self.selection.filters();
        for filter in filters.iter_mut().filter(|_| !self.exact) {
            if filter.pattern == PatternFilter::Only(PatternType::Literal)
                && filter.resource_name.as_deref() != Some(WILDCARD)
            {
                filter.pattern = PatternFilter::Match;
            }
        }
        let acls = describe_acls(&mut self.selection.connection.connect().await?, &filters).await?;
        write_acls(&self.selection.output, &acls)
    }
}

impl Selection {
    pub(super) async fn remove(self) -> Result<()> {
        ensure!(
            self.user.is_some() || !self.resources.patterns().is_empty(),
            "no ACLs were selected for removal: name a user, or a resource with {OPTIONS}"
        );
        let acls = delete_acls(&mut self.connection.connect().await?, &self.filters()).await?;
        ensure!(
            !acls.is_empty(),
            "nothing was removed, because no ACL matches: see `klamm acl list`"
        );
        note(&format!("removed {} ACL(s)", acls.len()));
        write_acls(&self.output, &acls)
    }

    fn filters(&self) -> Vec<AclFilter> {
        let mut filter = AclFilter {
            principal: self.user.as_deref().map(principal),
            host: self.host.clone(),
            permission: self
                .allow
                .then_some(Permission::Allow)
                .or(self.deny.then_some(Permission::Deny)),
            ..AclFilter::default()
        };
        let mut filters = Vec::new();
        for resource in each_or_any(self.resources.patterns()) {
            if let Some((kind, name, pattern)) = resource {
                filter.resource_type = Some(kind);
                filter.resource_name = Some(name);
                filter.pattern = PatternFilter::Only(pattern);
            }
            filters.extend(each_or_any(self.operations.clone()).map(|operation| AclFilter {
                operation,
                ..filter.clone()
            }));
        }
        filters
    }
}

/// The values for one field of ACL filters. An empty list gives a single `None`, which matches any value.
fn each_or_any<T>(values: Vec<T>) -> impl Iterator<Item = Option<T>> {
    let any = values.is_empty().then_some(None);
    values.into_iter().map(Some).chain(any)
}
