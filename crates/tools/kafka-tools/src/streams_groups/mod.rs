//! `kafka-streams-groups` (`StreamsGroupCommand`).

mod changes;
mod checks;
mod command;
mod describe;
mod topics;
mod topology;

pub(super) use command::{OPTIONS, run};
