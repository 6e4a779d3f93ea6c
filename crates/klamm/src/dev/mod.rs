//! `klamm dev`: runs a cluster of real processes on this machine, for development and tests.

mod control;
mod dev_bucket;
mod dev_command;
mod dev_console;
mod dev_registry;
mod ephemeral;
mod operations;
mod relay;
mod secure_clients;
mod supervisor;

pub(crate) use dev_command::{DevArguments, run};
pub(crate) use ephemeral::join_ephemeral;
