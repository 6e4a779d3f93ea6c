//! Keeps a wildcard, a prefix or an administrator of the source from opening this cluster's own resources.
//!
//! The metadata doesn't show a cluster's groups and transactional ids. A cluster with a topic of its own is assumed to
//! have them under every prefix.

use std::collections::BTreeSet;

use access::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};
use metadata::proto::MirrorFinding;

use super::local::{LocalAcls, covers, is_about, prefix, subject};
use crate::finding::{blocking, note};

/// The ACLs for single groups that replace wildcards and prefixes. Many users times many groups would fill the cluster's
/// limit of ACLs.
const GROUP_ACLS_MAX: usize = 10_000;

/// The source's groups that the mirror copies.
#[derive(Debug, Default)]
pub struct SourceGroups {
    /// The groups' ids.
    pub ids: BTreeSet<String>,
    /// Whether every coordinator has answered.
    pub is_complete: bool,
}

impl LocalAcls<'_> {
    /// Whether the changes for these ACLs depend on the source's groups.
    #[must_use]
    pub fn needs_groups(&self, source: &BTreeSet<Acl>) -> bool {
        let mut of_groups = source.iter().filter(|acl| acl.resource_type == ResourceType::Group);
        of_groups.any(|acl| self.own_topic_under(acl).is_some())
    }

    /// The source's ACLs. An ALLOW that covers a topic which isn't the mirror's is replaced by one for each mirrored topic that it covers.
    /// The same holds for groups.
    ///
    /// A copy stays whole once the cutover has begun, because the clients that have moved create topics under it.
    pub(super) fn narrowed(
        &self,
        source: &BTreeSet<Acl>,
        groups: &SourceGroups,
        findings: &mut Vec<MirrorFinding>,
    ) -> BTreeSet<Acl> {
        let (mut narrowed, mut room) = (BTreeSet::new(), GROUP_ACLS_MAX);
        for acl in source {
            let is_settled = || self.copied.contains(acl) && self.is_in_use(acl);
            let Some(own) = self.own_topic_under(acl).filter(|_| self.follows(acl) && !is_settled()) else {
                narrowed.insert(acl.clone());
                continue;
            };
            if matches!(
                acl.resource_type,
                ResourceType::Cluster | ResourceType::DelegationToken | ResourceType::User
            ) {
                findings.extend((!self.own.contains(&acl)).then(|| {
                    let text = format!("it isn't copied, because it would give control of this cluster's topic {own}");
                    note(
                        subject(acl),
                        text,
                        "if its user should administer this cluster, create it with `klamm acl allow`",
                    )
                }));
                continue;
            }
            if acl.resource_type != ResourceType::Topic {
                let copies = self.of_groups(acl, groups).filter(|copies| copies.len() <= room);
                room -= copies.as_ref().map_or(0, Vec::len);
                findings.extend(self.finding_of_ids(acl, own, copies.is_some()));
                narrowed.extend(copies.into_iter().flatten());
                continue;
            }
            narrowed.extend(self.topics_of(acl).map(|(name, _)| literal(acl, name)));
            if !self.own.contains(&acl) {
                findings.push(note(
                    subject(acl),
                    format!(
                        "it is copied only for the mirrored topics, because it would open this cluster's topic {own}"
                    ),
                    "if its clients need other or new topics here, create it with `klamm acl allow`",
                ));
            }
        }
        narrowed
    }

    /// One ACL for each of the source's groups under `acl`. `None` for transactional ids, which clients often generate.
    fn of_groups(&self, acl: &Acl, groups: &SourceGroups) -> Option<Vec<Acl>> {
        (acl.resource_type == ResourceType::Group).then(|| {
            let mut ids = BTreeSet::from_iter(groups.ids.iter().filter(|id| covers(acl, id)));
            // An incomplete list doesn't prove that a group is gone.
            if !groups.is_complete {
                let copies = self.copied.iter().filter(|copy| copy.principal == acl.principal);
                let copies = copies.filter(|copy| ***copy == literal(acl, &copy.resource_name));
                ids.extend(copies.map(|copy| &copy.resource_name).filter(|id| covers(acl, id)));
            }
            // A group may be named like the wildcard.
            let single = ids.into_iter().filter(|id| *id != WILDCARD);
            single.map(|id| literal(acl, id)).collect()
        })
    }

    /// What the operator must know about a wildcard or prefix of groups or transactional ids, until it has created one.
    fn finding_of_ids(&self, acl: &Acl, own_topic: &str, is_narrowed: bool) -> Option<MirrorFinding> {
        let replaces = |own: &&Acl| {
            (own.permission, own.resource_type, &own.principal) == (acl.permission, acl.resource_type, &acl.principal)
                && covers(acl, &own.resource_name)
        };
        let why = format!("it could open those of this cluster's own clients, such as the users of topic {own_topic}");
        (!self.own.iter().any(replaces)).then(|| {
            if is_narrowed {
                note(
                    subject(acl),
                    format!("it is copied only for the source's groups, because {why}"),
                    "if its clients need other or new groups here, create it with `klamm acl allow`",
                )
            } else {
                blocking(
                    subject(acl),
                    format!("it isn't copied, because {why}"),
                    "create it, or one for fewer names, with `klamm acl allow`. Or add its principal to the mirror's acls.exclude",
                )
            }
        })
    }

    /// Internal topics don't count, because every cluster has them.
    fn own_topic_under(&self, acl: &Acl) -> Option<&str> {
        let is_own = |(name, state): &(&str, Option<_>)| state.is_none() && !name.starts_with("__");
        // With these, a user can create ACLs, or lower the retention of all topics.
        let administers = [Operation::Alter, Operation::AlterConfigs]
            .into_iter()
            .any(|operation| is_about(acl, operation));
        let any = || self.topics.iter().map(|(name, state)| (*name, *state)).find(is_own);
        let own = match acl.resource_type {
            _ if acl.permission != Permission::Allow => None,
            ResourceType::Topic if prefix(acl).is_some() => self.covered_by(acl).find(is_own),
            ResourceType::Group | ResourceType::TransactionalId if prefix(acl).is_some() => any(),
            ResourceType::Cluster if administers => any(),
            // With these, a user gets tokens that log in as other users.
            ResourceType::DelegationToken | ResourceType::User => any(),
            _ => None,
        };
        own.map(|(name, _)| name)
    }
}

fn literal(acl: &Acl, name: &str) -> Acl {
    Acl {
        pattern_type: PatternType::Literal,
        resource_name: name.to_owned(),
        ..acl.clone()
    }
}
