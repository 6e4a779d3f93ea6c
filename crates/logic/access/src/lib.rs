//! Access control: which client may perform which operation on which resource.
//!
//! The broker's API table lists the [`Rule`]s of each request. The [`StandardAuthorizer`] decides whether a
//! [`Requester`] may perform an [`Action`], using the [`Acls`] in the cluster's metadata. All enums use Kafka's codes
//! and names.

mod acl;
mod acls;
mod authorizer;
mod codes;
mod entries;
mod filter;
#[cfg(test)]
mod group_tests;
mod groups;
mod host;
mod new_readers;
mod operation;
mod principal;
mod resource;
mod rule;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod trail_tests;
mod tree;
mod verdict;

pub use acl::{Acl, InvalidAcl, NAME_BYTES_MAX, PatternType, Permission, WILDCARD};
pub use acls::{Acls, AclsVersion};
pub use authorizer::{AUDIT_TOPIC, Action, Requester, StandardAuthorizer};
pub use filter::{AclFilter, PatternFilter};
pub use groups::{GROUP_NAME_BYTES_MAX, GROUPS_MAX, Groups, Memberships};
pub use operation::Operation;
pub use principal::Principal;
pub use resource::{Resource, ResourceType};
pub use rule::Rule;
pub use verdict::Verdict;
