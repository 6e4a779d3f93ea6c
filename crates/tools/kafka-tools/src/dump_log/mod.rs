//! `kafka-dump-log` (`DumpLogSegments`). It only reads, so it is safe on the files of a running broker.

mod batches;
mod command;
mod decoder;
mod group_records;
mod indexes;
mod layout;
mod producers;
mod segment;
mod share_and_streams_records;
mod transaction_records;

pub(super) use command::{OPTIONS, run};
pub(super) use share_and_streams_records::{format_share_group_record, format_share_state_record};
pub(super) use transaction_records::format_transaction_record;
