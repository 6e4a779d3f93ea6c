//! `klamm topic …`.

mod alter;
mod create;
mod delete;
mod describe;
mod empty;
mod list;
mod replication_factor;
mod topic_command;

pub use topic_command::TopicCommand;
