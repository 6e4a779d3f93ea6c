//! Moves the [audit trail](metadata::audit) from a node to the controller, and from the metadata to its topic.

mod reports;
mod writer;

pub(crate) use reports::report_audit;
pub(crate) use writer::write_trail;
