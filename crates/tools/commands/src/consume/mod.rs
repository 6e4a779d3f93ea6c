//! `klamm consume`.
//!
//! `consume_command` has the options, `stream` prints records as they arrive, and `last` finds the newest ones. `start`
//! decides where reading begins, and `filter` which records are printed.

mod consume_command;
mod filter;
mod last;
mod start;
mod stream;

pub use consume_command::ConsumeArgs;
