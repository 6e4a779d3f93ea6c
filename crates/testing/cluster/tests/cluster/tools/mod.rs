//! The commands and metrics for operators and developers.

mod balance_commands;
mod bench;
mod bootstrap_controller;
mod careful_commands;
mod console_changes;
mod console_messages;
mod dev;
mod dev_control;
mod events;
mod first_day;
mod first_mistakes;
mod group_undo;
mod idle_memory;
mod image;
mod lag_causes;
pub(crate) mod metrics;
mod pasted_commands;
mod questions;
mod queue_commands;
mod reassign_tool;
mod record_changes;
mod settings_check;
mod stopped_consumers;
mod strimzi;
mod top;
mod transaction_tools;
mod verify;
