//! The limit on repeated warnings.

mod repeated_warnings;

pub use repeated_warnings::{Reminder, RepeatedWarnings};
