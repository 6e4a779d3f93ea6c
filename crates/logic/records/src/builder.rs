//! Builds record batches for coordinators, transaction markers, compaction, tests and tools.

use bytes::Bytes;
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TimestampMs};

use crate::cursor::{Cursor, Pieces};
use crate::header::ATTRIBUTES_AT;
use crate::pack::pack;
use crate::varint::{put_varint, put_varlong};
use crate::{
    Attributes, BATCH_HEADER_BYTES, BatchError, BatchHeader, Compression, CompressionLevels, EncodedHeaders,
    EndTransactionMarker, LOG_OVERHEAD_BYTES, MAGIC_V2, NO_SEQUENCE, NO_TIMESTAMP, Record, RecordHeader, TimestampType,
    compress,
};

/// [`BatchBuilder::finish_retaining`] holds at most this much before compression.
const HELD_BYTES: usize = 1 << 20;

/// A record to add to a batch. The builder assigns its offset.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NewRecord {
    /// The timestamp; -1 means none.
    pub timestamp: TimestampMs,
    /// The key; `None` is null.
    pub key: Option<Bytes>,
    /// The value; `None` is a tombstone.
    pub value: Option<Bytes>,
    /// Headers in order.
    pub headers: Vec<RecordHeader>,
}

impl NewRecord {
    /// A record with key and value.
    #[must_use]
    pub fn new(timestamp: TimestampMs, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Self {
        Self {
            timestamp,
            key: Some(key.into()),
            value: Some(value.into()),
            headers: Vec::new(),
        }
    }
}

/// Builds one batch. Flags can be set at any time before [`BatchBuilder::finish`].
#[derive(Debug, Clone)]
pub struct BatchBuilder {
    header: BatchHeader,
    compression: Compression,
    /// The timestamp of the first record, or the delete horizon (KIP-534). Once set, it doesn't change.
    base_timestamp: Option<TimestampMs>,
    max_timestamp: TimestampMs,
    /// The original batch's last offset delta, when compaction rebuilds a batch. `None` for a new batch, whose last
    /// record determines the delta.
    fixed_last_offset_delta: Option<i32>,
    next_offset_delta: i64,
    payload: Vec<u8>,
    records: usize,
    /// The first error that occurred while building. It is deferred until `finish`, so that `append` needn't return a
    /// `Result`.
    failure: Option<&'static str>,
}

impl Default for BatchBuilder {
    fn default() -> Self {
        Self::new()
    }
}

impl BatchBuilder {
    /// An empty, uncompressed batch at offset 0 without a producer id.
    #[must_use]
    pub fn new() -> Self {
        Self::from_header(BatchHeader {
            base_offset: Offset::ZERO,
            batch_length: 0,
            leader_epoch: LeaderEpoch::NONE,
            magic: MAGIC_V2,
            crc: 0,
            attributes: Attributes::default(),
            last_offset_delta: 0,
            base_timestamp: NO_TIMESTAMP,
            max_timestamp: NO_TIMESTAMP,
            producer_id: ProducerId::NONE,
            producer_epoch: ProducerEpoch(-1),
            base_sequence: NO_SEQUENCE,
            record_count: 0,
        })
    }

    /// Starts a batch that keeps some of the records of `original`, for compaction. The header keeps the original
    /// offsets and sequences, because even a batch without records carries its producer's last sequence.
    ///
    /// # Errors
    /// [`BatchError::UnsupportedCompression`] if `original` names an unknown codec.
    pub fn retaining(original: &BatchHeader) -> Result<Self, BatchError> {
        let mut builder = Self::from_header(*original);
        builder.compression = original.compression()?;
        builder.fixed_last_offset_delta = Some(original.last_offset_delta);
        builder.base_timestamp = original.delete_horizon();
        Ok(builder)
    }

    /// The control batch that ends a producer's transaction on a partition.
    #[must_use]
    pub fn end_transaction(
        producer_id: ProducerId,
        producer_epoch: ProducerEpoch,
        marker: EndTransactionMarker,
        now: TimestampMs,
    ) -> Self {
        let record = NewRecord::new(now, marker.control_type().encode(), marker.encode());
        Self::new()
            .producer(producer_id, producer_epoch, NO_SEQUENCE)
            .transactional(true)
            .control(true)
            .with(record)
    }

    fn from_header(header: BatchHeader) -> Self {
        Self {
            header,
            compression: Compression::None,
            base_timestamp: None,
            max_timestamp: NO_TIMESTAMP,
            fixed_last_offset_delta: None,
            next_offset_delta: 0,
            payload: Vec::new(),
            records: 0,
            failure: None,
        }
    }

    /// Sets the offset of the first record.
    #[must_use]
    pub fn base_offset(mut self, base_offset: Offset) -> Self {
        self.header.base_offset = base_offset;
        self
    }

    /// Sets the leader epoch in the header.
    #[must_use]
    pub fn leader_epoch(mut self, leader_epoch: LeaderEpoch) -> Self {
        self.header.leader_epoch = leader_epoch;
        self
    }

    /// Sets the idempotent producer, and the sequence of the first record.
    #[must_use]
    pub fn producer(mut self, producer_id: ProducerId, producer_epoch: ProducerEpoch, base_sequence: i32) -> Self {
        self.header.producer_id = producer_id;
        self.header.producer_epoch = producer_epoch;
        self.header.base_sequence = base_sequence;
        self
    }

    /// Sets whether the batch is part of a transaction.
    #[must_use]
    pub fn transactional(mut self, transactional: bool) -> Self {
        self.header.attributes = self.header.attributes.with_transactional(transactional);
        self
    }

    /// Sets whether the batch is a control batch.
    #[must_use]
    pub fn control(mut self, control: bool) -> Self {
        self.header.attributes = self.header.attributes.with_control(control);
        self
    }

    /// Sets the compression codec.
    #[must_use]
    pub fn compression(mut self, compression: Compression) -> Self {
        self.compression = compression;
        self
    }

    /// Sets the timestamp type to `LogAppendTime`, which gives all records the timestamp `now`.
    #[must_use]
    pub fn log_append_time(mut self, now: TimestampMs) -> Self {
        self.header.attributes = self.header.attributes.with_timestamp_type(TimestampType::LogAppendTime);
        self.header.max_timestamp = now;
        self
    }

    /// Sets the time after which the tombstones and markers in the batch can be removed (KIP-534). Call this before
    /// adding the first record.
    #[must_use]
    pub fn delete_horizon(mut self, horizon: TimestampMs) -> Self {
        if self.records > 0 {
            self.failure = self
                .failure
                .or(Some("the delete horizon was set after the first record"));
        }
        self.header.attributes = self.header.attributes.with_delete_horizon(true);
        self.base_timestamp = Some(horizon);
        self
    }

    /// Like [`BatchBuilder::append`], for chained calls.
    #[must_use]
    pub fn with(mut self, record: NewRecord) -> Self {
        self.append(record);
        self
    }

    /// Adds a record at the next offset.
    pub fn append(&mut self, record: NewRecord) {
        match i32::try_from(self.next_offset_delta) {
            Ok(offset_delta) => self.write(
                offset_delta,
                (record.timestamp, record.key.as_deref(), record.value.as_deref()),
                |body| {
                    put_varint(body, i32::try_from(record.headers.len()).unwrap_or(i32::MAX));
                    record
                        .headers
                        .iter()
                        .all(|header| put_bytes(body, Some(&header.key)) && put_bytes(body, header.value.as_deref()))
                },
            ),
            Err(_) => self.failure = self.failure.or(Some("too many records")),
        }
    }

    /// Adds a record that compaction keeps, at its original offset. Offsets must ascend.
    pub fn retain(&mut self, record: &Record) {
        let delta = record.offset.0.checked_sub(self.header.base_offset.0);
        match delta.and_then(|delta| i32::try_from(delta).ok()) {
            Some(delta) if i64::from(delta) >= self.next_offset_delta => self.write(
                delta,
                (record.timestamp, record.key.as_deref(), record.value.as_deref()),
                |body| {
                    body.extend_from_slice(&record.headers.0);
                    true
                },
            ),
            _ => {
                self.failure = self
                    .failure
                    .or(Some("a retained record's offset is out of order or outside the batch"))
            }
        }
    }

    fn write(
        &mut self,
        offset_delta: i32,
        (timestamp, key, value): (TimestampMs, Option<&[u8]>, Option<&[u8]>),
        put_headers: impl FnOnce(&mut Vec<u8>) -> bool,
    ) {
        let base = *self.base_timestamp.get_or_insert(timestamp);
        // The rest is for the numbers, and for a few small headers.
        let mut body = Vec::with_capacity(key.map_or(0, <[u8]>::len) + value.map_or(0, <[u8]>::len) + 64);
        body.push(0);
        put_varlong(&mut body, timestamp.0.wrapping_sub(base.0));
        put_varint(&mut body, offset_delta);
        let mut fits = put_bytes(&mut body, key);
        fits &= put_bytes(&mut body, value);
        fits &= put_headers(&mut body);
        match i32::try_from(body.len()) {
            Ok(length) if fits => put_varint(&mut self.payload, length),
            _ => self.failure = self.failure.or(Some("a record is 2 GiB or larger")),
        }
        self.payload.append(&mut body);
        self.records += 1;
        self.next_offset_delta = i64::from(offset_delta) + 1;
        self.max_timestamp = self.max_timestamp.max(timestamp);
    }

    /// The finished batch with its CRC.
    ///
    /// # Errors
    /// [`BatchError::Unbuildable`] if it is too large for v2, a retained record was out of order, or the codec failed.
    pub fn finish(mut self) -> Result<Bytes, BatchError> {
        // Kafka doesn't compress an empty batch either.
        let compression = if self.records == 0 {
            Compression::None
        } else {
            self.compression
        };
        let payload = compress(compression, std::mem::take(&mut self.payload))?;
        self.with_payload(compression, payload)
    }

    /// Retains all of `records()` in an empty builder, and finishes the batch. A large batch is never whole in memory before
    /// its compression. Its records are read twice instead, because zstd's header has their size.
    ///
    /// # Errors
    /// As [`BatchBuilder::finish`], or the first error of the records.
    pub fn finish_retaining<I>(mut self, records: impl Fn() -> I) -> Result<Bytes, BatchError>
    where
        I: Iterator<Item = Result<Record, BatchError>>,
    {
        let (builder, compression, mut dropped_bytes) = (self.clone(), self.compression, 0);
        if compression == Compression::None {
            self.payload.reserve(self.header.size_bytes());
        }
        for record in records() {
            self.retain(&record?);
            if compression != Compression::None && self.payload.len() > HELD_BYTES {
                dropped_bytes += std::mem::take(&mut self.payload).len();
            }
        }
        if dropped_bytes == 0 {
            return self.finish();
        }
        let (plain_bytes, mut payload) = (dropped_bytes + self.payload.len(), Vec::new());
        let source = Cursor::new(Retained {
            builder,
            records: records(),
        });
        pack(
            compression,
            CompressionLevels::default(),
            plain_bytes,
            source,
            &mut payload,
        )
        .map_err(|error| BatchError::Unbuildable(format!("{compression}: {error}")))?;
        self.with_payload(compression, payload)
    }

    fn with_payload(self, compression: Compression, payload: Vec<u8>) -> Result<Bytes, BatchError> {
        if let Some(reason) = self.failure {
            return Err(BatchError::Unbuildable(reason.to_owned()));
        }
        let too_large = |_| BatchError::Unbuildable("the batch is too large".to_owned());
        let mut header = self.header;
        let length = BATCH_HEADER_BYTES - LOG_OVERHEAD_BYTES + payload.len();
        header.batch_length = i32::try_from(length).map_err(too_large)?;
        header.record_count = i32::try_from(self.records).map_err(too_large)?;
        header.attributes = header.attributes.with_compression(compression);
        let last_offset_delta = i32::try_from((self.next_offset_delta - 1).max(0)).map_err(too_large)?;
        header.last_offset_delta = self.fixed_last_offset_delta.unwrap_or(last_offset_delta);
        if last_offset_delta > header.last_offset_delta {
            return Err(BatchError::Unbuildable(
                "the offset of a retained record is beyond the batch".to_owned(),
            ));
        }
        header.base_timestamp = self.base_timestamp.unwrap_or(NO_TIMESTAMP);
        // As in Kafka, a batch that compaction has emptied keeps its original maximum timestamp.
        let emptied = self.records == 0 && self.fixed_last_offset_delta.is_some();
        if header.timestamp_type() == TimestampType::CreateTime && !emptied {
            header.max_timestamp = self.max_timestamp;
        }
        let mut batch = Vec::with_capacity(BATCH_HEADER_BYTES + payload.len());
        batch.extend(header.encode());
        batch.extend(payload);
        header.crc = types::crc32c(&batch[ATTRIBUTES_AT..]);
        batch[..BATCH_HEADER_BYTES].copy_from_slice(&header.encode());
        Ok(batch.into())
    }
}

/// Retained records, encoded one at a time.
struct Retained<I> {
    builder: BatchBuilder,
    records: I,
}

impl<I: Iterator<Item = Result<Record, BatchError>>> Pieces for Retained<I> {
    fn piece(&self) -> &[u8] {
        &self.builder.payload
    }

    fn advance(&mut self) -> Result<bool, BatchError> {
        self.builder.payload.clear();
        let record = self.records.next().transpose()?;
        Ok(record.map(|record| self.builder.retain(&record)).is_some())
    }
}

/// Encodes the headers one by one (RECORD-1). It stops before a header that is too large for the format.
impl FromIterator<RecordHeader> for EncodedHeaders {
    fn from_iter<I: IntoIterator<Item = RecordHeader>>(headers: I) -> Self {
        let (mut body, mut count, mut end) = (Vec::new(), 0, 0);
        for (number, header) in (1..=i32::MAX).zip(headers) {
            if !(put_bytes(&mut body, Some(&header.key)) && put_bytes(&mut body, header.value.as_deref())) {
                break;
            }
            (count, end) = (number, body.len());
        }
        body.truncate(end);
        let mut encoded = Vec::new();
        put_varint(&mut encoded, count);
        encoded.append(&mut body);
        Self(encoded.into())
    }
}

/// Writes the length and the bytes. Returns false if the length is too large for the format.
fn put_bytes(out: &mut Vec<u8>, bytes: Option<&[u8]>) -> bool {
    let Some(bytes) = bytes else {
        put_varint(out, -1);
        return true;
    };
    let Ok(length) = i32::try_from(bytes.len()) else {
        return false;
    };
    put_varint(out, length);
    out.extend_from_slice(bytes);
    true
}
