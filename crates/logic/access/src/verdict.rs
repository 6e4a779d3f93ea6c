//! A decision of the authorizer, with its reason.

use std::fmt;

use crate::{Acl, Permission};

/// Whether an action is allowed, and why.
#[must_use]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict<'a> {
    /// Allowed, because the client is in `super.users`.
    SuperUser,
    /// This ACL matched. Its permission says whether the action is allowed or denied.
    Acl(&'a Acl),
    /// Denied: the resource has ACLs, but none for this client and operation.
    NoMatch,
    /// The resource has no ACL.
    NoAcl {
        /// Whether the action is allowed, which `allow.everyone.if.no.acl.found` decides.
        is_allowed: bool,
    },
}

impl Verdict<'_> {
    /// Whether the client may perform the action.
    #[must_use]
    #[inline]
    pub fn is_allowed(&self) -> bool {
        match self {
            Self::SuperUser => true,
            Self::Acl(acl) => acl.permission == Permission::Allow,
            Self::NoMatch => false,
            Self::NoAcl { is_allowed } => *is_allowed,
        }
    }
}

impl fmt::Display for Verdict<'_> {
    /// Formats the verdict as Kafka's audit log does.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SuperUser => f.write_str("SuperUser"),
            Self::Acl(acl) => write!(f, "MatchingAcl(acl={acl})"),
            Self::NoAcl { is_allowed: true } => f.write_str("DefaultAllow"),
            Self::NoAcl { is_allowed: false } | Self::NoMatch => f.write_str("DefaultDeny"),
        }
    }
}
