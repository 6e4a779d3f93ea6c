//! Finds, opens, creates, moves and closes the logs in this broker's data directories (`log.dirs`).
//!
//! Start with `log_manager`, the counterpart of Kafka's `LogManager`. `data_directory` holds one directory.

mod data_directory;
mod journals;
mod kept;
mod last_run;
mod listing;
mod loading;
mod log_manager;
mod log_manager_error;
mod marks;
mod moves;
mod neighbours;
mod recovery_threads;
mod rescue;
mod scrub_position;
mod seen_metadata;
mod set_aside;
mod shared_names;
mod unclaimed;
mod unmounted;
mod unopened;

pub(crate) use kept::Inspection;
pub(crate) use log_manager::Place;
pub use log_manager::{FoundLog, FoundLogs, LogManager};
pub use log_manager_error::LogManagerError;
pub use recovery_threads::RecoveryThreads;
pub(crate) use recovery_threads::on_threads;
