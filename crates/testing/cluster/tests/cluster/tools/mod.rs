//! The commands and metrics for operators and developers.

mod bench;
mod dev;
mod metrics;
mod stopped_consumers;
mod transaction_tools;
mod verify;
