//! The `klamm group` commands, which inspect and manage consumer, share and streams groups.

mod age;
mod delete;
mod delete_offsets;
mod describe;
mod group_command;
mod list;
mod queue;
mod redrive;
mod reset_offsets;
mod streams;
mod undo;

pub use group_command::GroupCommand;
