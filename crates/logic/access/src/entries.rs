//! The ACLs of one resource pattern, indexed for fast authorization.

use std::cmp::Ordering;
use std::sync::Arc;

use imbl::OrdMap;

use crate::host::HostPattern;
use crate::{Acl, Acls, Operation, Permission, Requester, Verdict, WILDCARD};

/// Up to this number of ACLs, a scan is faster than a binary search.
const SCANNED_MAX: usize = 4;
/// A change copies the list that it touches, so a longer one is split by name.
const LISTED_MAX: usize = 256;

/// The ACLs of one resource pattern.
#[derive(Debug, Clone, Default)]
pub(crate) struct Entries {
    of_everyone: Vec<Entry>,
    /// It also has the principals that match no client. They have the empty name.
    of_users: ByName,
    /// Most patterns have no ACL of a group.
    of_groups: Option<Box<ByName>>,
}

/// ACLs that are sorted by the name of their principal, so authorization can skip those of other names.
#[derive(Debug, Clone, Default)]
struct ByName {
    listed: Vec<Entry>,
    /// Takes the place of `listed` unless it is empty.
    split: OrdMap<String, Vec<Entry>>,
}

#[derive(Debug, Clone)]
struct Entry {
    acl: Arc<Acl>,
    /// A bit set of the operations that the ACL allows or denies, including implied ones.
    operations: i32,
    hosts: Option<HostPattern>,
}

impl Entries {
    pub(crate) fn is_empty(&self) -> bool {
        self.of_everyone.is_empty() && self.of_users.is_empty() && self.of_groups.is_none()
    }

    pub(crate) fn insert(&mut self, acl: &Arc<Acl>) {
        self.change(acl, |list| {
            if let Err(at) = list.binary_search_by(|entry| order(&entry.acl, acl)) {
                let entry = Entry {
                    acl: Arc::clone(acl),
                    operations: decided_operations(acl),
                    hosts: HostPattern::parse(&acl.host),
                };
                list.insert(at, entry);
            }
        });
    }

    pub(crate) fn remove(&mut self, acl: &Acl) {
        self.change(acl, |list| {
            if let Ok(at) = list.binary_search_by(|entry| order(&entry.acl, acl)) {
                list.remove(at);
            }
        });
    }

    /// Updates `verdict` with each ACL of this resource pattern that matches the client and the operation. A DENY in
    /// `verdict` is never overwritten.
    #[inline]
    pub(crate) fn apply<'a>(
        &'a self,
        acls: &Acls,
        requester: Requester<'_>,
        operation: Operation,
        verdict: &mut Verdict<'a>,
    ) {
        if self.is_empty() {
            return;
        }
        if matches!(verdict, Verdict::NoAcl { .. }) {
            *verdict = Verdict::NoMatch;
        }
        let mut apply = |entry: &'a Entry| {
            if entry.operations & operation.bit() != 0
                && entry.hosts.is_some_and(|hosts| hosts.contains(requester.host))
                && !matches!(verdict, Verdict::Acl(found) if found.permission == Permission::Deny)
            {
                *verdict = Verdict::Acl(&entry.acl);
            }
        };
        let user = requester.principal.name.as_str();
        let own = self.of_users.candidates(user).iter();
        own.filter(|entry| entry.acl.user() == Some(user))
            .chain(&self.of_everyone)
            .for_each(&mut apply);
        if let Some(of_groups) = &self.of_groups {
            of_groups.visit_groups(acls, requester, apply);
        }
    }

    /// Applies `change` to the sorted list that `acl` belongs in.
    fn change(&mut self, acl: &Acl, change: impl FnOnce(&mut Vec<Entry>)) {
        if acl.user() == Some(WILDCARD) {
            change(&mut self.of_everyone);
        } else if acl.group().is_some() {
            self.of_groups.get_or_insert_default().change(name_of(acl), change);
            self.of_groups.take_if(|of_groups| of_groups.is_empty());
        } else {
            self.of_users.change(name_of(acl), change);
        }
    }
}

impl ByName {
    fn is_empty(&self) -> bool {
        self.listed.is_empty() && self.split.is_empty()
    }

    fn change(&mut self, name: &str, change: impl FnOnce(&mut Vec<Entry>)) {
        if self.split.is_empty() {
            change(&mut self.listed);
        } else {
            let list = self.split.entry(name.to_owned()).or_default();
            change(list);
            if list.is_empty() {
                self.split.remove(name);
            }
        }
        if self.listed.len() > LISTED_MAX {
            for entry in std::mem::take(&mut self.listed) {
                self.split
                    .entry(name_of(&entry.acl).to_owned())
                    .or_default()
                    .push(entry);
            }
        }
    }

    /// Returns a slice that includes all ACLs of this name. A short list is returned whole, and a long one is narrowed
    /// by binary search.
    fn candidates(&self, name: &str) -> &[Entry] {
        if let Some(own) = self.split.get(name) {
            return own;
        }
        let all = &self.listed;
        if all.len() <= SCANNED_MAX {
            return all;
        }
        let rest = &all[all.partition_point(|entry| name_of(&entry.acl) < name)..];
        &rest[..rest.iter().take_while(|entry| name_of(&entry.acl) == name).count()]
    }

    /// Visits the ACLs of the client's groups. It goes through the ACLs or the groups, whichever are fewer.
    fn visit_groups<'a>(&'a self, acls: &Acls, requester: Requester<'_>, mut visit: impl FnMut(&'a Entry)) {
        let (stored, of_token) = (acls.memberships().of(&requester.principal.name), requester.token_groups);
        let all = || self.listed.iter().chain(self.split.values().flatten());
        if self.listed.len() + self.split.len() <= stored.names().len() + of_token.names().len() {
            let is_own = |name| stored.contains(name) || of_token.contains(name);
            all().filter(|&entry| is_own(name_of(&entry.acl))).for_each(&mut visit);
        } else {
            for name in stored.names().iter().chain(of_token.names()) {
                let own = self.candidates(name).iter();
                own.filter(|entry| name_of(&entry.acl) == name).for_each(&mut visit);
            }
        }
        // GROUPS-1.
        if of_token.is_incomplete() {
            all()
                .filter(|entry| entry.acl.permission == Permission::Deny)
                .for_each(visit);
        }
    }
}

fn name_of(acl: &Acl) -> &str {
    acl.user().or_else(|| acl.group()).unwrap_or_default()
}

fn order(left: &Acl, right: &Acl) -> Ordering {
    (name_of(left), left).cmp(&(name_of(right), right))
}

/// A bit set of the operations that an ACL allows or denies. Allowing Read, Write, Delete or Alter also allows
/// Describe. Allowing AlterConfigs also allows DescribeConfigs. A DENY implies no further operation.
fn decided_operations(acl: &Acl) -> i32 {
    use Operation::{All, Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
    let implied = match (acl.permission, acl.operation) {
        (_, All) => !0,
        (Permission::Allow, Read | Write | Delete | Alter) => Describe.bit(),
        (Permission::Allow, AlterConfigs) => DescribeConfigs.bit(),
        _ => 0,
    };
    acl.operation.bit() | implied
}
