//! `klamm topic …`.

mod alter;
mod create;
mod delete;
mod describe;
mod empty;
mod list;
mod replication_factor;
mod topic_command;
mod undelete;

pub use topic_command::TopicCommand;
