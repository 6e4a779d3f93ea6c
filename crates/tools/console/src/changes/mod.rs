//! The dialogs that change the cluster.
//!
//! A change is one function that only reads, and returns a `Draft`. The draft holds the requests as a future that
//! hasn't started. So the preview, the command line and the change itself come from the same values.
//!
//! CHANGE-1: only a POST with the field `apply` starts that future, and only if changes are turned on.
//!
//! CHANGE-2: every change is applied only if the dialog has shown its plan. `seen` has the mechanism.
//!
//! CHANGE-3: a plan comes from the cluster, through `validate_only` or `admin::dry_run`, wherever the cluster can tell.

mod acls;
mod balance;
mod config;
mod delivery;
mod draft;
mod effect;
mod empty_topic;
mod encoding;
mod form;
mod frame;
mod groups;
mod leaders;
mod produce;
mod register_schema;
mod seen;
mod send_again;
mod table;
mod topics;
mod undelete_topic;
mod users;

pub(crate) use acls::parameters_of as acl_parameters;
pub(crate) use frame::{Outcome, dialog, submit};
