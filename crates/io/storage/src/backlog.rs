//! The records of a log directory that are in the page cache and not yet on the disk, and the steps that write them.
//!
//! One sync of a gigabyte shows no progress until it ends, and small syncs on the same disk queue behind it. So each
//! open segment remembers its unwritten range, and sends it to the disk in *steps* of a bounded size. Only the sync at
//! the end makes the bytes durable, and by then it has little left to write.
//!
//! - BACKLOG-1: a failed step is a failed sync. The kernel reports the error only once, so a file's steps and syncs never
//!   overlap, and the directory is offline before the next one begins.
//! - BACKLOG-2: a sync ends, even if its file grows meanwhile. The broker admits appends as the backlog shrinks. A part
//!   of each step stays in the backlog until the sync ends, so the file grows more slowly than the disk writes it.
//! - BACKLOG-3: on ZFS, a step writes its whole file. The backlog is kept so small there that this doesn't look like a stall.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock, Weak};

use crossbeam_utils::CachePadded;
use parking_lot::Mutex;

use crate::directory_health::DirectoryHealth;
use crate::file_system::File;

/// The size of a step before the disk's speed is known.
const STEP_BYTES_FIRST: u64 = 1 << 20;
const STEP_BYTES_MIN: u64 = 256 << 10;
/// Large enough to keep a fast network disk busy. A disk that slows down to 1 MB/s still ends such a step in time.
const STEP_BYTES_MAX: u64 = 8 << 20;
/// The largest backlog under BACKLOG-3. A disk of 4 MB/s writes it in time.
const UNSTEPPED_BYTES_MAX: u64 = 32 << 20;
/// The most files in one step.
const STEP_FILES: usize = 64;
/// One in this many bytes of a step stays in the backlog until its sync ends (BACKLOG-2).
const WITHHELD: u64 = 8;

/// The bytes of records that wait for the disk of one log directory.
#[derive(Debug)]
pub struct Backlog {
    bytes: CachePadded<AtomicU64>,
    bytes_max: u64,
    stepped_bytes: AtomicU64,
    step_bytes: AtomicU64,
    next_file: AtomicU64,
    /// The open files that were written to.
    files: Mutex<BTreeMap<u64, Weak<RecordFile>>>,
}

/// Bytes that the disk is writing. They leave the backlog when this is dropped.
#[derive(Debug)]
#[must_use]
pub struct InFlight<'a> {
    backlog: &'a Backlog,
    bytes: u64,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.backlog.bytes.fetch_sub(self.bytes, Relaxed);
    }
}

impl Backlog {
    pub(crate) fn new(syncs_whole_files: bool) -> Self {
        Self {
            bytes_max: if syncs_whole_files {
                UNSTEPPED_BYTES_MAX
            } else {
                u64::MAX
            },
            bytes: CachePadded::default(),
            stepped_bytes: AtomicU64::new(0),
            step_bytes: AtomicU64::new(STEP_BYTES_FIRST),
            next_file: AtomicU64::new(0),
            files: Mutex::default(),
        }
    }

    /// The bytes that may wait, whatever the memory allows (BACKLOG-3).
    #[must_use]
    pub fn bytes_max(&self) -> u64 {
        self.bytes_max
    }

    /// The bytes that wait.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    /// The bytes of all finished steps. While this number grows, the disk makes progress.
    #[must_use]
    pub fn stepped_bytes(&self) -> u64 {
        self.stepped_bytes.load(Relaxed)
    }

    /// Counts a finished step.
    pub fn on_step(&self, bytes: u64) {
        self.stepped_bytes.fetch_add(bytes, Relaxed);
    }

    /// The size of the next steps.
    #[must_use]
    pub fn step_bytes(&self) -> u64 {
        if bugs::is_planted(bugs::Bug::LongSyncFailsDisk) {
            return u64::MAX;
        }
        self.step_bytes.load(Relaxed)
    }

    /// Sets the size of the next steps, within fixed bounds.
    pub fn set_step_bytes(&self, bytes: u64) {
        self.step_bytes
            .store(bytes.clamp(STEP_BYTES_MIN, STEP_BYTES_MAX), Relaxed);
    }

    /// Adds bytes to the backlog until the result is dropped.
    pub fn hold(&self, bytes: u64) -> InFlight<'_> {
        self.bytes.fetch_add(bytes, Relaxed);
        InFlight { backlog: self, bytes }
    }

    /// Writes one step, from the files with the most unwritten bytes. It skips files that are being synced, and returns
    /// the size of the step. Blocks on the disk.
    ///
    /// # Errors
    /// The disk failed, and the directory is offline.
    pub fn write_step(&self) -> io::Result<u64> {
        let mut files = Vec::from_iter(self.files.lock().values().filter_map(Weak::upgrade));
        files.sort_by_cached_key(|file| Reverse(file.unwritten_bytes()));
        // A file with far fewer bytes than the first would cost the disk a write, and gain little.
        let least = files
            .first()
            .map_or(0, |file| file.unwritten_bytes() / STEP_FILES as u64);
        files.truncate(STEP_FILES);
        let (step_bytes, mut bytes, mut begun) = (self.step_bytes(), 0, Vec::new());
        for file in files.iter().filter(|file| file.unwritten_bytes() > least) {
            let Some(syncing) = file.syncing.try_lock() else {
                continue;
            };
            let piece = file.take(step_bytes - bytes);
            if !piece.range.is_empty() {
                bytes += piece.in_flight.bytes;
                file.write_out(&piece, false)?;
                begun.push((file, piece, syncing));
            }
        }
        for (file, piece, _syncing) in begun {
            file.write_out(&piece, true)?;
        }
        Ok(bytes)
    }
}

/// An open file with records, and its part of the backlog.
#[derive(Debug)]
pub(crate) struct RecordFile {
    file: Arc<dyn File>,
    health: Arc<DirectoryHealth>,
    unwritten: Mutex<Range<u64>>,
    /// Held during a step or a sync (BACKLOG-1).
    syncing: Mutex<()>,
    /// The key in [`Backlog::files`].
    number: OnceLock<u64>,
}

/// The start of a file's unwritten range, on its way to the disk.
struct Piece<'a> {
    range: Range<u64>,
    in_flight: InFlight<'a>,
}

impl RecordFile {
    pub(crate) fn new(file: Arc<dyn File>, health: Arc<DirectoryHealth>) -> Arc<Self> {
        Arc::new(Self {
            file,
            health,
            unwritten: Mutex::default(),
            syncing: Mutex::default(),
            number: OnceLock::new(),
        })
    }

    /// Adds bytes that have reached the page cache.
    pub(crate) fn on_written(self: &Arc<Self>, written: Range<u64>) {
        let backlog = self.health.backlog();
        self.number.get_or_init(|| {
            let number = backlog.next_file.fetch_add(1, Relaxed);
            backlog.files.lock().insert(number, Arc::downgrade(self));
            number
        });
        let mut unwritten = self.unwritten.lock();
        let before = unwritten.end - unwritten.start;
        if before == 0 {
            *unwritten = written.start..written.start;
        }
        *unwritten = unwritten.start.min(written.start)..unwritten.end.max(written.end);
        backlog
            .bytes
            .fetch_add(unwritten.end - unwritten.start - before, Relaxed);
    }

    /// Makes the file durable. Blocks on the disk.
    pub(crate) fn sync(&self) -> io::Result<()> {
        let (_syncing, backlog) = (self.syncing.lock(), self.health.backlog());
        let mut withheld = backlog.hold(0);
        while self.unwritten_bytes() > backlog.step_bytes() {
            let mut piece = self.take(backlog.step_bytes());
            self.write_out(&piece, true)?;
            let part = piece.in_flight.bytes / WITHHELD;
            piece.in_flight.bytes -= part;
            withheld.bytes += part;
        }
        let _rest = self.take(u64::MAX);
        self.health.change("sync in", None, || self.file.sync_data())
    }

    /// See [`File::write_out`]. The bytes leave the backlog with the call that waits for them.
    pub(crate) fn send(&self, range: Range<u64>, wait: bool) -> io::Result<()> {
        let _syncing = self.syncing.lock();
        let bytes = range.end.saturating_sub(self.unwritten.lock().start);
        let Piece { in_flight, .. } = self.take(if wait { bytes } else { 0 });
        self.write_out(&Piece { range, in_flight }, wait)
    }

    fn unwritten_bytes(&self) -> u64 {
        let unwritten = self.unwritten.lock();
        unwritten.end - unwritten.start
    }

    fn take(&self, most_bytes: u64) -> Piece<'_> {
        let mut unwritten = self.unwritten.lock();
        let (start, bytes) = (unwritten.start, (unwritten.end - unwritten.start).min(most_bytes));
        unwritten.start += bytes;
        let backlog = self.health.backlog();
        Piece {
            range: start..start + bytes,
            in_flight: InFlight { backlog, bytes },
        }
    }

    fn write_out(&self, piece: &Piece<'_>, wait: bool) -> io::Result<()> {
        // No kind of error may count as temporary here, not even a full disk (BACKLOG-1).
        let lost = |error| io::Error::other(format!("written data may be lost: {error}"));
        let write_out = || self.file.write_out(piece.range.clone(), wait).map_err(lost);
        self.health.change("sync in", None, write_out)?;
        if wait {
            self.health.backlog().on_step(piece.in_flight.bytes);
        }
        Ok(())
    }
}

impl Drop for RecordFile {
    fn drop(&mut self) {
        drop(self.take(u64::MAX));
        if let Some(number) = self.number.get() {
            self.health.backlog().files.lock().remove(number);
        }
    }
}

#[cfg(test)]
#[path = "backlog_tests.rs"]
mod tests;
