//! Writes the log's files, one operation after the other. No other code writes them.
//!
//! Consecutive appends are written, synced once, and acknowledged together (group commit). After the first error every
//! later operation fails, and the process exits (RAFT-1).
//!
//! A full disk isn't an error. The log first uses disk space that it has reserved in advance. When that is used up, all
//! operations wait for free space. The node acknowledges nothing meanwhile, so the quorum commits without it. A node
//! can also start on a full disk.
//!
//! DISK-1: an operation that hits a full disk can safely be repeated from its beginning. The repeat writes the same
//! bytes to the same position, and no sync of the first attempt has failed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use openraft::storage::IOFlushed;
use parking_lot::Mutex;
use storage::{File, FileSystem, OpenMode, Reserve, is_full};
use tokio::sync::{oneshot, watch};

use super::frame::segment_header;
use crate::raft::FatalError;
use crate::raft::files::slot_file::SlotFile;
use crate::raft::node::report_fatal;
use crate::raft::type_config::TypeConfig;

/// Disk space reserved for the metadata log. It holds tens of thousands of metadata changes after other data has filled
/// the disk.
pub(super) const METADATA_RESERVE_BYTES: u64 = 4 << 20;

/// Receives the result when an operation is durable or has failed.
pub(super) type Done = oneshot::Sender<io::Result<()>>;

/// An operation on the log's files, in the order of Raft's requests.
pub(super) enum Operation {
    /// Creates a segment file of the metadata log.
    Create { segment: u64 },
    /// Writes encoded log entries (frames). `end` is the index after the log's last entry once they are written.
    Append {
        segment: u64,
        position: u64,
        frames: Vec<Bytes>,
        end: u64,
        flushed: IOFlushed<TypeConfig>,
    },
    /// Writes the first frames of an append that continues in the next segment.
    AppendPart {
        segment: u64,
        position: u64,
        frames: Vec<Bytes>,
    },
    /// Truncates the log to `end`. Removes the segments in `remove`, newest first, and then shortens the segment in
    /// `cut`.
    Truncate {
        remove: Vec<u64>,
        cut: Option<(u64, u64)>,
        end: u64,
        done: Done,
    },
    /// Purges the start of the log. Stores the purged log id first, and then removes segments, oldest first.
    Purge {
        purged: Vec<u8>,
        remove: Vec<u64>,
        end: u64,
        done: Done,
    },
    Vote {
        vote: Vec<u8>,
        /// The stored vote has the same term and candidate. This one only adds that the candidate has won.
        is_amendment: bool,
        done: Done,
    },
    /// Stores the committed log id once the entries up to that id are synced. The id itself isn't synced, so the stored
    /// id may revert to an older one in a power cut.
    Committed { committed: Vec<u8> },
    /// Syncs everything, including the committed log id.
    Flush { done: Done },
}

/// The number of syncs that a batch of operations takes, without those for removed segments.
pub(super) fn sync_count(batch: &[Operation]) -> u32 {
    let of_one = |operation: &Operation| match operation {
        Operation::Append { .. } | Operation::AppendPart { .. } | Operation::Committed { .. } => 0,
        Operation::Vote { is_amendment: true, .. } | Operation::Truncate { .. } | Operation::Flush { .. } => 1,
        Operation::Vote { .. } | Operation::Create { .. } | Operation::Purge { .. } => 2,
    };
    let has_append = batch
        .iter()
        .any(|operation| matches!(operation, Operation::Append { .. }));
    batch.iter().map(of_one).sum::<u32>() + u32::from(has_append)
}

/// The open segments by number, shared with readers.
pub(super) type SegmentFiles = Arc<Mutex<BTreeMap<u64, Arc<dyn File>>>>;

/// The log's files, and the writes that aren't synced yet.
pub(super) struct Disk {
    pub(super) file_system: Arc<dyn FileSystem>,
    pub(super) directory: PathBuf,
    pub(super) segments: SegmentFiles,
    pub(super) vote: SlotFile,
    pub(super) purged: SlotFile,
    pub(super) committed: SlotFile,
    /// Index after the last synced entry.
    pub(super) durable: Arc<AtomicU64>,
    pub(super) fatal: watch::Sender<Option<FatalError>>,
    pub(super) unsynced: Unsynced,
    pub(super) broken: Option<String>,
    pub(super) room: Room,
}

/// The state of the disk space reserved for the metadata log, and the operations that wait for free space.
pub(super) struct Room {
    reserve: Reserve,
    /// Whether the log has begun to use its reserved disk space.
    short: bool,
    /// Whether the error about the full disk was already logged.
    is_logged: bool,
    /// The operation that found the disk full, and all later ones.
    waiting: VecDeque<Operation>,
}

impl Room {
    pub(super) fn new(file_system: Arc<dyn FileSystem>, directory: &Path) -> Self {
        let reserve = Reserve::new(file_system, directory, METADATA_RESERVE_BYTES);
        let short = reserve.hold().is_err();
        Self {
            reserve,
            short,
            is_logged: false,
            waiting: VecDeque::new(),
        }
    }
}

/// Writes that are neither synced nor acknowledged.
#[derive(Default)]
pub(super) struct Unsynced {
    segments: BTreeSet<u64>,
    end: Option<u64>,
    flushed: Vec<IOFlushed<TypeConfig>>,
    committed: Option<Vec<u8>>,
}

/// The path of a segment.
pub(super) fn segment_path(directory: &Path, segment: u64) -> PathBuf {
    directory.join(format!("{segment:020}.raft"))
}

impl Disk {
    /// Runs the operations in order, then syncs and acknowledges the appends among them. Returns false if some
    /// operations wait for disk space. The caller must then call `run` again later, even without new operations.
    #[must_use]
    pub(super) fn run(&mut self, operations: Vec<Operation>) -> bool {
        self.room.waiting.extend(operations);
        while let Some(operation) = self.room.waiting.pop_front() {
            let Err(operation) = self.apply(operation) else {
                continue;
            };
            self.room.waiting.push_front(*operation);
            self.room.short = true;
            if self.room.reserve.release() {
                tracing::warn!(
                    directory = %self.directory.display(),
                    effect = "writes continue in the reserved space",
                "the metadata log's disk is full"
                );
                continue;
            }
            if !std::mem::replace(&mut self.room.is_logged, true) {
                tracing::error!(
                    directory = %self.directory.display(),
                    effect = "this controller neither votes nor acknowledges metadata until there is room",
                "a full disk blocks writes to the metadata log"
                );
            }
            break;
        }
        let _ = self.sync();
        if self.room.short && self.room.waiting.is_empty() && self.room.reserve.hold().is_ok() {
            self.room.short = false;
            self.room.is_logged = false;
            tracing::info!(directory = %self.directory.display(), "the disk has room for the metadata log again");
        }
        self.room.waiting.is_empty()
    }

    /// Runs one operation. If the disk is full, returns the operation as the error, so that it can be retried.
    fn apply(&mut self, operation: Operation) -> Result<(), Box<Operation>> {
        match operation {
            Operation::Create { segment } => {
                let created = self.sync_then(|disk| disk.create(segment));
                if found_disk_full(&created) {
                    return Err(Box::new(Operation::Create { segment }));
                }
            }
            Operation::Append {
                segment,
                position,
                frames,
                end,
                flushed,
            } => match self.attempt(|disk| disk.write(segment, position, &frames)) {
                Ok(()) => {
                    self.unsynced.end = Some(end);
                    self.unsynced.flushed.push(flushed);
                }
                Err(error) if is_full(&error) => {
                    return Err(Box::new(Operation::Append {
                        segment,
                        position,
                        frames,
                        end,
                        flushed,
                    }));
                }
                Err(error) => flushed.io_completed(Err(error)),
            },
            Operation::AppendPart {
                segment,
                position,
                frames,
            } => {
                if found_disk_full(&self.attempt(|disk| disk.write(segment, position, &frames))) {
                    return Err(Box::new(Operation::AppendPart {
                        segment,
                        position,
                        frames,
                    }));
                }
            }
            Operation::Truncate { remove, cut, end, done } => {
                let result = self.sync_then(|disk| disk.truncate(&remove, cut));
                if result.is_ok() {
                    self.durable.fetch_min(end, Ordering::SeqCst);
                }
                let _ = done.send(result);
            }
            Operation::Purge {
                purged,
                remove,
                end,
                done,
            } => {
                let result = self.sync_then(|disk| disk.purge(&purged, &remove));
                if found_disk_full(&result) {
                    return Err(Box::new(Operation::Purge {
                        purged,
                        remove,
                        end,
                        done,
                    }));
                }
                if result.is_ok() {
                    self.durable.fetch_max(end, Ordering::SeqCst);
                }
                let _ = done.send(result);
            }
            Operation::Vote {
                vote,
                is_amendment,
                done,
            } => {
                let write = if is_amendment {
                    SlotFile::amend
                } else {
                    SlotFile::write_durably
                };
                let write = if bugs::is_planted(bugs::Bug::VoteWithoutSync) {
                    SlotFile::write_soon
                } else {
                    write
                };
                let result = self.sync_then(|disk| write(&mut disk.vote, &vote));
                if found_disk_full(&result) {
                    return Err(Box::new(Operation::Vote {
                        vote,
                        is_amendment,
                        done,
                    }));
                }
                let _ = done.send(result);
            }
            Operation::Committed { committed } => self.unsynced.committed = Some(committed),
            Operation::Flush { done } => {
                let result = self.sync_then(|disk| disk.committed.sync());
                let _ = done.send(result);
            }
        }
        Ok(())
    }

    /// Syncs and acknowledges all earlier appends, and then runs one I/O step.
    fn sync_then(&mut self, step: impl FnOnce(&mut Self) -> io::Result<()>) -> io::Result<()> {
        self.sync()?;
        self.attempt(step)
    }

    /// Runs one I/O step, unless an earlier one has failed. After the first failure, all later steps fail, too. A full
    /// disk doesn't count as a failure.
    fn attempt(&mut self, step: impl FnOnce(&mut Self) -> io::Result<()>) -> io::Result<()> {
        if let Some(reason) = &self.broken {
            return Err(io::Error::other(format!(
                "the metadata log has failed earlier: {reason}"
            )));
        }
        step(self).inspect_err(|error| {
            if is_full(error) {
                return;
            }
            let reason = format!("metadata log in {}: {error}", self.directory.display());
            tracing::error!(
                directory = %self.directory.display(),
                %error,
                effect = "the node shuts down",
                "an I/O operation on the metadata log failed"
            );
            self.broken = Some(reason.clone());
            report_fatal(&self.fatal, reason);
        })
    }

    fn sync(&mut self) -> io::Result<()> {
        let Unsynced {
            segments,
            end,
            flushed,
            committed,
        } = std::mem::take(&mut self.unsynced);
        let mut result = self.attempt(|disk| segments.iter().try_for_each(|&segment| disk.file(segment)?.sync_data()));
        if result.is_ok() {
            if let Some(end) = end {
                self.durable.store(end, Ordering::SeqCst);
            }
            if let Some(committed) = committed {
                result = self.attempt(|disk| disk.committed.write_soon(&committed));
                if found_disk_full(&result) {
                    // The append still succeeds, because its entries are synced. Only the committed log id wasn't
                    // written, and the next sync retries that. An outdated id on disk is harmless, because Raft must
                    // already tolerate losing the newest id in a power cut.
                    self.unsynced.committed = Some(committed);
                    result = Ok(());
                }
            }
        }
        for callback in flushed {
            callback.io_completed(duplicate(&result));
        }
        result
    }

    fn file(&self, segment: u64) -> io::Result<Arc<dyn File>> {
        let files = self.segments.lock();
        files
            .get(&segment)
            .cloned()
            .ok_or_else(|| io::Error::other(format!("segment {segment} is not open")))
    }

    fn create(&mut self, segment: u64) -> io::Result<()> {
        let file = self
            .file_system
            .open(&segment_path(&self.directory, segment), OpenMode::CREATE)?;
        file.set_len(0)?;
        file.write_all_at(&segment_header(), 0)?;
        file.sync_data()?;
        self.file_system.sync_dir(&self.directory)?;
        self.segments.lock().insert(segment, file);
        Ok(())
    }

    fn write(&mut self, segment: u64, position: u64, frames: &[Bytes]) -> io::Result<()> {
        if frames.is_empty() {
            return Ok(());
        }
        let slices: Vec<IoSlice<'_>> = frames.iter().map(|frame| IoSlice::new(frame)).collect();
        self.file(segment)?.write_all_vectored_at(&slices, position)?;
        self.unsynced.segments.insert(segment);
        Ok(())
    }

    fn truncate(&mut self, remove: &[u64], cut: Option<(u64, u64)>) -> io::Result<()> {
        // Remove the newest segment first, and make each removal durable, so that a crash leaves a log without gaps.
        for &segment in remove {
            self.remove(segment)?;
        }
        if let Some((segment, length)) = cut {
            let file = self.file(segment)?;
            file.set_len(length)?;
            file.sync_data()?;
        }
        Ok(())
    }

    fn purge(&mut self, purged: &[u8], remove: &[u64]) -> io::Result<()> {
        self.purged.write_durably(purged)?;
        remove.iter().try_for_each(|&segment| self.remove(segment))
    }

    fn remove(&mut self, segment: u64) -> io::Result<()> {
        self.segments.lock().remove(&segment);
        self.file_system.remove_file(&segment_path(&self.directory, segment))?;
        self.file_system.sync_dir(&self.directory)
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // A panic ends the writer thread, so no pending request would ever complete. Report it as fatal.
        if std::thread::panicking() {
            self.fatal
                .send_replace(Some(FatalError("the metadata log's writer panicked".to_owned())));
        }
    }
}

impl std::fmt::Debug for Disk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Disk")
            .field("directory", &self.directory)
            .field("broken", &self.broken)
            .finish_non_exhaustive()
    }
}

fn found_disk_full(result: &io::Result<()>) -> bool {
    result.as_ref().is_err_and(is_full)
}

fn duplicate(result: &io::Result<()>) -> io::Result<()> {
    match result {
        Ok(()) => Ok(()),
        Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
    }
}
