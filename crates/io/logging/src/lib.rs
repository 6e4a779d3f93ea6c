//! Log macros with stable targets, and the limit on repeated warnings.

mod repeated_warnings;
mod targets;

pub use repeated_warnings::{Reminder, RepeatedWarnings};
#[doc(hidden)]
pub use {targets::Target, tracing};
