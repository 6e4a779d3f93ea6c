//! A controller's part in the promise REACH. The crate `reach` has the rules, and the crate `node` sends the probes.
//!
//! `reports` collects what the nodes say about their paths, in the form of `messages`. `verdicts` acts on it.

mod messages;
mod reports;
mod verdicts;

pub use messages::report_message;
pub(crate) use reports::PathReports;
