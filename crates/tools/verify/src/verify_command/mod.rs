//! The command line of `klamm verify`.

mod command;
mod conflicts;
mod wipes;

pub use command::VerifyArgs;
