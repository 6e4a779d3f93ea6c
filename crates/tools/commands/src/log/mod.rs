//! `klamm log`: the brokers' logs that need an operator's decision.

mod list;
mod log_command;

pub use log_command::LogCommand;
