//! `kafka-configs` (`ConfigCommand`).

mod command;
mod entities;
mod quotas;
mod resources;

pub(super) use command::{OPTIONS, run};
