//! `klamm consume`, and `klamm get`, which prints one record in the same forms.
//!
//! `consume_command` has the options, `stream` prints records as they arrive, and `last` finds the newest ones. `start`
//! decides where reading begins, and `filter` which records are printed. `queue` reads as a member of a share group.
//! `decoding` turns records with a schema into JSON. `advice` has the notes on standard error.

mod advice;
mod consume_command;
mod decoding;
mod filter;
mod get_command;
mod last;
mod queue;
mod start;
mod stream;

pub use consume_command::ConsumeArgs;
pub use get_command::GetArgs;
pub(crate) use start::{assign, list_of, readable};
