//! The `klamm config` commands, which show and change configurations.

mod alter;
mod config_command;
mod describe;

pub use config_command::ConfigCommand;
