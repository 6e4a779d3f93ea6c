//! Who may do what: ACLs, users and quotas, and the question whether a user may perform an operation.

mod acls;
mod page;
mod question;
mod quotas;
mod rules;
mod users;
pub(crate) mod words;

pub(crate) use acls::of_topic;
pub(crate) use page::page;
pub(crate) use rules::Rules;
