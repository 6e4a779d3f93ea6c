//! Parses, checks, compresses and builds record batches of format v2.
//!
//! A batch stays as its producer encoded it, from the socket to the disk and to the consumer, unless its topic names
//! another codec. The leader checks each record once ([`Batch::check_records`]), and writes the base offset and the
//! leader epoch, which the CRC doesn't cover ([`stamp()`]). After that, most work needs only the first 61 bytes
//! ([`BatchHeader`]). Payloads are decoded again for control records, compaction, lookups by time, and tools.
//! A node does that with [`Batch::stream`], within its memory limit.
//!
//! Invariants:
//! - RECORD-1: no input causes a panic, an overflow, or an allocation larger than the input itself or an explicit
//!   limit.
//! - RECORD-2: whenever bytes that the CRC covers are changed, the CRC is recomputed.
//! - RECORD-3: slices share the buffer of the input. An uncompressed payload is never copied.
//! - RECORD-4: an iterator ends after its first error.

mod aborted;
mod append_check;
mod attributes;
mod batch;
mod batches;
mod builder;
mod committed;
mod compression;
mod control;
mod cursor;
mod decoders;
mod error;
mod header;
mod lz4;
mod pack;
mod record;
mod snappy;
mod stamp;
mod stream;
#[cfg(test)]
mod tests;
mod unpack;
mod varint;
mod walk;

pub use aborted::AbortedFilter;
pub use append_check::{AppendRules, CheckedRecords};
pub use attributes::{Attributes, Compression, TimestampType};
pub use batch::Batch;
pub use batches::{Batches, Tail, batches};
pub use builder::{BatchBuilder, NewRecord};
pub use committed::Committed;
pub use compression::{DECOMPRESSED_BYTES_CEILING, MAX_DECOMPRESSED_BYTES, compress, decompress, decompression_limit};
pub use control::{ControlRecordType, EndTransactionMarker};
pub use decoders::{DecoderMemory, Decoders};
pub use error::{BatchError, RecordFault};
pub use header::{BATCH_HEADER_BYTES, BatchHeader, LOG_OVERHEAD_BYTES, MAGIC_V2, NO_SEQUENCE, NO_TIMESTAMP};
pub use pack::CompressionLevels;
pub use record::{EncodedHeaders, Record, RecordHeader, Records};
pub use stamp::{stamp, stamp_log_append_time, stamp_max_timestamp};
pub use stream::RecordStream;
pub use walk::{RECORDS_NAMED_MAX, RecordView, Visitor, any_record};
