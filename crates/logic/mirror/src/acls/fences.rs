//! Finds the ACLs that were probably meant to keep clients off the source, and would keep them off this cluster.

use std::collections::{BTreeMap, BTreeSet};

use access::{Acl, Operation, Permission, ResourceType, WILDCARD};
use metadata::proto::{MirrorFinding, MirrorState};

use super::local::{EVERYONE, LocalAcls, covers, is_about, subject};
use crate::Pattern;
use crate::finding::{blocking, note};

impl LocalAcls<'_> {
    /// What would refuse the clients of the `selected` topics after their stop.
    #[must_use]
    pub fn fences(&self, selected: &Pattern) -> Vec<MirrorFinding> {
        let moving = self
            .topics
            .iter()
            .filter(|(name, state)| state.is_some_and(|state| state != MirrorState::Stopped) && selected.matches(name));
        let moving: BTreeSet<&str> = moving.map(|(name, _)| *name).collect();
        let mut allowed: BTreeMap<&str, Vec<&Acl>> = BTreeMap::new();
        for acl in self.all.iter().filter(|acl| acl.permission == Permission::Allow) {
            allowed.entry(&acl.principal).or_default().push(acl);
        }
        let denied = self.all.iter().filter(|acl| {
            acl.permission == Permission::Deny && (is_about(acl, Operation::Write) || is_about(acl, Operation::Read))
        });
        let denied = denied.filter(|acl| match acl.resource_type {
            ResourceType::Topic => self.topics_of(acl).any(|(name, _)| moving.contains(name)),
            ResourceType::Group | ResourceType::TransactionalId => !moving.is_empty(),
            ResourceType::Cluster | ResourceType::DelegationToken | ResourceType::User => false,
        });
        let findings = denied.filter_map(|deny| {
            self.finding_of(
                deny,
                is_fence(deny, allowed.get(deny.principal.as_str()).map_or(&[], Vec::as_slice)),
            )
        });
        findings.chain(self.without_writers(moving.clone())).collect()
    }

    fn finding_of(&self, deny: &Acl, is_fence: bool) -> Option<MirrorFinding> {
        let is_copied = self.copied.contains(deny);
        if !is_copied || !self.follows(deny) {
            return (is_copied || is_fence).then(|| {
                note(
                    subject(deny),
                    "it refuses these clients here, also after the stop",
                    "if it was a fence, remove it here with `klamm acl remove`",
                )
            });
        }
        let text = "it was copied from the source, and refuses these clients here, too";
        let hint = format!(
            "`klamm mirror alter {} --set 'acls.exclude=.*'` ends the copying of ACLs, and keeps those that are here. \
             If this one only fences the source, then remove it here with `klamm acl remove`",
            self.mirror
        );
        Some(if is_fence {
            blocking(subject(deny), text, hint)
        } else {
            note(subject(deny), text, hint)
        })
    }

    /// The other way to fence a source is to remove the producers' ALLOW.
    fn without_writers(&self, moving: BTreeSet<&str>) -> Option<MirrorFinding> {
        let (mut guarded, mut writable) = (BTreeSet::new(), BTreeSet::new());
        for acl in self.all.iter().filter(|acl| acl.resource_type == ResourceType::Topic) {
            let names = self.topics_of(acl).map(|(name, _)| name);
            if acl.permission == Permission::Allow && is_about(acl, Operation::Write) {
                writable.extend(names);
            } else if self.allows_without_acl {
                guarded.extend(names);
            }
        }
        let mut closed = moving
            .into_iter()
            .filter(|name| !writable.contains(name) && (!self.allows_without_acl || guarded.contains(name)));
        let subject = match (closed.next()?, closed.count()) {
            (first, 0) => format!("topic {first}"),
            (first, more) => format!("topic {first} and {more} more"),
        };
        Some(note(
            subject,
            "no ACL here allows writes, so only super users can produce after the stop",
            "an ACL that is removed on the source is removed here, too. `klamm acl allow` creates one that stays",
        ))
    }
}

/// Whether a DENY is for all users, or cancels what its principal is `allowed` by name. A DENY that only excepts a topic
/// from a reader's prefix is common in lasting rules.
fn is_fence(deny: &Acl, allowed: &[&Acl]) -> bool {
    let cancels = |allow: &&Acl| {
        let both = |operation| is_about(deny, operation) && is_about(allow, operation);
        let (is_whole, is_part) = (covers(deny, &allow.resource_name), covers(allow, &deny.resource_name));
        allow.resource_type == deny.resource_type
            && ((both(Operation::Write) && (is_whole || is_part)) || (both(Operation::Read) && is_whole))
    };
    deny.host == WILDCARD && (deny.principal == EVERYONE || allowed.iter().any(cancels))
}
