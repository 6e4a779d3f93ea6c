//! `klamm user`: the users that log in with SCRAM, and the groups of users.

mod disconnect;
mod groups;
mod password;
mod user_command;

pub use user_command::UserCommand;
