//! Keeps a wildcard, a prefix or an administrator of the source from opening this cluster's own topics.

use std::collections::BTreeSet;

use access::{Acl, Operation, PatternType, Permission, ResourceType};
use metadata::proto::MirrorFinding;

use super::local::{LocalAcls, is_about, prefix, subject};
use crate::finding::note;

impl LocalAcls<'_> {
    /// The source's ACLs. An ALLOW that covers a topic which isn't the mirror's is replaced by one for each mirrored topic that it covers.
    ///
    /// A copy stays whole once the cutover has begun, because the clients that have moved create topics under it.
    pub(super) fn narrowed(&self, source: &BTreeSet<Acl>, findings: &mut Vec<MirrorFinding>) -> BTreeSet<Acl> {
        let mut narrowed = BTreeSet::new();
        for acl in source {
            let is_settled = || self.copied.contains(acl) && self.is_in_use(acl);
            let Some(own) = self.own_topic_under(acl).filter(|_| self.follows(acl) && !is_settled()) else {
                narrowed.insert(acl.clone());
                continue;
            };
            if acl.resource_type == ResourceType::Cluster {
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
            narrowed.extend(self.topics_of(acl).map(|(name, _)| Acl {
                pattern_type: PatternType::Literal,
                resource_name: name.to_owned(),
                ..acl.clone()
            }));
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

    /// Internal topics don't count, because every cluster has them.
    fn own_topic_under(&self, acl: &Acl) -> Option<&str> {
        let is_own = |(name, state): &(&str, Option<_>)| state.is_none() && !name.starts_with("__");
        // With these, a user can create ACLs, or lower the retention of all topics.
        let administers = [Operation::Alter, Operation::AlterConfigs]
            .into_iter()
            .any(|operation| is_about(acl, operation));
        let own = match acl.resource_type {
            _ if acl.permission != Permission::Allow => None,
            ResourceType::Topic if prefix(acl).is_some() => self.covered_by(acl).find(is_own),
            ResourceType::Cluster if administers => {
                self.topics.iter().map(|(name, state)| (*name, *state)).find(is_own)
            }
            _ => None,
        };
        own.map(|(name, _)| name)
    }
}
