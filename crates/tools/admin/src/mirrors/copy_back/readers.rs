//! Finds the users that could read the copied records on the source, but can't read them here.

use std::collections::BTreeSet;

use access::{Acl, AclFilter, Acls, Permission, ResourceType, StandardAuthorizer};
use anyhow::Result;
use config::security::SaslLogin;

use crate::acls::{allows_without_acl, described};
use crate::mirrors::side::{Side, Sides};
use crate::mirrors::{Finding, Severity, some_names};

const OR_ACCEPT: &str = "or add --accept-new-readers";

/// A finding for each of these topics that has more readers on the source. Brokers don't show their super users.
pub(super) async fn new_readers(sides: &mut Sides, topics: BTreeSet<&str>) -> Vec<Finding> {
    compare(sides, topics).await.unwrap_or_else(|error| {
        let hint = format!("allow Describe on the cluster to this command's users on both sides, {OR_ACCEPT}");
        vec![Finding::unchecked("ACLs of both clusters", format!("{error:#}"), hint)]
    })
}

async fn compare(sides: &mut Sides, topics: BTreeSet<&str>) -> Result<Vec<Finding>> {
    if topics.is_empty() {
        return Ok(Vec::new());
    }
    let Some(here) = rules(&mut sides.own, false).await? else {
        return Ok(Vec::new());
    };
    let open = || (StandardAuthorizer::new(Vec::new(), true), Acls::default());
    let mut there = rules(&mut sides.source, true).await?.unwrap_or_else(open);
    there.1 = there.1.iter().cloned().map(without_group_denial).collect();
    // The caller reads the records anyway.
    let caller = match sides.source.brokers.connection().security().sasl {
        Some(SaslLogin::Plain { user, .. } | SaslLogin::Scram { user, .. }) => Some(format!("User:{user}")),
        Some(SaslLogin::OAuthBearer(_) | SaslLogin::Gssapi(_)) | None => None,
    };
    let findings = topics.into_iter().filter_map(|topic| {
        let mut readers = here.0.new_readers_on(&here.1, topic, (&there.0, &there.1), topic);
        readers.retain(|user| Some(user) != caller.as_ref());
        (!readers.is_empty()).then(|| {
            Finding::new(
                Severity::Blocking,
                format!("topic {topic}"),
                format!("{} may read it on the source, but not here", some_names(&readers)),
                format!("change the source's ACLs, {OR_ACCEPT}"),
            )
        })
    });
    Ok(findings.collect())
}

/// Makes the DENY of a group match no client, because Apache Kafka ignores it, and another Klamm has other members.
fn without_group_denial(mut acl: Acl) -> Acl {
    if acl.permission == Permission::Deny && acl.group().is_some() {
        acl.principal = "Nobody:".to_owned();
    }
    acl
}

/// The ACLs of a cluster's topics, or `None` without an authorizer. `assumed` stands for `allow.everyone.if.no.acl.found`
/// if the cluster doesn't show its settings.
async fn rules(side: &mut Side, assumed: bool) -> Result<Option<(StandardAuthorizer, Acls)>> {
    let filter = AclFilter {
        resource_type: Some(ResourceType::Topic),
        ..AclFilter::default()
    };
    let Some(acls) = described(&mut side.brokers.take_any().await?, filter).await? else {
        return Ok(None);
    };
    let is_open = allows_without_acl(&mut side.brokers).await.unwrap_or(assumed);
    Ok(Some((
        StandardAuthorizer::new(Vec::new(), is_open),
        Acls::from_iter(acls),
    )))
}
