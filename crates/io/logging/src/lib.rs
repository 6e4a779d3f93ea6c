//! The levels of the log, and the limit on repeated warnings.

mod loggers;
mod repeated_warnings;

pub use loggers::{LOGGERS, LogLevel, Loggers, REQUEST_LOGGER, ROOT_LOGGER};
pub use repeated_warnings::{Reminder, RepeatedWarnings};
