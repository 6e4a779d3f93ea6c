//! The unpacked records of an ordered share-partition, and the batches that a response is made of.
//!
//! Heads are scattered over the log's batches, so this cache has single records. Each is a copy, because a stuck record
//! would otherwise keep the buffer of its whole read. Any record may be dropped, and is then read again.
//!
//! ORD-4: a response has exactly its acquired records, ascending, with their offsets, timestamps, keys, values and headers.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use records::{BATCH_HEADER_BYTES, BatchBuilder, BatchError, BatchHeader, Compression, Decoders, Record, Tail};
use replicas::ReadResult;
use share::{SharePartition, key_hash};
use types::{Offset, TimestampMs};

use super::read_ahead::{BrokerBytes, is_aborted};

/// One read is unpacked up to this size in memory, also inside a batch.
const SPAN_BYTES: usize = 4 << 20;
/// With this much in the cache, a fetch that has records doesn't read ahead.
const AHEAD_BYTES: usize = 8 << 20;
/// A cache above this size is emptied before it takes more.
const PARTITION_BYTES: usize = 16 << 20;
/// A record's timestamp delta, and with it its length, may take this many more bytes in a new batch.
const DELTA_BYTES: usize = 10;

/// A record with the header of its batch.
#[derive(Debug)]
pub(super) struct LogRecord {
    header: BatchHeader,
    pub(super) record: Record,
    key_hash: Option<u64>,
    /// The most that the record adds to a response.
    pub(super) size_bytes: usize,
}

impl LogRecord {
    fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.size_bytes
    }
}

/// All records to deliver in a range of offsets. Markers and aborted records aren't among them.
#[derive(Debug)]
pub(super) struct Span {
    pub(super) offsets: Range<Offset>,
    records: Vec<Arc<LogRecord>>,
}

impl Span {
    /// Unpacks a read from this offset. The span ends before an unreadable record, and fails if that is the first.
    pub(super) fn unpack(from: Offset, read: &ReadResult, decoders: &Decoders) -> Result<Self, BatchError> {
        let mut span = Self {
            offsets: from..from,
            records: Vec::new(),
        };
        match span.extend(read, decoders) {
            Err(error) if span.offsets.is_empty() => Err(error),
            _ => Ok(span),
        }
    }

    /// The offsets without a record.
    pub(super) fn gaps(&self) -> impl Iterator<Item = Range<Offset>> {
        let offsets = self.records.iter().map(|it| it.record.offset);
        let starts = std::iter::once(self.offsets.start).chain(offsets.clone().map(Offset::next));
        let gaps = starts.zip(offsets.chain([self.offsets.end]));
        gaps.map(|(start, end)| start..end).filter(|gap| !gap.is_empty())
    }

    fn extend(&mut self, read: &ReadResult, decoders: &Decoders) -> Result<(), BatchError> {
        let mut bytes = 0;
        for batch in read
            .records
            .iter()
            .flat_map(|buffer| records::batches(buffer, Tail::Whole))
        {
            let batch = batch?;
            if !batch.header.is_control() && !is_aborted(&batch.header, read) {
                let (mut records, mut end) = (batch.stream(decoders), 0);
                while let Some(record) = records.next().transpose()? {
                    let start = std::mem::replace(&mut end, records.read_bytes());
                    if record.offset < self.offsets.end {
                        continue;
                    }
                    self.offsets.end = record.offset.next();
                    let copy = LogRecord {
                        header: batch.header,
                        key_hash: record.key.as_deref().map(key_hash),
                        size_bytes: BATCH_HEADER_BYTES + DELTA_BYTES + end - start,
                        record: Record {
                            key: record.key.as_deref().map(Bytes::copy_from_slice),
                            value: record.value.as_deref().map(Bytes::copy_from_slice),
                            headers: record.headers.iter().collect(),
                            ..record
                        },
                    };
                    bytes += copy.memory_bytes();
                    self.records.push(Arc::new(copy));
                    if bytes >= SPAN_BYTES {
                        return Ok(());
                    }
                }
            }
            self.offsets.end = self.offsets.end.max(batch.header.next_offset());
        }
        Ok(())
    }
}

/// Uncompressed batches with exactly these ascending records (ORD-4).
pub(super) fn pack(records: &[Arc<LogRecord>]) -> Result<Vec<Bytes>, BatchError> {
    let of_batches = records.chunk_by(|one, next| one.header.base_offset == next.header.base_offset);
    let mut batches = Vec::new();
    for of_batch in of_batches {
        let Some(first) = of_batch.first() else { continue };
        let mut builder = BatchBuilder::retaining(&first.header)?.compression(Compression::None);
        of_batch.iter().for_each(|it| builder.retain(&it.record));
        batches.push(builder.finish()?);
    }
    Ok(batches)
}

/// The cache of one share-partition.
#[derive(Debug)]
pub(super) struct Unpacked {
    records: BTreeMap<Offset, Arc<LogRecord>>,
    /// The cache has all unfinished records of these offsets.
    whole: Range<Offset>,
    bytes: usize,
    /// The size at which finished records are dropped next. It doubles what was left, so the cost for a record is constant.
    sweep_bytes: usize,
    broker_bytes: Arc<BrokerBytes>,
    /// The number of spans that were added.
    pub(super) spans: u64,
}

impl Unpacked {
    /// An empty cache. It adds its size to `broker_bytes`.
    pub(super) fn new(broker_bytes: Arc<BrokerBytes>) -> Self {
        Self {
            records: BTreeMap::new(),
            whole: Offset::ZERO..Offset::ZERO,
            bytes: 0,
            sweep_bytes: 0,
            broker_bytes,
            spans: 0,
        }
    }

    pub(super) fn get(&self, offset: Offset) -> Option<&Arc<LogRecord>> {
        self.records.get(&offset)
    }

    /// Whether to read more than a fetch needs.
    pub(super) fn has_room(&self) -> bool {
        self.bytes < AHEAD_BYTES && !self.is_broker_full()
    }

    pub(super) fn is_broker_full(&self) -> bool {
        self.broker_bytes.is_exceeded()
    }

    /// Gives the rules the next keys, as far as they are cached and the window has room.
    pub(super) fn supply_keys(&self, share: &mut SharePartition, now: TimestampMs) {
        if let Some(from) = share.unread().filter(|from| self.whole.contains(from)) {
            let records = self.records.range(from..self.whole.end);
            share.on_read(&self.whole, records.map(|(offset, it)| (*offset, it.key_hash)), now);
        }
    }

    /// Adds the unfinished records of a span.
    pub(super) fn add(&mut self, span: Span, share: &SharePartition) {
        let is_needed = |offset: Offset| share.needs(&(offset..offset.next()));
        if self.bytes >= self.sweep_bytes.min(PARTITION_BYTES) {
            self.records.retain(|offset, _| is_needed(*offset));
            self.resize(self.records.values().map(|it| it.memory_bytes()).sum());
            self.sweep_bytes = 2 * self.bytes;
        }
        if self.bytes >= PARTITION_BYTES || self.is_broker_full() {
            self.clear();
        }
        if share.unread().is_some_and(|unread| span.offsets.contains(&unread)) {
            self.whole = span.offsets;
        }
        let mut bytes = self.bytes;
        for record in span.records.into_iter().filter(|it| is_needed(it.record.offset)) {
            bytes += record.memory_bytes();
            let replaced = self.records.insert(record.record.offset, record);
            bytes -= replaced.map_or(0, |it| it.memory_bytes());
        }
        self.resize(bytes);
        self.spans += 1;
    }

    pub(super) fn clear(&mut self) {
        self.records.clear();
        (self.whole.end, self.sweep_bytes) = (self.whole.start, 0);
        self.resize(0);
    }

    fn resize(&mut self, bytes: usize) {
        let old = std::mem::replace(&mut self.bytes, bytes);
        self.broker_bytes
            .used
            .fetch_add(bytes.wrapping_sub(old), Ordering::Relaxed);
    }
}

impl Drop for Unpacked {
    fn drop(&mut self) {
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use records::NewRecord;

    use super::*;

    fn read_of(records: usize) -> ReadResult {
        let mut builder = BatchBuilder::new().compression(Compression::Lz4);
        for _ in 0..records {
            builder.append(NewRecord::new(TimestampMs(5), "key", vec![7; 1_000]));
        }
        ReadResult {
            records: vec![builder.finish().unwrap()],
            ..ReadResult::default()
        }
    }

    #[test]
    fn a_large_batch_is_unpacked_in_parts() {
        let read = read_of(5_000);
        let first = Span::unpack(Offset::ZERO, &read, &Decoders::UNLIMITED).unwrap();
        assert!(first.records.len() < SPAN_BYTES / 1_000);
        let rest = Span::unpack(first.offsets.end, &read, &Decoders::UNLIMITED).unwrap();
        assert_eq!(first.records.len() + rest.records.len(), 5_000);
        assert_eq!(first.gaps().chain(rest.gaps()).count(), 0);
    }

    #[test]
    fn the_offsets_that_compaction_has_emptied_are_gaps() {
        let mut read = read_of(9);
        let mut kept = Span::unpack(Offset::ZERO, &read, &Decoders::UNLIMITED).unwrap().records;
        kept.retain(|it| [2, 3, 6].contains(&it.record.offset.0));
        read.records = pack(&kept).unwrap();
        let span = Span::unpack(Offset(1), &read, &Decoders::UNLIMITED).unwrap();
        assert_eq!(
            Vec::from_iter(span.gaps().map(|gap| gap.start.0..gap.end.0)),
            [1..2, 4..6, 7..9]
        );
    }

    #[test]
    fn a_single_record_costs_one_batch_header() {
        let span = Span::unpack(Offset(149), &read_of(150), &Decoders::UNLIMITED).unwrap();
        let sent = pack(&span.records).unwrap().concat().len();
        assert_eq!(sent, span.records[0].size_bytes - DELTA_BYTES);
        assert!(sent <= "key".len() + 1_000 + 80);
    }
}
