//! `kafka-dump-log` (`DumpLogSegments`). It only reads, so it is safe on the files of a running broker.

mod batches;
mod command;
mod decoder;
mod group_records;
mod indexes;
mod producers;
mod segment;
mod transaction_records;

pub(super) use command::{OPTIONS, run};
pub(super) use transaction_records::format_transaction_record;
