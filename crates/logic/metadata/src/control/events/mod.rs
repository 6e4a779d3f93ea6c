//! Turns the controller's decisions and the brokers' reports into [events](crate::events), and into the
//! [audit trail](crate::audit).

mod changes;
mod nodes;
mod records;
mod trail;

pub(super) use records::{describe_request, event_records, report_events};
pub(super) use trail::{Changed, audit_written, report_audit, restored_trail};
