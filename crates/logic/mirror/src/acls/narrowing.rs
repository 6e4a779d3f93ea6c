//! Keeps a wildcard or a prefix of the source from opening this cluster's own topics.

use std::collections::BTreeSet;

use access::{Acl, PatternType, Permission, ResourceType};
use metadata::proto::MirrorFinding;

use super::local::{LocalAcls, prefix, subject};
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
        let is_allow = acl.resource_type == ResourceType::Topic && acl.permission == Permission::Allow;
        prefix(acl).filter(|_| is_allow)?;
        let own = self
            .covered_by(acl)
            .find(|(name, state)| state.is_none() && !name.starts_with("__"));
        own.map(|(name, _)| name)
    }
}
