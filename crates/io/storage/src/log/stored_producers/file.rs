//! Reads and writes one `<number>.<end offset>.producers` file.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use partition::producer_state::{StoredHeader, StoredProducer};
use types::{Offset, ProducerId, TimestampMs};

use crate::file_names::PRODUCERS;
use crate::file_system::{File, OpenMode};
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;

const ROW_BYTES: usize = StoredProducer::ROW_BYTES;
/// The size of one write.
const WRITE_BYTES: usize = 256 << 10;
/// One sync of a whole large file could take so long that the disk seems to hang.
const SYNC_BYTES: u64 = 8 << 20;

/// A file's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FileName {
    pub(super) number: u64,
    /// Batches from this offset on don't count (STORED-3).
    pub(super) end: Offset,
}

/// A complete file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct StoredFile {
    pub(super) name: FileName,
    pub(super) header: StoredHeader,
}

pub(crate) fn is_producers_file(name: &str) -> bool {
    FileName::parse(name).is_some()
}

impl FileName {
    pub(super) fn parse(name: &str) -> Option<Self> {
        let (number, end) = name.strip_suffix(PRODUCERS)?.strip_suffix('.')?.split_once('.')?;
        let parsed = Self {
            number: number.parse().ok()?,
            end: Offset(end.parse().ok()?),
        };
        (parsed.text() == name).then_some(parsed)
    }

    pub(super) fn path(self, files: &LogFiles) -> PathBuf {
        files.directory().join(self.text())
    }

    fn text(self) -> String {
        format!("{:010}.{:020}.{PRODUCERS}", self.number, self.end.0)
    }
}

impl StoredFile {
    /// Reads the header. Fails with `Corrupt` if it is damaged.
    pub(super) fn read(files: &LogFiles, name: FileName) -> Result<Self, LogError> {
        let path = name.path(files);
        let file = files.fs().open(&path, OpenMode::READ).during("open", &path)?;
        let mut bytes = [0; StoredHeader::BYTES];
        file.read_at(&mut bytes, 0).during("read", &path)?;
        let length = file.len().during("stat", &path)?;
        let header = StoredHeader::decode(&bytes).filter(|header| position_of(header.rows) == length);
        let header = header.ok_or_else(|| damaged(&path, 0))?;
        Ok(Self { name, header })
    }

    pub(super) fn size_bytes(&self) -> u64 {
        position_of(self.header.rows)
    }
}

fn position_of(row: u64) -> u64 {
    let rows_bytes = row.saturating_mul(ROW_BYTES as u64);
    rows_bytes.saturating_add(StoredHeader::BYTES as u64)
}

fn damaged(path: &Path, position: u64) -> LogError {
    LogError::Corrupt {
        path: path.to_owned(),
        position,
        reason: "the producer states don't match their checksum".to_owned(),
    }
}

/// Reads a file's producers in the order of their ids.
#[derive(Debug)]
pub(super) struct Reader {
    stored: StoredFile,
    path: PathBuf,
    file: Arc<dyn File>,
    rows_per_read: u64,
    next_row: u64,
    read: VecDeque<StoredProducer>,
}

impl Reader {
    pub(super) fn open(files: &LogFiles, stored: StoredFile, rows_per_read: u64) -> Result<Self, LogError> {
        let path = stored.name.path(files);
        Ok(Self {
            file: files.fs().open(&path, OpenMode::READ).during("open", &path)?,
            stored,
            path,
            rows_per_read,
            next_row: 0,
            read: VecDeque::new(),
        })
    }

    /// Goes to the first row of this producer, or of the next one.
    pub(super) fn seek(&mut self, id: ProducerId) -> Result<(), LogError> {
        let (mut low, mut high) = (0, self.stored.header.rows);
        while low < high {
            let middle = low.midpoint(high);
            if self.rows(middle, 1)?.iter().any(|row| row.entry.producer_id < id) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        self.next_row = low;
        self.read.clear();
        Ok(())
    }

    /// The producer of the next row.
    pub(super) fn next_id(&mut self) -> Result<Option<ProducerId>, LogError> {
        if self.read.is_empty() && self.next_row < self.stored.header.rows {
            let count = self.rows_per_read.min(self.stored.header.rows - self.next_row);
            self.read = self.rows(self.next_row, count)?;
            self.next_row += count;
        }
        Ok(self.read.front().map(|row| row.entry.producer_id))
    }

    /// Passes the next rows while they are this producer's. Adds those to `rows` that are neither truncated nor expired.
    pub(super) fn take(
        &mut self,
        id: ProducerId,
        expired_until: TimestampMs,
        rows: &mut Vec<StoredProducer>,
    ) -> Result<(), LogError> {
        while self.next_id()? == Some(id) {
            let row = self.read.pop_front();
            rows.extend(row.filter(|row| row.end() <= self.stored.name.end && row.seen > expired_until));
        }
        Ok(())
    }

    fn rows(&self, first: u64, count: u64) -> Result<VecDeque<StoredProducer>, LogError> {
        let position = position_of(first);
        // A short read leaves zeroes, which fail the checksum.
        let mut bytes = vec![0; count as usize * ROW_BYTES];
        self.file.read_at(&mut bytes, position).during("read", &self.path)?;
        let rows: Option<_> = bytes
            .as_chunks::<ROW_BYTES>()
            .0
            .iter()
            .map(|row| StoredProducer::decode(row))
            .collect();
        rows.ok_or_else(|| damaged(&self.path, position))
    }
}

/// Writes a file under a temporary name, which a start removes.
#[derive(Debug)]
pub(super) struct Writer {
    stored: StoredFile,
    path: PathBuf,
    file: Arc<dyn File>,
    unwritten: Vec<u8>,
    synced_bytes: u64,
}

impl Writer {
    pub(super) fn create(files: &LogFiles, number: u64) -> Result<Self, LogError> {
        let path = temporary_path(files, number);
        let name = FileName {
            number,
            end: Offset::ZERO,
        };
        let header = StoredHeader::EMPTY;
        Ok(Self {
            stored: StoredFile { name, header },
            file: files.fs().open(&path, OpenMode::CREATE).during("create", &path)?,
            path,
            unwritten: Vec::new(),
            synced_bytes: 0,
        })
    }

    /// Adds a producer with a higher id than all earlier ones.
    pub(super) fn push(&mut self, producer: &StoredProducer) -> Result<(), LogError> {
        producer.encode(&mut self.stored.header, &mut self.unwritten);
        self.stored.name.end = self.stored.name.end.max(producer.end());
        if self.unwritten.len() >= WRITE_BYTES {
            self.write_rows()?;
        }
        Ok(())
    }

    /// Makes the content durable. [`install`] then gives the file its name.
    pub(super) fn finish(mut self) -> Result<StoredFile, LogError> {
        self.write_rows()?;
        let header = self.stored.header.encode();
        self.file.write_all_at(&header, 0).during("write", &self.path)?;
        self.file.sync_data().during("sync", &self.path)?;
        Ok(self.stored)
    }

    fn write_rows(&mut self) -> Result<(), LogError> {
        let end = self.stored.size_bytes();
        let written = self
            .file
            .write_all_at(&self.unwritten, end - self.unwritten.len() as u64);
        written.during("write", &self.path)?;
        self.unwritten.clear();
        if end - self.synced_bytes >= SYNC_BYTES {
            self.file.sync_data().during("sync", &self.path)?;
            self.synced_bytes = end;
        }
        Ok(())
    }
}

pub(super) fn temporary_path(files: &LogFiles, number: u64) -> PathBuf {
    files.directory().join(format!("{number:010}.{PRODUCERS}.tmp"))
}

/// Durably names a finished file.
pub(super) fn install(files: &LogFiles, name: FileName) -> Result<(), LogError> {
    let temporary = temporary_path(files, name.number);
    let renamed = files.fs().rename(&temporary, &name.path(files));
    renamed.during("rename", &temporary)?;
    files.sync_names()
}
