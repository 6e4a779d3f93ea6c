//! `klamm log`: the brokers' logs that need an operator's decision.

mod discard;
mod list;
mod log_command;
mod rescue;
mod rescue_steps;
mod set_aside;
mod skip;

pub use log_command::LogCommand;
pub(crate) use set_aside::aside_logs;
