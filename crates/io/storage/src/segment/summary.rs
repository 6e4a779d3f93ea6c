//! The state of segments in a log's summary. See `log::summary`.

use bytes::{Buf, BufMut};
use types::{Offset, TimestampMs};

use crate::log_files::LogFiles;
use crate::segment::checksums::SegmentChecksums;
use crate::segment::sparse_index::SparseIndex;
use crate::segment::{ActiveSegment, ClosedSegment};

/// Adds bytes with their size before them.
pub(crate) fn put_sized(out: &mut Vec<u8>, bytes: &[u8]) {
    out.put_u32(u32::try_from(bytes.len()).unwrap_or(u32::MAX));
    out.put_slice(bytes);
}

/// The reverse of [`put_sized`].
pub(crate) fn get_sized<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let size = usize::try_from(bytes.try_get_u32().ok()?).ok()?;
    bytes.split_off(..size)
}

impl ClosedSegment {
    /// `None` if the segment isn't proven and synced.
    pub(crate) fn summarise(&self, out: &mut Vec<u8>) -> Option<()> {
        let is_synced = self.unsynced.is_none() && !self.has_unsynced_indexes;
        let checksums = self
            .checksums
            .filter(|it| is_synced && it.size_bytes == self.size_bytes)?;
        put_sized(out, &checksums.encode());
        out.put_i64(self.last_append.0);
        Some(())
    }

    pub(crate) fn from_summary(bytes: &mut &[u8], now: TimestampMs) -> Option<Self> {
        let checksums = SegmentChecksums::decode(get_sized(bytes)?)?;
        let last_append = TimestampMs(bytes.try_get_i64().ok()?);
        let mut segment = Self::found(checksums.base_offset, checksums.size_bytes, Some(last_append), now);
        segment.set_checksums(Some(checksums));
        Some(segment)
    }
}

impl ActiveSegment {
    /// `None` if the segment isn't proven. It must have no aborted transactions.
    pub(crate) fn summarise(&self, out: &mut Vec<u8>) -> Option<()> {
        put_sized(out, &self.checksums()?.encode());
        let (timestamp, offset) = self.max_record_timestamp.unwrap_or((TimestampMs(-1), Offset(-1)));
        [self.last_append.0, timestamp.0, offset.0]
            .iter()
            .for_each(|it| out.put_i64(*it));
        out.put_u64(self.bytes_since_index_entry);
        out.put_u64(self.checksummed_bytes);
        self.offset_index.summarise(out);
        self.time_index.summarise(out);
        Some(())
    }

    pub(crate) fn from_summary(files: &LogFiles, bytes: &mut &[u8], now: TimestampMs) -> Option<Self> {
        let known = SegmentChecksums::decode(get_sized(bytes)?)?;
        let mut segment = Self::bare(files, known.base_offset, now);
        (segment.size_bytes, segment.last_batch) = (known.size_bytes, known.last_batch);
        (segment.max_timestamp, segment.understates) = (known.times.largest, known.times.understates);
        segment.rolling_timestamp = known.first_timestamp;
        segment.last_append = TimestampMs(bytes.try_get_i64().ok()?);
        let newest = (
            TimestampMs(bytes.try_get_i64().ok()?),
            Offset(bytes.try_get_i64().ok()?),
        );
        segment.max_record_timestamp = Some(newest).filter(|(timestamp, _)| timestamp.0 >= 0);
        segment.bytes_since_index_entry = bytes.try_get_u64().ok()?;
        segment.checksummed_bytes = bytes.try_get_u64().ok()?;
        segment.offset_index = SparseIndex::from_summary(segment.path.clone(), bytes)?;
        segment.time_index = SparseIndex::from_summary(segment.path.clone(), bytes)?;
        (segment.checksums() == Some(known)).then_some(segment)
    }
}
