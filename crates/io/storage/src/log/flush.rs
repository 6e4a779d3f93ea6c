//! Makes a log durable, outside its lock.
//!
//! - FLUSH-1: the recovery point advances only after all records below it were synced without an error. The sync must
//!   also cover their leader epochs and the directory entries of their files.
//! - FLUSH-2: after a failed sync the log is *poisoned*: it accepts no more changes. The sync is never retried, because
//!   a later sync may succeed without writing the lost bytes.
//! - FLUSH-3: a truncation and a flush never run at the same time. A flush that was planned before a truncation does
//!   nothing.
//! - FLUSH-4: a log can stop owning its directory, for example after a topic deletion. From then on no flush writes to
//!   the directory, and no read opens a file in it. A new partition of the same name may own the path by then.
//!
//! A flush syncs the segments from the recovery point on, through the file handles that wrote them if those are open. It also syncs the
//! indexes of newly closed segments, new leader epochs, and directories. Of the active segment's indexes it always syncs
//! `.txnindex`. It syncs the other two only when it renews their checksums, because startup rebuilds the later entries.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use journal::Tail;
use partition::producer_state::encode_snapshot;
use types::Offset;

use crate::checked_copy::write_with_copy;
use crate::file_names::{
    ACTIVE_CHECKSUMS, DERIVED, LEADER_EPOCH_CHECKPOINT, LOG, PARTITION_METADATA, SNAPSHOT, TXN_INDEX,
};
use crate::file_system::{File, OpenMode};
use crate::log::durability::{FlushProgress, FlushState, LogVersion};
use crate::log::open_files::sync_reopened;
use crate::log::snapshots::{RestartOffsets, Snapshots};
use crate::log::{Log, LogWriter};
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;
use crate::segment::checksums::SegmentChecksums;
use crate::segment::sparse_index::IndexWrite;
use crate::segment::{AbortedTransaction, aborted_transactions};

/// A flush renews `active.checksums` once this many bytes were appended since the last time. That costs two more syncs.
/// It bounds the synced bytes that startup reads after a crash.
const CHECKSUMS_INTERVAL_BYTES: u64 = 2 << 20;

/// A task that stops a log's flushes before the log gives up its directory, for example after a topic deletion.
#[derive(Debug)]
#[must_use = "flushes go on until it runs"]
pub struct FlushesEnd(Arc<FlushState>);

impl FlushesEnd {
    /// Waits for a running flush. From then on no flush touches the directory (FLUSH-4). Blocks on the disk.
    pub fn run(self) {
        self.0.give_up();
        self.0.tail.change(Tail::on_fence);
        drop(self.0.exclusive());
    }
}

/// Syncs everything that was appended before [`Log::flush_task`]. Run it outside the log's lock, and pass the result to
/// [`Log::on_flushed`].
#[derive(Debug)]
#[must_use = "nothing is durable until it runs"]
pub struct FlushTask {
    files: LogFiles,
    version: LogVersion,
    up_to: Offset,
    names_version: u64,
    segments: Vec<(PathBuf, Arc<dyn File>)>,
    /// The active segment, and the bytes that were written through handles that are closed by now (FILES-3).
    closed_unsynced: Option<(Offset, Range<u64>)>,
    /// The derived files of closed segments that have to be synced. A missing file is skipped.
    indexes: Vec<PathBuf>,
    epochs: Option<(u64, String)>,
    snapshot: Option<Vec<u8>>,
    applied_bytes: u64,
    snapshots: Snapshots,
    offsets_before: RestartOffsets,
    offsets_after: RestartOffsets,
    /// The path of the active segment's `.txnindex`, the number of its synced entries, and the new entries to write.
    aborted: Option<(PathBuf, usize, Vec<AbortedTransaction>)>,
    /// The active segment's new checksums, and the index entries that have to be durable before them.
    checksums: Option<Box<(SegmentChecksums, [IndexWrite; 2])>>,
    sync_names: bool,
    sync_directory: bool,
}

/// The result of a flush.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "pass it to Log::on_flushed"]
pub struct Flushed {
    /// All records below this offset are durable, unless the log was truncated meanwhile.
    synced_end: Offset,
    truncations: u64,
    names_version: u64,
    /// The bytes that the written producer snapshot covers.
    snapshot_bytes: Option<u64>,
    /// The base offset and the size of the segment that `active.checksums` now covers.
    checksummed: Option<(Offset, u64)>,
    /// The base offset of a segment that was reopened, and the position up to which it was checked.
    reopened: Option<(Offset, u64)>,
}

impl FlushTask {
    /// Runs the flush. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if a write or sync fails. Unless the error is temporary, such as a full disk, the log then accepts no
    /// more changes, and its directory must go offline. `Poisoned` if an earlier write or sync failed.
    pub fn run(self) -> Result<Flushed, LogError> {
        let flushes = Arc::clone(&self.version.flushes);
        let mut progress = flushes.exclusive();
        if flushes.is_poisoned() {
            return Err(LogError::Poisoned {
                path: self.files.directory().to_owned(),
            });
        }
        let flushed = Flushed {
            synced_end: self.up_to,
            truncations: self.version.truncations(),
            names_version: self.names_version,
            snapshot_bytes: self.snapshot.is_some().then_some(self.applied_bytes),
            checksummed: self
                .checksums
                .as_deref()
                .map(|(new, _)| (new.base_offset, new.size_bytes)),
            reopened: self.closed_unsynced.as_ref().map(|(base, bytes)| (*base, bytes.end)),
        };
        if flushes.is_given_up() || progress.is_past(&self.version) {
            return Ok(flushed);
        }
        self.sync(&mut progress).inspect_err(|error| {
            // A temporary error, such as a full disk or too many open files, doesn't mean that a sync has lost data
            // (ROOM-1). So the log isn't poisoned, and the next flush repeats the work.
            if !error.is_passing() {
                flushes.poison();
            }
        })?;
        Ok(flushed)
    }

    fn sync(self, progress: &mut FlushProgress) -> Result<(), LogError> {
        for (path, file) in &self.segments {
            file.sync_data().during("sync", path)?;
        }
        if let Some((base_offset, bytes)) = self.closed_unsynced.clone()
            && self.up_to > progress.aborted_written
        {
            sync_reopened(&self.files, &self.version.flushes.tail, base_offset, bytes)?;
        }
        // Skip `.txnindex` if a flush that was planned later has already written these entries. Compaction may have
        // replaced the file since then, and writing the old entries would corrupt it.
        if let Some((path, existing, entries)) = &self.aborted
            && self.up_to > progress.aborted_written
        {
            aborted_transactions::write(self.files.fs(), path, *existing, entries)?;
            self.sync_if_present(path)?;
        }
        if let Some((checksums, writes)) = self.checksums.as_deref()
            && self.up_to > progress.aborted_written
        {
            for write in writes {
                write.run(self.files.fs())?.sync_data().during("sync", &write.path)?;
            }
            checksums.write(self.files.fs(), &self.files.directory().join(ACTIVE_CHECKSUMS))?;
        }
        for path in &self.indexes {
            self.sync_if_present(path)?;
        }
        progress.aborted_written = progress.aborted_written.max(self.up_to);
        if let Some(content) = &self.snapshot {
            let file = self.snapshots.write(&self.files, self.up_to, content)?;
            file.sync_data()
                .during("sync", &self.files.path(self.up_to, SNAPSHOT))?;
        }
        let directory = self.files.directory();
        if self.sync_names {
            self.sync_if_present(&directory.join(PARTITION_METADATA))?;
        }
        if let Some((version, text)) = &self.epochs
            && *version > progress.epochs_written
        {
            // This write also syncs the directory.
            let path = directory.join(LEADER_EPOCH_CHECKPOINT);
            write_with_copy(self.files.fs(), &path, text).during("write", &path)?;
            progress.epochs_written = *version;
        } else if self.sync_names || self.snapshot.is_some() {
            self.files.sync_names()?;
        }
        if self.snapshot.is_some() || !self.indexes.is_empty() {
            self.snapshots
                .prune(&self.files, self.offsets_before, self.offsets_after)?;
        }
        match directory.parent() {
            Some(parent) if self.sync_directory => self.files.fs().sync_dir(parent).during("sync", parent),
            _ => Ok(()),
        }
    }

    fn sync_if_present(&self, path: &Path) -> Result<(), LogError> {
        match self.files.fs().open(path, OpenMode::READ_WRITE) {
            Ok(file) => file.sync_data().during("sync", path),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error).during("open", path),
        }
    }
}

impl Log {
    /// Returns a task that makes everything appended so far durable. Returns `None` if there is nothing to sync, or if
    /// an earlier write or sync failed.
    #[must_use]
    pub fn flush_task(&self) -> Option<FlushTask> {
        self.plan_flush(self.producers.is_snapshot_due(), self.are_checksums_due())
    }

    /// Like [`Log::flush_task`], for a log that is synced many times a second. It renews the checksums only together with a
    /// producer snapshot, because they would otherwise cost as many syncs as the records.
    #[must_use]
    pub fn frequent_flush_task(&self) -> Option<FlushTask> {
        let with_snapshot = self.producers.is_snapshot_due();
        self.plan_flush(with_snapshot, with_snapshot && self.are_checksums_due())
    }

    /// Like [`Log::flush_task`], but writes a producer snapshot sooner, even if all records are synced. So a start after a
    /// crash replays little of an idle log.
    #[must_use]
    pub fn periodic_flush_task(&self) -> Option<FlushTask> {
        self.plan_flush(self.wants_snapshot(), self.are_checksums_due())
    }

    fn plan_flush(&self, with_snapshot: bool, with_checksums: bool) -> Option<FlushTask> {
        // UNLOCK-3
        let (with_snapshot, with_checksums) = (with_snapshot && !self.is_changing, with_checksums && !self.is_changing);
        let durability = &self.durability;
        let names_version = durability.names_version();
        let sync_names = !durability.are_names_synced(names_version);
        if self.is_poisoned() || (durability.recovery_point() >= self.log_end_offset && !sync_names && !with_snapshot) {
            return None;
        }
        self.log_tail().change(Tail::on_sync_begun);
        let mut segments = Vec::new();
        let mut indexes = Vec::new();
        for (base_offset, file) in self.segments.unsynced() {
            segments.push((self.files.path(base_offset, LOG), Arc::clone(file)));
        }
        for segment in self
            .segments
            .recently_closed()
            .iter()
            .filter(|segment| segment.has_unsynced_indexes)
        {
            indexes.extend(DERIVED.map(|suffix| self.files.path(segment.base_offset, suffix)));
        }
        let active = self.segments.active();
        if !indexes.is_empty() {
            // SNAP-2
            indexes.push(self.files.path(active.base_offset, SNAPSHOT));
        }
        if let Some(file) = active.opened_file() {
            segments.push((active.path().to_owned(), Arc::clone(file)));
        }
        let synced = active
            .aborted
            .partition_point(|entry| entry.last_offset < durability.recovery_point());
        let unsynced = active.aborted.get(synced..).filter(|entries| !entries.is_empty());
        let aborted =
            unsynced.map(|entries| (self.files.path(active.base_offset, TXN_INDEX), synced, entries.to_vec()));
        let checksums = with_checksums.then(|| active.checksums()).flatten().map(|checksums| {
            let writes = [active.offset_index.pending_write(), active.time_index.pending_write()];
            Box::new((checksums, writes))
        });
        let epochs_version = self.epochs.version();
        let are_epochs_new = epochs_version > durability.flushes().epochs_written();
        Some(FlushTask {
            files: self.files.clone(),
            version: durability.version().clone(),
            up_to: self.log_end_offset,
            names_version,
            segments,
            closed_unsynced: active.closed_unsynced.clone().map(|bytes| (active.base_offset, bytes)),
            indexes,
            epochs: are_epochs_new.then(|| (epochs_version, self.epochs.encode())),
            snapshot: with_snapshot.then(|| encode_snapshot(self.producers.states())),
            applied_bytes: self.producers.applied_bytes,
            snapshots: self.producers.snapshots.clone(),
            offsets_before: self.restart_offsets(self.recovery_point()),
            offsets_after: self.restart_offsets(self.log_end_offset),
            aborted,
            checksums,
            sync_names,
            sync_directory: sync_names && !durability.is_directory_synced(),
        })
    }

    fn are_checksums_due(&self) -> bool {
        let active = self.segments.active();
        active.size_bytes >= active.checksummed_bytes + CHECKSUMS_INTERVAL_BYTES
    }

    /// Whether a flush would shorten the recovery after a crash: it would renew the checksums, or cover a new segment.
    #[must_use]
    pub fn flush_shortens_recovery(&self) -> bool {
        let has_new_names = !self.durability.are_names_synced(self.durability.names_version());
        // The journal can recreate the files of a new log.
        self.are_checksums_due() || (has_new_names && !self.log_tail().is_journaled())
    }

    /// Returns a task that stops this log's flushes. Call it once nothing more will be appended to the log.
    pub fn end_flushes(&self) -> FlushesEnd {
        FlushesEnd(Arc::clone(self.durability.flushes()))
    }

    /// Raises the recovery point after a flush.
    pub fn on_flushed(&mut self, flushed: Flushed) {
        if flushed.truncations != self.durability.truncations() {
            return;
        }
        self.durability.on_flushed(flushed.synced_end, flushed.names_version);
        self.segments.on_synced(flushed.synced_end);
        self.log_tail().on_synced(flushed.synced_end);
        let active = self.segments.active_mut();
        if let Some((_, checked)) = flushed.reopened.filter(|(base, _)| *base == active.base_offset) {
            let rest = active.closed_unsynced.take().map(|it| it.start.max(checked)..it.end);
            active.closed_unsynced = rest.filter(|rest| !rest.is_empty());
        }
        if let Some((_, size_bytes)) = flushed.checksummed.filter(|(base, _)| *base == active.base_offset) {
            active.checksummed_bytes = size_bytes;
        }
        if let Some(applied_bytes) = flushed.snapshot_bytes {
            self.producers.on_snapshot(applied_bytes);
        }
    }

    /// [`LogWriter::flush_now`] for a log that isn't shared.
    ///
    /// # Errors
    /// As [`FlushTask::run`].
    pub fn flush_now(&mut self) -> Result<(), LogError> {
        self.writer().flush_now()
    }

    /// [`LogWriter::close_clean`] for a log that isn't shared.
    ///
    /// # Errors
    /// The same.
    pub fn close_clean(&mut self) -> Result<Offset, LogError> {
        self.writer().close_clean()
    }
}

impl LogWriter<'_> {
    /// Plans and runs a flush, and raises the recovery point.
    ///
    /// # Errors
    /// As [`FlushTask::run`].
    pub fn flush_now(&mut self) -> Result<(), LogError> {
        self.check_not_poisoned()?;
        if let Some(task) = self.flush_task() {
            let flushed = self.unlocked(|_| task.run())?;
            self.on_flushed(flushed);
        }
        Ok(())
    }

    /// Writes indexes and producer states, syncs everything, and returns the recovery point. The caller may write the
    /// clean-shutdown marker only after this returned `Ok` for every log of the directory.
    ///
    /// # Errors
    /// `Storage` if a file can't be written or synced. `Poisoned` if an earlier write or sync failed.
    pub fn close_clean(&mut self) -> Result<Offset, LogError> {
        // A log that never had a record needs no derived files. Once its directory is durable, closing it costs nothing.
        if self.log_end_offset > Offset::ZERO || self.durability.truncations() > 0 {
            self.write_derived()?;
            if !(self.durability.is_as_closed(self.log_end_offset) && self.are_epochs_stored()?) {
                self.durability.on_names_changed();
            }
        }
        self.flush_now()?;
        Ok(self.recovery_point())
    }
}
