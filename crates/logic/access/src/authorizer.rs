//! Decides whether a client may perform an operation on a resource.

// This crate must do no I/O, so it uses `core::net`. Unlike `std::net`, that module has no sockets.
use core::net::IpAddr;

use crate::{AclFilter, Acls, Groups, Operation, Permission, Principal, Resource, ResourceType, Verdict, WILDCARD};

/// The client that asks to perform an action.
#[derive(Debug, Clone, Copy)]
pub struct Requester<'a> {
    /// The client's identity.
    pub principal: &'a Principal,
    /// The groups of the client's OAuth token. The [`Acls`] have those that are stored for its name.
    pub token_groups: &'a Groups,
    /// The client's IP address.
    pub host: IpAddr,
}

/// An operation on a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Action<'a> {
    /// The operation that the client wants to perform.
    pub operation: Operation,
    /// The resource on which the client wants to perform the operation.
    pub resource: Resource<'a>,
}

/// The topic of the audit trail. It tells what all users do, so neither a wildcard nor a prefix gives access to it.
/// The same holds for topics whose names begin with this one.
pub const AUDIT_TOPIC: &str = "__klamm_audit";

/// A resource name that is assumed to have no ACLs of its own. `authorize_any` uses it to test access to an arbitrary
/// resource. Kafka's `authorizeByResourceType` uses the same name.
const UNUSED_NAME: &str = "hardcode";

/// Authorizes actions with the same rules as Kafka's `StandardAuthorizer`, and also by groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StandardAuthorizer {
    super_users: Vec<String>,
    allows_without_acl: bool,
}

impl StandardAuthorizer {
    /// Creates an authorizer. `super_users` are names without `User:`. `allows_without_acl` is the value of
    /// `allow.everyone.if.no.acl.found`.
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

    /// Authorizes an action, using the ACLs on the resource's exact name, on its prefixes and on `*`. A matching DENY
    /// wins over any ALLOW.
    ///
    /// It runs for every topic of a produce or fetch request, so it doesn't allocate for ACLs of users.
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
            prefixed.apply(acls, requester, operation, &mut verdict)
        }) {
            literal.apply(acls, requester, operation, &mut verdict);
        }
        let is_trail = resource.resource_type == ResourceType::Topic && resource.name.starts_with(AUDIT_TOPIC);
        if is_trail && !self.is_meant_for_trail(acls, requester, action) {
            return if verdict.is_allowed() {
                Verdict::NoMatch
            } else {
                verdict
            };
        }
        verdict
    }

    /// Whether an ACL allows the operation on the audit trail by its name. A client that may describe the cluster needs
    /// none to see the topic's health. Other clients don't see the topic, so their patterns don't subscribe to it.
    #[cold]
    fn is_meant_for_trail(&self, acls: &Acls, requester: Requester<'_>, action: Action<'_>) -> bool {
        let Action { operation, resource } = action;
        let mut named = Verdict::NoMatch;
        if let Some(literal) = acls.tree(ResourceType::Topic).walk(resource.name, |_| {}) {
            literal.apply(acls, requester, operation, &mut named);
        }
        let describe = Action {
            operation: Operation::Describe,
            resource: Resource::CLUSTER,
        };
        named.is_allowed()
            || matches!(operation, Operation::Describe | Operation::DescribeConfigs)
                && self.decide(acls, requester, describe).is_allowed()
    }

    /// Whether the client may perform the operation on at least one resource of the type, existing or not. This check
    /// is Kafka's `authorizeByResourceType`. It scans only the ACLs of the client's user, of its groups and of `User:*`.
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
        // Whether the client may use names that start with `prefix`. Literal ACLs are ignored, because a DENY of one
        // name leaves the other names with that prefix allowed.
        let allows_prefix = |prefix| {
            let mut verdict = Verdict::NoMatch;
            acls.tree(resource_type).walk(prefix, |prefixed| {
                prefixed.apply(acls, requester, operation, &mut verdict)
            });
            verdict.is_allowed()
        };
        let is_granted_to = |principal| {
            let filter = AclFilter {
                resource_type: Some(resource_type),
                principal: Some(principal),
                permission: Some(Permission::Allow),
                ..AclFilter::default()
            };
            acls.matching(&filter)
                .filter(|acl| [operation, Operation::All].contains(&acl.operation))
                .any(|acl| match acl.prefix() {
                    Some(prefix) => allows_prefix(prefix),
                    None => allows_name(&acl.resource_name),
                })
        };
        let user = requester.principal.name.as_str();
        let users = [user, WILDCARD].into_iter().map(|name| format!("User:{name}"));
        let groups = [acls.memberships().of(user), requester.token_groups];
        let groups = groups
            .into_iter()
            .flat_map(Groups::names)
            .map(|name| format!("Group:{name}"));
        allows_name(UNUSED_NAME) || users.chain(groups).any(is_granted_to)
    }
}
