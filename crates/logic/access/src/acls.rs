//! The ACLs of a cluster.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use imbl::OrdSet;

use crate::tree::Node;
use crate::{Acl, AclFilter, Groups, Memberships, Operation, PatternType, Permission, ResourceType};

/// A set of ACLs, with the stored groups of users. A clone is a cheap snapshot: it shares the data, and later changes
/// to the original don't affect it.
#[derive(Clone, Default)]
pub struct Acls {
    all: OrdSet<Arc<Acl>>,
    by_principal: OrdSet<ByPrincipal>,
    /// An index of all ACLs for authorization, with one radix tree of resource names for each resource type.
    trees: Arc<[Node; ResourceType::VALUES.len()]>,
    /// The number of ACLs whose principal is a group.
    of_groups: usize,
    memberships: Memberships,
    version: AclsVersion,
}

/// Identifies one state of [`Acls`] in this process, without keeping its data.
#[derive(Debug, Clone, Default)]
pub struct AclsVersion(Arc<()>);

impl PartialEq for AclsVersion {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// Sorts by principal first. The ACLs of one principal keep their usual order.
#[derive(Clone, PartialEq, Eq)]
struct ByPrincipal(Arc<Acl>);

impl Ord for ByPrincipal {
    fn cmp(&self, other: &Self) -> Ordering {
        (&self.0.principal, &self.0).cmp(&(&other.0.principal, &other.0))
    }
}

impl PartialOrd for ByPrincipal {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Acls {
    /// Adds an ACL. Returns whether it is new.
    pub fn insert(&mut self, acl: Acl) -> bool {
        if self.all.contains(&acl) {
            return false;
        }
        let acl = Arc::new(acl);
        self.version = AclsVersion::default();
        self.of_groups += usize::from(acl.group().is_some());
        Arc::make_mut(&mut self.trees)[position(acl.resource_type)].change(&acl, |entries| entries.insert(&acl));
        self.by_principal.insert(ByPrincipal(Arc::clone(&acl)));
        self.all.insert(acl);
        true
    }

    /// Removes an ACL, if it exists.
    pub fn remove(&mut self, acl: &Acl) {
        if let Some(removed) = self.all.remove(acl) {
            self.version = AclsVersion::default();
            self.of_groups -= usize::from(acl.group().is_some());
            self.by_principal.remove(&ByPrincipal(removed));
            Arc::make_mut(&mut self.trees)[position(acl.resource_type)].change(acl, |entries| entries.remove(acl));
        }
    }

    /// Replaces the stored groups of a user.
    pub fn set_groups(&mut self, user: &str, groups: impl IntoIterator<Item = String>) {
        self.version = AclsVersion::default();
        self.memberships.set(user, Groups::new(groups, false));
    }

    /// The stored groups of all users.
    #[must_use]
    pub fn memberships(&self) -> &Memberships {
        &self.memberships
    }

    /// Whether the principal of any ACL is a group.
    #[must_use]
    pub fn names_groups(&self) -> bool {
        self.of_groups > 0
    }

    /// Changes with each ACL and each stored group.
    #[must_use]
    pub fn version(&self) -> &AclsVersion {
        &self.version
    }

    /// The number of ACLs.
    #[must_use]
    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// Whether there is no ACL.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Whether one set is an unchanged clone of the other. Cheaper than `==`.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        self.version == other.version
    }

    /// All ACLs in sorted order. ACLs with the same resource pattern are adjacent.
    pub fn iter(&self) -> impl Iterator<Item = &Acl> {
        self.all.iter().map(AsRef::as_ref)
    }

    /// The ACLs that the filter may match, in sorted order. Only its exact resource name and its principal narrow
    /// them. Without either, all ACLs are returned.
    pub fn candidates<'a>(&'a self, filter: &AclFilter) -> impl Iterator<Item = &'a Acl> {
        let (name, principal) = (filter.exact_name(), filter.principal.as_deref());
        let lowest = Acl {
            resource_name: name.unwrap_or_default().to_owned(),
            resource_type: ResourceType::VALUES[0],
            pattern_type: PatternType::VALUES[0],
            principal: principal.unwrap_or_default().to_owned(),
            host: String::new(),
            operation: Operation::VALUES[0],
            permission: Permission::VALUES[0],
        };
        let from_lowest: Box<dyn Iterator<Item = &'a Acl> + Send + 'a> = match principal {
            Some(_) => Box::new(
                self.by_principal
                    .range(ByPrincipal(Arc::new(lowest))..)
                    .map(|acl| &*acl.0),
            ),
            None => Box::new(self.all.range(lowest..).map(AsRef::as_ref)),
        };
        from_lowest.take_while(move |acl| {
            name.is_none_or(|name| acl.resource_name == name)
                && principal.is_none_or(|principal| acl.principal == principal)
        })
    }

    /// The ACLs that the filter matches, in order.
    pub fn matching<'a>(&'a self, filter: &AclFilter) -> impl Iterator<Item = &'a Acl> {
        self.candidates(filter).filter(|acl| filter.matches(acl))
    }

    pub(crate) fn tree(&self, resource_type: ResourceType) -> &Node {
        &self.trees[position(resource_type)]
    }
}

fn position(resource_type: ResourceType) -> usize {
    resource_type as usize - ResourceType::VALUES[0] as usize
}

impl FromIterator<Acl> for Acls {
    fn from_iter<I: IntoIterator<Item = Acl>>(acls: I) -> Self {
        let mut all = Self::default();
        for acl in acls {
            all.insert(acl);
        }
        all
    }
}

impl PartialEq for Acls {
    fn eq(&self, other: &Self) -> bool {
        self.is_same(other) || (self.iter().eq(other.iter()) && self.memberships == other.memberships)
    }
}

impl Eq for Acls {}

impl fmt::Debug for Acls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let members = self.memberships.starting_at("");
        f.debug_set().entries(self.iter()).entries(members).finish()
    }
}
