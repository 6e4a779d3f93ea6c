//! The evidence that a segment's indexes are complete and undamaged. Kafka's index formats have none.
//!
//! A closed segment's evidence is in `<base offset>.checksums`. That of the active segment is in `active.checksums`,
//! and covers the batches up to the moment of writing. Both files have a CRC of their own, so they need no sync.
//!
//! Kafka and earlier releases ignore these files, and may change the segment without updating them. So the evidence
//! names the last batch that it covers, and counts only while that batch is in its place.

use std::path::Path;

use bytes::{Buf, BufMut};
use types::{LeaderEpoch, Offset, TimestampMs};

use crate::atomic_file::{read_file, write_in_place};
use crate::file_names::LOG;
use crate::file_system::FileSystem;
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;
use crate::segment::closed::MaxTimestamp;
use crate::segment::scan::SegmentScan;
use crate::segment::segment_times::Times;

const VERSION: u8 = 0;

/// The length and the CRC of a file's content.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Checksum {
    pub(crate) bytes: u64,
    pub(super) crc: u32,
}

impl Checksum {
    pub(crate) fn of(content: &[u8]) -> Self {
        Self::default().extended(content)
    }

    /// The checksum after `more` is appended.
    pub(crate) fn extended(self, more: &[u8]) -> Self {
        Self {
            bytes: self.bytes + more.len() as u64,
            crc: types::crc32c_append(self.crc, more),
        }
    }

    /// The start of `content` that has this checksum. `None` if `content` is too short or differs.
    pub(crate) fn prefix(self, content: &[u8]) -> Option<&[u8]> {
        let prefix = content.get(..usize::try_from(self.bytes).ok()?)?;
        (Self::of(prefix) == self).then_some(prefix)
    }

    /// Reads the start of a file. `None` unless it has this checksum.
    pub(crate) fn read(self, file_system: &dyn FileSystem, path: &Path) -> Result<Option<Vec<u8>>, LogError> {
        if self.bytes == 0 {
            return Ok(Some(Vec::new()));
        }
        let content = read_derived(file_system, path)?.unwrap_or_default();
        Ok(self.prefix(&content).map(<[u8]>::to_vec))
    }
}

/// Identifies the last batch of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LastBatch {
    pub(crate) position: u64,
    pub(crate) next_offset: Offset,
    leader_epoch: LeaderEpoch,
    crc: u32,
}

impl LastBatch {
    pub(crate) fn new(position: u64, header: &records::BatchHeader) -> Self {
        Self {
            position,
            next_offset: header.next_offset(),
            leader_epoch: header.leader_epoch,
            crc: header.crc,
        }
    }

    /// Whether `header` is that of this batch. Its base offset may be damaged: a batch that replaces another has a new
    /// leader epoch or other records.
    fn is(&self, header: &records::BatchHeader) -> bool {
        (header.leader_epoch, header.crc) == (self.leader_epoch, self.crc)
    }

    /// The value for a segment without batches.
    pub(crate) fn none(base_offset: Offset) -> Self {
        Self {
            position: 0,
            next_offset: base_offset,
            leader_epoch: LeaderEpoch(-1),
            crc: 0,
        }
    }
}

/// What the derived files of a segment hold for its first `size_bytes`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SegmentChecksums {
    pub(crate) base_offset: Offset,
    pub(crate) size_bytes: u64,
    pub(crate) last_batch: LastBatch,
    pub(crate) index: Checksum,
    pub(crate) time_index: Checksum,
    pub(crate) txn_index: Checksum,
    /// Retention and searches by time use these timestamps, so they don't depend on the time index.
    pub(crate) times: Times,
    pub(crate) first_timestamp: Option<TimestampMs>,
}

impl SegmentChecksums {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![VERSION];
        bytes.put_i64(self.base_offset.0);
        bytes.put_u64(self.size_bytes);
        bytes.put_u64(self.last_batch.position);
        bytes.put_i64(self.last_batch.next_offset.0);
        bytes.put_i32(self.last_batch.leader_epoch.0);
        bytes.put_u32(self.last_batch.crc);
        for checksum in [self.index, self.time_index, self.txn_index] {
            bytes.put_u64(checksum.bytes);
            bytes.put_u32(checksum.crc);
        }
        let (largest, at) = self.times.largest.unwrap_or((TimestampMs(-1), Offset(-1)));
        bytes.put_i64(largest.0);
        bytes.put_i64(at.0);
        bytes.put_u8(self.times.understates.into());
        bytes.put_i64(self.first_timestamp.map_or(-1, |first| first.0));
        bytes.put_u32(types::crc32c(&bytes));
        bytes
    }

    /// `None` if the bytes are damaged.
    pub(crate) fn decode(content: &[u8]) -> Option<Self> {
        let (mut bytes, crc) = content.split_last_chunk::<4>()?;
        if types::crc32c(bytes) != u32::from_be_bytes(*crc) || bytes.try_get_u8().ok()? != VERSION {
            return None;
        }
        let base_offset = Offset(bytes.try_get_i64().ok()?);
        let size_bytes = bytes.try_get_u64().ok()?;
        let last_batch = LastBatch {
            position: bytes.try_get_u64().ok()?,
            next_offset: Offset(bytes.try_get_i64().ok()?),
            leader_epoch: LeaderEpoch(bytes.try_get_i32().ok()?),
            crc: bytes.try_get_u32().ok()?,
        };
        let mut checksum = || {
            Some(Checksum {
                bytes: bytes.try_get_u64().ok()?,
                crc: bytes.try_get_u32().ok()?,
            })
        };
        let (index, time_index, txn_index) = (checksum()?, checksum()?, checksum()?);
        let largest: MaxTimestamp = (
            TimestampMs(bytes.try_get_i64().ok()?),
            Offset(bytes.try_get_i64().ok()?),
        );
        let times = Times {
            largest: Some(largest).filter(|(timestamp, _)| timestamp.0 >= 0),
            understates: bytes.try_get_u8().ok()? != 0,
        };
        let first_timestamp = Some(TimestampMs(bytes.try_get_i64().ok()?)).filter(|first| first.0 >= 0);
        Some(Self {
            base_offset,
            size_bytes,
            last_batch,
            index,
            time_index,
            txn_index,
            times,
            first_timestamp,
        })
    }

    /// Writes the evidence to `path`, without a sync.
    pub(crate) fn write(&self, file_system: &dyn FileSystem, path: &Path) -> Result<(), LogError> {
        let written = write_in_place(file_system, path, &self.encode());
        written.during("write", path).map(drop)
    }

    /// Whether the segment, whose file has `length` bytes, still begins with the batches that this evidence covers.
    pub(crate) fn describes(&self, files: &LogFiles, length: u64) -> Result<bool, LogError> {
        if self.size_bytes == 0 || self.size_bytes > length {
            return Ok(self.size_bytes == 0);
        }
        let (base, position) = (self.base_offset, self.last_batch.position);
        let file = files.open_log(base)?;
        let scan = || SegmentScan::new(file.clone(), files.path(base, LOG), position, length, base);
        match scan().next_header() {
            Ok(Some(found)) if self.last_batch.is(&found.header) => return Ok(true),
            Err(error) if !error.is_damage() => return Err(error),
            _ => {}
        }
        // A whole batch in this place has replaced the old one. If the bytes are no batch and the segment's size is
        // unchanged, the old batch is damaged, and the indexes are still right.
        match scan().next_checked() {
            Err(error) if error.is_damage() => Ok(self.size_bytes == length),
            checked => checked.map(|_| false),
        }
    }
}

/// Reads a derived file. `None` when it is missing.
pub(crate) fn read_derived(file_system: &dyn FileSystem, path: &Path) -> Result<Option<Vec<u8>>, LogError> {
    read_file(file_system, path).during("read", path)
}
