//! Errors of record batches.
//!
//! The documentation of each variant names its Kafka error code. Clients retry after `CORRUPT_MESSAGE`, so only errors
//! that a retry can correct have that code.

use thiserror::Error;

use crate::Compression;

/// A batch is invalid or can't be appended.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BatchError {
    /// The buffer ends before the end of the batch. `CORRUPT_MESSAGE`.
    #[error("the batch is truncated: {needed} bytes needed, {available} available")]
    Truncated {
        /// The number of bytes needed: the size of the batch, or of a batch header if even the header is incomplete.
        needed: usize,
        /// The number of bytes that are present.
        available: usize,
    },
    /// The batch isn't in format v2. Kafka 4 has dropped the older formats (KIP-724). `INVALID_RECORD`.
    #[error("record batches must have magic 2, this one has {0}")]
    UnsupportedMagic(i8),
    /// A length that is too small for a header. `CORRUPT_MESSAGE`.
    #[error("the batch length {0} is smaller than a batch header")]
    InvalidBatchLength(i32),
    /// A negative number of records. `INVALID_RECORD`.
    #[error("invalid record count {0}")]
    InvalidRecordCount(i32),
    /// A negative last offset delta, or offsets above the largest possible one. `INVALID_RECORD`.
    #[error("invalid offset range: base offset {base_offset}, last offset delta {last_offset_delta}")]
    InvalidOffsetRange {
        /// The first offset.
        base_offset: i64,
        /// The last offset minus the first.
        last_offset_delta: i32,
    },
    /// The stored CRC doesn't match the batch's content, so the batch was corrupted after it was built.
    /// `CORRUPT_MESSAGE`.
    #[error("the batch is corrupt: stored crc {stored:08x}, computed crc {computed:08x}")]
    CrcMismatch {
        /// The CRC-32C in the header.
        stored: u32,
        /// The CRC-32C of the bytes.
        computed: u32,
    },
    /// A codec that Kafka doesn't have. `UNSUPPORTED_COMPRESSION_TYPE`.
    #[error("unknown compression type {0}")]
    UnsupportedCompression(u8),
    /// A zstd batch from a client that predates KIP-110, and couldn't read it. `UNSUPPORTED_COMPRESSION_TYPE`.
    #[error("produce requests before version 7 can't carry zstd")]
    ZstdInOldRequest,
    /// A partition without a batch in a produce request. `INVALID_RECORD`.
    #[error("a produce request must contain exactly one record batch per partition, this one has none")]
    NoBatch,
    /// A partition with several batches in a produce request. `INVALID_RECORD`.
    #[error("a produce request must contain exactly one record batch per partition, this one has more")]
    MoreThanOneBatch,
    /// A client's batch with a base offset other than 0. Only the leader assigns offsets. `INVALID_RECORD`.
    #[error("the base offset of an appended batch should be 0, but it is {0}")]
    NonZeroBaseOffset(i64),
    /// A client's batch without records. `INVALID_RECORD`.
    #[error("the batch has no records")]
    EmptyBatch,
    /// A client's batch whose offsets have gaps. `INVALID_RECORD`.
    #[error("inconsistent batch: last offset delta {last_offset_delta}, record count {record_count}")]
    InconsistentRecordCount {
        /// The last offset minus the first.
        last_offset_delta: i32,
        /// The number of records that the header declares.
        record_count: i32,
    },
    /// A client's control batch. Only brokers write these. `INVALID_RECORD`.
    #[error("clients are not allowed to write control records")]
    ControlBatchFromClient,
    /// A producer id with a sequence below 0. `INVALID_RECORD`.
    #[error("invalid sequence number {0} in a batch with a producer id")]
    InvalidSequence(i32),
    /// The batch is larger than `max.message.bytes`. `MESSAGE_TOO_LARGE`.
    #[error("the batch size of {size_bytes} bytes exceeds the maximum configured value of {max_message_bytes}")]
    MessageTooLarge {
        /// The size of the whole batch.
        size_bytes: usize,
        /// The topic's `max.message.bytes`.
        max_message_bytes: usize,
    },
    /// The batch is larger than `max.message.bytes` in the topic's codec. `MESSAGE_TOO_LARGE`.
    #[error(
        "the batch exceeds the maximum configured size of {max_message_bytes} bytes when stored with compression {compression}"
    )]
    RecompressedTooLarge {
        /// The codec in which the batch would be stored.
        compression: Compression,
        /// The topic's `max.message.bytes`.
        max_message_bytes: usize,
    },
    /// Records break a rule of their topic. `INVALID_TIMESTAMP` if a timestamp is among the reasons, else
    /// `INVALID_RECORD`.
    #[error("the topic refuses records of the batch{}", first_fault(named))]
    RefusedRecords {
        /// The first [`RECORDS_NAMED_MAX`](crate::RECORDS_NAMED_MAX) of these records, by their index in the batch.
        named: Vec<(usize, RecordFault)>,
        /// Whether any record, named or not, is refused for its timestamp.
        has_invalid_timestamp: bool,
    },
    /// A record can't be decoded, although the CRC is right. `INVALID_RECORD`.
    #[error("record {index} of the batch is invalid: {reason}")]
    InvalidRecord {
        /// The index of the record in its batch.
        index: usize,
        /// What is wrong with the record.
        reason: &'static str,
    },
    /// The codec can't decompress the payload. `INVALID_RECORD`.
    #[error("the batch does not decompress as {compression}: {reason}")]
    Decompression {
        /// The codec in the header.
        compression: Compression,
        /// The error of the codec.
        reason: String,
    },
    /// The decompressed records exceed the size limit. `MESSAGE_TOO_LARGE`.
    #[error("the batch exceeds the limit of {max_bytes} bytes when decompressed")]
    DecompressedTooLarge {
        /// The maximum size of the decompressed records, in bytes.
        max_bytes: usize,
    },
    /// The codec's window or one record doesn't fit into the node's memory for decompression. `MESSAGE_TOO_LARGE`.
    #[error(
        "decompressing the batch takes more than {bytes} bytes of memory: raise the broker's memory limit \
         (klamm.memory.limit.bytes), or use smaller records, smaller batches or a lower compression level"
    )]
    NeedsMemory {
        /// The memory that wasn't enough.
        bytes: usize,
    },
    /// The batches of one request together exceed the limit for their decompressed size. `MESSAGE_TOO_LARGE`.
    #[error("the batches of the request exceed the limit of {max_bytes} bytes when decompressed")]
    RequestDecompressedTooLarge {
        /// The maximum size of all decompressed records, in bytes.
        max_bytes: usize,
    },
    /// Larger than `segment.bytes`, so no segment can hold the batch. `RECORD_LIST_TOO_LARGE`.
    #[error("the batch of {size_bytes} bytes exceeds the segment size of {segment_bytes}")]
    LargerThanSegment {
        /// The size of the batch.
        size_bytes: usize,
        /// The topic's `segment.bytes`.
        segment_bytes: u32,
    },
    /// `BatchBuilder` can't encode a batch, for example because it exceeds the limits of format v2 or the codec failed.
    /// `RECORD_LIST_TOO_LARGE`.
    #[error("the batch can't be built: {0}")]
    Unbuildable(String),
}

/// Why a topic refuses a record that consumers could read (KIP-467).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum RecordFault {
    /// The topic is compacted, and the record has no key.
    #[error("a compacted topic cannot accept a record without a key")]
    MissingKey,
    /// The timestamp is further from the broker's time than `message.timestamp.before.max.ms` or `.after.max.ms` allows.
    #[error("timestamp {timestamp} is out of range: it should be within [{earliest}, {latest}]")]
    TimestampOutOfRange {
        /// The record's timestamp.
        timestamp: i64,
        /// The oldest timestamp that the topic accepts.
        earliest: i64,
        /// The newest timestamp that the topic accepts.
        latest: i64,
    },
    /// The batch has log append time, which only brokers can set.
    #[error("the producer should not set the timestamp type to LogAppendTime")]
    LogAppendTime,
}

fn first_fault(named: &[(usize, RecordFault)]) -> String {
    let first = named
        .first()
        .map(|(index, fault)| format!(", first record {index}: {fault}"));
    first.unwrap_or_default()
}
