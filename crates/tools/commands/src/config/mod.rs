//! The `klamm config` commands, which show and change configurations.

mod alter;
mod config_command;
mod describe;
mod loss_warning;

pub use config_command::ConfigCommand;
pub(crate) use loss_warning::alter_and_warn;
