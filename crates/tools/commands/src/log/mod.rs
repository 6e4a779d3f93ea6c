//! `klamm log`: the brokers' logs that need an operator's decision.

mod discard;
mod list;
mod log_command;
mod rescue;
mod skip;

pub use log_command::LogCommand;
