//! `kafka-topics` (`TopicCommand`).

mod change;
mod checks;
mod command;
mod describe;
mod listing;

pub(super) use command::{OPTIONS, run};
