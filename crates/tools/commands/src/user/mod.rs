//! `klamm user`: the users that log in with SCRAM.

mod password;
mod user_command;

pub use user_command::UserCommand;
