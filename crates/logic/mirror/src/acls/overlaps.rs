//! Keeps each DENY with the ALLOW that it limits.

use std::collections::BTreeSet;

use access::{Acl, Operation, Permission, WILDCARD};

use super::AclChanges;
use super::local::{LocalAcls, covers, is_about, prefix, subject};
use crate::finding::{blocking, note};

impl LocalAcls<'_> {
    /// Decides about a DENY of the source that isn't copied by itself, because it could refuse clients that run here.
    pub(super) fn pair(&self, deny: &Acl, changes: &mut AclChanges) {
        let is_needed = changes.created.iter().any(|new| limits(deny, new));
        let is_harmless = !self.allows_without_acl && !self.all.iter().any(|present| limits(deny, present));
        if is_needed && is_harmless && self.principals.takes(&deny.principal) && deny.validate().is_ok() {
            changes.created.push(deny.clone());
        } else if is_needed {
            for allow in changes.created.iter().filter(|new| limits(deny, new)) {
                changes.findings.push(blocking(
                    subject(allow),
                    format!(
                        "it isn't copied, because it would allow too much without the {}",
                        subject(deny)
                    ),
                    "create the DENY here with `klamm acl deny`. If that only fences the source, create the ALLOW",
                ));
            }
            changes.created.retain(|new| !limits(deny, new));
        } else if (self.is_in_use(deny) && self.principals.takes(&deny.principal))
            || self.copied.iter().any(|copied| limits(deny, copied))
        {
            changes.findings.push(note(
                subject(deny),
                "it isn't copied, because it could refuse clients that already run here",
                "unless it only fences the source, create it here with `klamm acl deny`",
            ));
        }
    }

    /// Removes no DENY whose ALLOW stays here, although the source has removed both.
    pub(super) fn keep_limits(&self, source: &BTreeSet<Acl>, changes: &mut AclChanges) {
        let removed = BTreeSet::from_iter(&changes.removed);
        let staying: Vec<&Acl> = self
            .copied
            .iter()
            .copied()
            .filter(|acl| !source.contains(acl) && !removed.contains(acl))
            .collect();
        changes.removed.retain(|deny| {
            let limited = staying.iter().find(|allow| limits(deny, allow));
            changes.findings.extend(limited.map(|allow| {
                let text = format!("the source no longer has it. It stays here with the {}", subject(allow));
                note(subject(deny), text, "`klamm acl remove` removes it")
            }));
            limited.is_none()
        });
    }
}

/// Whether `deny` is a DENY that refuses a request which the ALLOW `allow` permits.
fn limits(deny: &Acl, allow: &Acl) -> bool {
    use Operation::{Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
    let meet = |one: &str, other: &str, any: &str| one == other || one == any || other == any;
    let reaches = |one: &Acl, other: &Acl| covers(one, prefix(other).unwrap_or(&other.resource_name));
    let is_implied = matches!(
        (deny.operation, allow.operation),
        (Describe, Read | Write | Delete | Alter) | (DescribeConfigs, AlterConfigs)
    );
    (deny.permission, allow.permission) == (Permission::Deny, Permission::Allow)
        && deny.resource_type == allow.resource_type
        && deny.may_share_client(allow)
        && meet(&deny.host, &allow.host, WILDCARD)
        && (reaches(deny, allow) || reaches(allow, deny))
        && (is_implied || is_about(deny, allow.operation) || is_about(allow, deny.operation))
}
