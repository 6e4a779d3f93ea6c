//! ACLs: the requests, their text, new ACLs by role, and the question whether a user may do something.

mod grant;
mod of_user;
mod question;
mod requests;
mod text;

pub use grant::{Grant, Roles};
pub(crate) use of_user::{allows_without_acl, described};
pub use of_user::{check_unused_name, removable_grants, remove_grants};
pub use question::{Decision, Question};
pub use requests::{check_operation, create_acls, delete_acls, describe_acls, parse_operation};
pub use text::{cells, json_of, pattern_of, principal, sentence, user_name};
