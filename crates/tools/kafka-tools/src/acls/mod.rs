//! `kafka-acls` (`AclCommand`).

mod command;
mod targets;

pub(super) use command::{OPTIONS, run};
