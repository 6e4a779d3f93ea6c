//! The logs that brokers have set aside, and their rescue as a topic.

mod planning;
mod set_aside;
mod steps;

pub use planning::{RescueOptions, Rescues};
pub(crate) use set_aside::search_broker;
pub use set_aside::{aside_logs, call_about, search};
pub use steps::Rescued;
