//! Selects ACLs for DescribeAcls and DeleteAcls.

use crate::{Acl, Operation, PatternType, Permission, ResourceType};

/// Kafka's `AclBindingFilter`. A field that is `None` matches every value. `*` isn't a wildcard here: it matches only
/// ACLs that literally have `*`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AclFilter {
    /// The type of the resource.
    pub resource_type: Option<ResourceType>,
    /// The name of the resource.
    pub resource_name: Option<String>,
    /// How the name is compared.
    pub pattern: PatternFilter,
    /// The principal, with its type.
    pub principal: Option<String>,
    /// The host, compared as text with the ACL's host.
    pub host: Option<String>,
    /// The operation that a matching ACL must have.
    pub operation: Option<Operation>,
    /// The permission (ALLOW or DENY) that a matching ACL must have.
    pub permission: Option<Permission>,
}

/// The resource patterns that a filter selects.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum PatternFilter {
    /// Literal and prefixed patterns whose name equals the filter's resource name.
    #[default]
    Any,
    /// All patterns that apply to a resource with the filter's name: the name, its prefixes, and `*`.
    Match,
    /// Patterns of this type whose name equals the filter's resource name.
    Only(PatternType),
}

impl AclFilter {
    /// Whether the filter selects the ACL.
    #[must_use]
    pub fn matches(&self, acl: &Acl) -> bool {
        let has_name = |name: &String| match (self.pattern, acl.prefix()) {
            (PatternFilter::Match, Some(prefix)) => name.starts_with(prefix),
            _ => *name == acl.resource_name,
        };
        self.resource_type.is_none_or(|wanted| wanted == acl.resource_type)
            && !matches!(self.pattern, PatternFilter::Only(wanted) if wanted != acl.pattern_type)
            && self.resource_name.as_ref().is_none_or(has_name)
            && self.principal.as_ref().is_none_or(|wanted| *wanted == acl.principal)
            && self.host.as_ref().is_none_or(|wanted| *wanted == acl.host)
            && self.operation.is_none_or(|wanted| wanted == acl.operation)
            && self.permission.is_none_or(|wanted| wanted == acl.permission)
    }

    /// The resource name that an ACL must have to match. `None` if ACLs with different names can match.
    pub(crate) fn exact_name(&self) -> Option<&str> {
        self.resource_name
            .as_deref()
            .filter(|_| self.pattern != PatternFilter::Match)
    }
}
