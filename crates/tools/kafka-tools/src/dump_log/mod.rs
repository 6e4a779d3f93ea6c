//! `kafka-dump-log` (`DumpLogSegments`). It only reads, so it is safe on the files of a running broker.

mod batches;
mod command;
mod decoder;
mod indexes;
mod producers;
mod segment;

pub(super) use command::{OPTIONS, run};
