//! The `klamm group` commands, which inspect and manage consumer groups.

mod delete;
mod describe;
mod group_command;
mod list;
mod reset_offsets;

pub use group_command::GroupCommand;
