//! The lines of JSON that the verifiable producer and consumer print.

use std::time::SystemTime;

use admin::json_text::{Object, object};
use anyhow::Result;
use chrono::{DateTime, Utc};
use terminal::output::write_line;

/// Starts the JSON object of an event, with the current timestamp and the event's name.
pub(super) fn event(name: &str) -> Object {
    object("timestamp", DateTime::<Utc>::from(SystemTime::now()).timestamp_millis()).with("name", name)
}

pub(super) fn print(event: Object) -> Result<()> {
    write_line(&event.to_string())
}
