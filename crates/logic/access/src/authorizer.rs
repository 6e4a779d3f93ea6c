//! The decision on one action of one client.

// This pure crate uses `core::net`, which has addresses but, unlike `std::net`, no sockets.
use core::net::IpAddr;

use crate::{Acls, Operation, Permission, Principal, Resource, ResourceType, Verdict, WILDCARD};

/// The client that an action is decided for.
#[derive(Debug, Clone, Copy)]
pub struct Requester<'a> {
    /// The client's identity.
    pub principal: &'a Principal,
    /// The client's IP address.
    pub host: IpAddr,
}

/// An operation on a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Action<'a> {
    /// The operation.
    pub operation: Operation,
    /// The resource.
    pub resource: Resource<'a>,
}

/// A placeholder for a resource that has no ACLs of its own. Kafka's `authorizeByResourceType` uses the same name.
const UNUSED_NAME: &str = "hardcode";

/// Decides as Kafka's `StandardAuthorizer` does.
#[derive(Debug, Clone)]
pub struct StandardAuthorizer {
    super_users: Vec<String>,
    allows_without_acl: bool,
}

impl StandardAuthorizer {
    /// `super_users` are names without `User:`. `allows_without_acl` is `allow.everyone.if.no.acl.found`.
    #[must_use]
    pub fn new(super_users: Vec<String>, allows_without_acl: bool) -> Self {
        Self {
            super_users,
            allows_without_acl,
        }
    }

    /// Whether the principal may do everything, regardless of ACLs.
    #[must_use]
    pub fn is_super_user(&self, principal: &Principal) -> bool {
        self.super_users.contains(&principal.name)
    }

    /// Decides by the ACLs of the resource's name, of its prefixes and of `*`. Any DENY wins, then any ALLOW.
    ///
    /// It runs for every topic of a produce or fetch request, so it doesn't allocate.
    pub fn decide<'a>(&self, acls: &'a Acls, requester: Requester<'_>, action: Action<'_>) -> Verdict<'a> {
        if self.is_super_user(requester.principal) {
            return Verdict::SuperUser;
        }
        let Action { operation, resource } = action;
        let mut verdict = Verdict::NoAcl {
            is_allowed: self.allows_without_acl,
        };
        let tree = acls.tree(resource.resource_type);
        if let Some(literal) = tree.walk(resource.name, |prefixed| {
            prefixed.apply(requester, operation, &mut verdict)
        }) {
            literal.apply(requester, operation, &mut verdict);
        }
        verdict
    }

    /// Whether the client may perform the operation on at least one resource of the type, existing or not. This check can
    /// scan all ACLs, like Kafka's `authorizeByResourceType`.
    #[must_use]
    pub fn authorize_any(
        &self,
        acls: &Acls,
        requester: Requester<'_>,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        let allows_name = |name| {
            let resource = Resource { resource_type, name };
            self.decide(acls, requester, Action { operation, resource })
                .is_allowed()
        };
        // Only prefixed ACLs count here. A DENY of one literal name still allows other names with the same prefix.
        let allows_prefix = |prefix| {
            let mut verdict = Verdict::NoMatch;
            acls.tree(resource_type)
                .walk(prefix, |prefixed| prefixed.apply(requester, operation, &mut verdict));
            verdict.is_allowed()
        };
        let mut granted = acls.iter().filter(|acl| {
            acl.resource_type == resource_type
                && acl.permission == Permission::Allow
                && [operation, Operation::All].contains(&acl.operation)
                && acl
                    .user()
                    .is_some_and(|user| user == WILDCARD || user == requester.principal.name)
        });
        allows_name(UNUSED_NAME)
            || granted.any(|acl| match acl.prefix() {
                Some(prefix) => allows_prefix(prefix),
                None => allows_name(&acl.resource_name),
            })
    }
}
