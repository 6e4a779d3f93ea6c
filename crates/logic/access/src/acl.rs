//! A single ACL, and the validation of its fields.

use std::fmt;

use thiserror::Error;

use crate::codes::coded_enum;
use crate::groups::is_group_name;
use crate::host::HostPattern;
use crate::{Operation, Resource, ResourceType};

/// The wildcard in an ACL. It matches every resource of a type, every user, or every host.
pub const WILDCARD: &str = "*";
/// The maximum length of a resource name, principal or host. It bounds the depth of the ACL tree, and the size of a
/// metadata record.
pub const NAME_BYTES_MAX: usize = 2_048;

coded_enum! {
    /// How an ACL's resource name is matched against resources.
    PatternType {
        /// Matches the resource with exactly this name, or every resource if the name is [`WILDCARD`].
        Literal = 3 "LITERAL",
        /// Matches every resource whose name starts with this name.
        Prefixed = 4 "PREFIXED",
    }
}

coded_enum! {
    /// Kafka's `AclPermissionType`.
    Permission {
        /// Denies the operation, even if another ACL allows it.
        Deny = 2 "DENY",
        /// Allows the operation.
        Allow = 3 "ALLOW",
    }
}

/// Allows or denies an operation on a resource to a principal. ACLs sort by resource name first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Acl {
    /// The name of the resource, or a prefix.
    pub resource_name: String,
    /// The type of the resource.
    pub resource_type: ResourceType,
    /// Whether `resource_name` is a whole name or a prefix.
    pub pattern_type: PatternType,
    /// `User:name`, `User:*` or `Group:name`. A principal of another type matches no client.
    pub principal: String,
    /// An IP address, a CIDR range or `*`. A host name matches no client, as in Kafka.
    pub host: String,
    /// The operation that the ACL allows or denies.
    pub operation: Operation,
    /// Whether the operation is allowed or denied.
    pub permission: Permission,
}

/// Why an ACL or an ACL filter is refused. The client gets Kafka's error code INVALID_REQUEST.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum InvalidAcl {
    /// An enum field has a numeric code that isn't allowed. Holds the field's name and the code.
    #[error("Invalid {0} {1}")]
    Code(&'static str, i32),
    /// A field is empty. Holds the field's name.
    #[error("Invalid empty {0}")]
    Empty(&'static str),
    /// A field is longer than `NAME_BYTES_MAX`. Holds the field's name.
    #[error("The {0} is longer than {NAME_BYTES_MAX} bytes")]
    TooLong(&'static str),
    /// The ACL is for the cluster, but its resource name isn't `kafka-cluster`.
    #[error("The only valid name for the CLUSTER resource is kafka-cluster")]
    ClusterName,
    /// A principal without a type.
    #[error("The principal `{0}` has no type: write `User:{0}`")]
    Principal(String),
    /// A host with `/` that isn't a valid CIDR range.
    #[error("The host `{0}` isn't a valid CIDR range such as 10.0.0.0/8 or 2001:db8::/32")]
    Range(String),
}

impl Acl {
    /// Checks a new ACL.
    ///
    /// # Errors
    /// The first field that is invalid.
    pub fn validate(&self) -> Result<(), InvalidAcl> {
        if self.resource_type == ResourceType::Cluster && self.resource_name != Resource::CLUSTER.name {
            return Err(InvalidAcl::ClusterName);
        }
        for (field, text) in [
            ("resource name", &self.resource_name),
            ("principal", &self.principal),
            ("host", &self.host),
        ] {
            match text.len() {
                0 => return Err(InvalidAcl::Empty(field)),
                1..=NAME_BYTES_MAX => {}
                _ => return Err(InvalidAcl::TooLong(field)),
            }
        }
        if !self.principal.contains(':') {
            return Err(InvalidAcl::Principal(self.principal.clone()));
        }
        if self.host.contains('/') && HostPattern::parse(&self.host).is_none() {
            return Err(InvalidAcl::Range(self.host.clone()));
        }
        Ok(())
    }

    /// The principal's name, if its type is `User`.
    pub(crate) fn user(&self) -> Option<&str> {
        self.principal.strip_prefix("User:")
    }

    /// The principal's name, if it is a group.
    #[must_use]
    pub fn group(&self) -> Option<&str> {
        self.principal.strip_prefix("Group:").filter(|name| is_group_name(name))
    }

    /// Whether one client could match the principals of both ACLs.
    #[must_use]
    pub fn may_share_client(&self, other: &Self) -> bool {
        let has_many = |acl: &Self| acl.user() == Some(WILDCARD) || acl.group().is_some();
        self.principal == other.principal || has_many(self) || has_many(other)
    }

    /// The prefix of the resource names that the ACL applies to, empty for `*`. `None` if it applies to only one name.
    pub(crate) fn prefix(&self) -> Option<&str> {
        match self.pattern_type {
            PatternType::Prefixed => Some(&self.resource_name),
            PatternType::Literal => (self.resource_name == WILDCARD).then_some(""),
        }
    }
}

impl fmt::Display for Acl {
    /// Formats the ACL as Kafka's audit log does.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "StandardAcl[resourceType={}, resourceName={}, patternType={}, principal={}, host={}, operation={}, \
             permissionType={}]",
            self.resource_type.name(),
            self.resource_name,
            self.pattern_type.name(),
            self.principal,
            self.host,
            self.operation.name(),
            self.permission.name()
        )
    }
}
