//! The commands and metrics for operators and developers.

mod bench;
mod dev;
mod metrics;
mod transaction_tools;
mod verify;
