//! `kafka-console-consumer` and `kafka-console-producer`, with their formats of records as text.

pub(super) mod consumer;
mod message_formatter;
pub(super) mod producer;
mod record_lines;
