//! `kafka-configs` (`ConfigCommand`).

mod command;
mod entities;
mod quotas;
mod resources;
mod scram;

pub(super) use command::{OPTIONS, run};
