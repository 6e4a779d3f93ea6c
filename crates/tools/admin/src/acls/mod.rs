//! ACLs: the requests, their text, new ACLs by role, and the question whether a user may do something.

mod grant;
mod of_user;
mod question;
mod requests;
mod text;
mod user_groups;

pub use grant::{Grant, Roles};
pub use of_user::{Removed, check_unused_name, removable_grants, removable_groups, remove_grants};
pub(crate) use of_user::{allows_without_acl, described};
pub use question::{Decision, Question};
pub use requests::{check_operation, create_acls, delete_acls, describe_acls, parse_operation};
pub use text::{cells, group_name, json_of, pattern_of, principal, sentence, user_name};
pub(crate) use user_groups::known_groups;
pub use user_groups::{Membership, change_groups, list_groups, membership};
