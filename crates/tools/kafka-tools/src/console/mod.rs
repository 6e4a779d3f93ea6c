//! The console producer and both console consumers, with their formats of records as text.

pub(super) mod consumer;
mod consumer_options;
mod message_formatter;
pub(super) mod producer;
mod record_lines;
pub(super) mod share_consumer;
