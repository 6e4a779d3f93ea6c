//! The ACLs that allow something to one user. They belong to its name, so a later user of that name would have them.
//!
//! A DENY stays when its user is deleted, because the name may still log in another way. For the same reason, the user
//! stays in each group that has a DENY.

use std::collections::BTreeSet;

use access::{Acl, AclFilter, Permission, WILDCARD};
use anyhow::{Result, bail, ensure};
use config::security::SaslLogin;
use types::{ErrorCode, shell};

use super::requests::{delete_acls, describe_acls};
use super::user_groups::{change_groups, membership};
use crate::brokers::Brokers;
use crate::configs::{ConfigResource, ResourceType, describe_each};
use crate::connection::{Cluster, Connection};
use crate::error_advice::is_refused_with;
use crate::printable::printable;

pub(super) const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";

/// What [`remove_grants`] has taken from a user.
#[derive(Debug, Default)]
pub struct Removed {
    /// Its ACLs with ALLOW.
    pub acls: Vec<Acl>,
    /// The groups that it has left.
    pub groups: Vec<String>,
}

/// Refuses a new user whose name already has an ALLOW or a group.
pub async fn check_unused_name(cluster: &mut Cluster, name: &str) -> Result<()> {
    let count = described(cluster, grants_of(name)).await?.map_or(0, |acls| acls.len());
    ensure!(
        count == 0 || name == WILDCARD,
        "the name {} already has {count} ACL(s), perhaps from a deleted user: see `klamm acl list {word}`\n\
         remove them with `klamm acl remove {word} --allow`, or add --keep-acls if they are for this user",
        printable(name),
        word = shell::name(name)
    );
    ensure!(
        membership(cluster, &format!("User:{name}")).await?.groups.is_empty(),
        "the name {} already has groups, perhaps from a deleted user: see `klamm user groups {}`\n\
         remove them, or add --keep-acls if they are for this user",
        printable(name),
        shell::name(name)
    );
    Ok(())
}

/// The number of ACLs that [`remove_grants`] would remove. Fails if their removal could do harm.
pub async fn removable_grants(connection: &Connection, name: &str) -> Result<usize> {
    let (mut brokers, filter) = (Brokers::reach(connection).await?, grants_of(name));
    let all = described(&mut brokers.take_any().await?, AclFilter::default()).await?;
    let (own, others): (Vec<_>, Vec<_>) = all.iter().flatten().partition(|acl| filter.matches(acl));
    if own.is_empty() || name == WILDCARD {
        return Ok(0);
    }
    check_other_user(connection, name)?;
    let pattern = |acl: &Acl| (acl.resource_type, acl.pattern_type, acl.resource_name.clone());
    let guarded = BTreeSet::from_iter(others.into_iter().map(pattern));
    if let Some(last) = own.iter().find(|acl| !guarded.contains(&pattern(acl)))
        && allows_without_acl(&mut brokers).await.unwrap_or(true)
    {
        bail!(
            "without this user's ACLs, {} {} would be open to everyone if the brokers have {ALLOW_EVERYONE}=true: \
             add --keep-acls, and remove them yourself with `klamm acl remove`",
            last.resource_type.name(),
            printable(&last.resource_name)
        );
    }
    Ok(own.len())
}

/// The groups that [`remove_grants`] would remove the user from.
pub async fn removable_groups(connection: &Connection, name: &str) -> Result<Vec<String>> {
    let mut cluster = connection.connect().await?;
    let mut groups = membership(&mut cluster, &format!("User:{name}")).await?.groups;
    if !groups.is_empty() {
        check_other_user(connection, name)?;
        let filter = AclFilter {
            permission: Some(Permission::Deny),
            ..AclFilter::default()
        };
        let denials = described(&mut cluster, filter).await?.unwrap_or_default();
        let denied = BTreeSet::from_iter(denials.iter().filter_map(Acl::group));
        groups.retain(|group| !denied.contains(group.as_str()));
    }
    Ok(groups)
}

/// Removes the ACLs that allow something to this user, and its groups.
pub async fn remove_grants(connection: &Connection, name: &str) -> Result<Removed> {
    let count = removable_grants(connection, name).await?;
    let mut removed = Removed {
        groups: removable_groups(connection, name).await?,
        acls: Vec::new(),
    };
    if !removed.groups.is_empty() {
        change_groups(&mut connection.connect().await?, name, &[], &removed.groups).await?;
    }
    if count > 0 {
        removed.acls = delete_acls(&mut connection.connect().await?, &[grants_of(name)]).await?;
    }
    Ok(removed)
}

fn check_other_user(connection: &Connection, name: &str) -> Result<()> {
    if let Some(SaslLogin::Plain { user, .. } | SaslLogin::Scram { user, .. }) = connection.security().sasl {
        ensure!(
            user != name,
            "a user can't remove both its own ACLs and its login: log in as another user, or add --keep-acls"
        );
    }
    Ok(())
}

/// Whether a broker may allow everyone to use a resource without ACLs. Brokers show only that the key is set.
pub(crate) async fn allows_without_acl(brokers: &mut Brokers) -> Result<bool> {
    let broker = ConfigResource::new(ResourceType::Broker, brokers.first_reachable().await?.to_string());
    let entries = describe_each(brokers, &[broker]).await?;
    Ok(entries.iter().flatten().any(|entry| entry.key == ALLOW_EVERYONE))
}

/// The matching ACLs, or `None` if the cluster has no authorizer.
pub(crate) async fn described(cluster: &mut Cluster, filter: AclFilter) -> Result<Option<Vec<Acl>>> {
    match describe_acls(cluster, &[filter]).await {
        Err(error) if is_refused_with(&error, ErrorCode::SecurityDisabled) => Ok(None),
        other => other.map(Some),
    }
}

fn grants_of(name: &str) -> AclFilter {
    AclFilter {
        principal: Some(format!("User:{name}")),
        permission: Some(Permission::Allow),
        ..AclFilter::default()
    }
}
