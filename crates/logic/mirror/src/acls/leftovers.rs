//! Finds the ACLs that a failback would bring back. The mirror hasn't created them, so only the operator removes them.

use std::collections::BTreeSet;

use access::{Acl, Permission, ResourceType};
use metadata::proto::MirrorFinding;

use super::local::{LocalAcls, subject};
use crate::Pattern;
use crate::finding::{blocking, note};

impl LocalAcls<'_> {
    /// Whether one of the `selected` topics took writes here before it followed the source.
    #[must_use]
    pub fn has_adopted(&self, selected: &Pattern) -> bool {
        self.adopted.iter().any(|name| selected.matches(name))
    }

    /// This cluster's own ACLs that a source with exactly these ACLs lacks.
    #[must_use]
    pub fn leftovers(&self, source: &BTreeSet<Acl>, selected: &Pattern) -> Vec<MirrorFinding> {
        let text = "only this cluster has it, so it may have been revoked on the source";
        let hint = "remove it here with `klamm acl remove`. To keep it, create it on the source, or add its principal to \
                    the mirror's acls.exclude";
        let is_moving = |name: &str| self.adopted.contains(name) && selected.matches(name);
        let lacked = self
            .own
            .iter()
            .copied()
            .filter(|acl| !source.contains(acl) && self.follows(acl));
        let findings = lacked.map(|acl| {
            // Each site may have operators and topics of its own.
            let is_of_site = acl.resource_type == ResourceType::Cluster
                || (acl.resource_type == ResourceType::Topic && !self.topics_of(acl).any(|(name, _)| is_moving(name)));
            if acl.permission == Permission::Deny || is_of_site || self.is_in_use(acl) {
                note(subject(acl), text, hint)
            } else {
                blocking(subject(acl), text, hint)
            }
        });
        findings.collect()
    }
}
