//! Turns the controller's decisions and the brokers' reports into [events](crate::events).

mod changes;
mod nodes;
mod records;

pub(super) use records::{event_records, report_events};
