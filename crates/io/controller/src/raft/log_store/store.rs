//! `LogStore`: openraft's log storage over the segments and the vote file.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures::FutureExt as _;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{LogState, OptionalSend, RaftLogReader};
use parking_lot::Mutex;
use prost::Message;
use storage::{File, FileSystem};
use tokio::sync::{oneshot, watch};

use super::disk::{Disk, Done, Operation, Room, SegmentFiles, Unsynced};
use super::frame::{SEGMENT_HEADER_BYTES, decode_entry, encode_frame, read_frame};
use super::index::{LogIndex, Slot};
use super::load::{Evidence, load};
use super::times::DiskTimes;
use super::writer::LogWriter;
use crate::raft::codec::{log_id_from, log_id_to, vote_from, vote_to};
use crate::raft::files::reading::{invalid_data, read_bytes};
use crate::raft::files::slot_file::SlotFile;
use crate::raft::members::promises::{Extent, Promise, Promises};
use crate::raft::runtime::run_blocking;
use crate::raft::type_config::{Entry, LogId, TypeConfig, Vote};
use crate::raft::{FatalError, QuorumConfig, proto};

/// Limit for one read for replication, in bytes. A single larger entry is still returned. openraft itself limits only
/// the number of entries in a request.
const MAX_READ_BYTES: u64 = 1 << 20;

/// This node's Raft log and vote. All clones refer to the same log.
#[derive(Debug, Clone)]
pub(in crate::raft) struct LogStore(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    segment_bytes: u64,
    cache_bytes: u64,
    index: Mutex<LogIndex>,
    segments: SegmentFiles,
    durable: Arc<AtomicU64>,
    writer: LogWriter,
    times: Arc<DiskTimes>,
    promises: Promises,
}

/// Where a log entry is stored. The location is looked up under the index lock, and the entry is read after the lock is
/// released.
enum EntryLocation {
    Cached(Entry),
    Stored {
        file: Option<Arc<dyn File>>,
        segment: u64,
        position: u64,
        frame_bytes: u64,
        index: u64,
    },
}

impl LogStore {
    /// Opens the log in `config.directory`, and truncates damaged entries at its end that were never synced. If synced
    /// entries are damaged, the error gives the file and the byte offset (RAFT-4).
    pub(in crate::raft) fn open(
        config: &QuorumConfig,
        file_system: Arc<dyn FileSystem>,
        fatal: watch::Sender<Option<FatalError>>,
    ) -> io::Result<Self> {
        let files = file_system.as_ref();
        let directory = config.directory.clone();
        let (vote_file, vote) = SlotFile::open(files, &directory.join("vote"), true)?;
        let (purged_file, purged) = SlotFile::open(files, &directory.join("purged"), true)?;
        let (committed_file, committed) = SlotFile::open(files, &directory.join("committed"), false)?;
        let purged = purged
            .map(proto::LogId::decode)
            .transpose()
            .map_err(invalid_data)?
            .map(log_id_from);
        let committed = committed
            .map(proto::StoredCommitted::decode)
            .transpose()
            .map_err(invalid_data)?
            .unwrap_or_default();
        let synced_end = committed.synced_end;
        let loaded = load(files, &directory, &Evidence { purged, synced_end })?;
        let mut index = loaded.index;
        index.vote = match vote {
            Some(bytes) => Some(vote_from(Some(proto::Vote::decode(bytes).map_err(invalid_data)?))?),
            None => None,
        };
        index.committed = committed.committed.map(log_id_from);
        let durable = Arc::new(AtomicU64::new(index.end()));
        let segments: SegmentFiles = Arc::new(Mutex::new(loaded.files));
        let disk = Disk {
            file_system: Arc::clone(&file_system),
            directory,
            segments: Arc::clone(&segments),
            vote: vote_file,
            purged: purged_file,
            committed: committed_file,
            durable: Arc::clone(&durable),
            fatal,
            unsynced: Unsynced::default(),
            broken: None,
            room: Room::new(Arc::clone(&file_system), &config.directory),
        };
        let times = Arc::new(DiskTimes::default());
        Ok(Self(Arc::new(Shared {
            segment_bytes: config.segment_bytes,
            cache_bytes: config.recent_bytes as u64,
            index: Mutex::new(index),
            segments,
            durable,
            writer: LogWriter::start(config, disk, Arc::clone(&times))?,
            times,
            promises: Promises::remembered(committed.promises),
        })))
    }

    pub(in crate::raft) fn times(&self) -> &DiskTimes {
        &self.0.times
    }

    /// Whether this directory has neither a vote nor an entry.
    pub(in crate::raft) fn is_blank(&self) -> bool {
        let index = self.0.index.lock();
        index.vote.is_none() && index.last_log_id().is_none()
    }

    /// Waits until all earlier writes are durable, including the committed log id.
    pub(in crate::raft) async fn flush(&self) -> io::Result<()> {
        let committed = self.0.index.lock().committed;
        if let Some(committed) = committed {
            self.store_committed(committed);
        }
        self.submit_and_wait(|done| Operation::Flush { done }).await
    }

    /// The newest known vote or acknowledgement of each other member. `Promises` also tracks which of this member's own
    /// votes and acknowledgements were lost when its disk was restored from an older copy (RAFT-8).
    pub(in crate::raft) fn promises(&self) -> &Promises {
        &self.0.promises
    }

    /// Whether the log still contains the vote or the entries that this member once acknowledged (RAFT-8).
    pub(in crate::raft) fn keeps(&self, promise: &Promise) -> bool {
        let index = self.0.index.lock();
        let there = promise.log_id.and_then(|promised| index.slot(promised.index));
        let extent = Extent {
            term: index.vote.map_or(0, |vote| vote.leader_id.term),
            purged: index.purged.map(|purged| purged.index),
            term_there: there.map(|slot| slot.term),
        };
        extent.keeps(promise)
    }

    /// Writes the committed log id with the next sync of the log. In a power cut, the stored id may revert to the
    /// previous one.
    fn store_committed(&self, committed: LogId) {
        let operation = {
            let mut index = self.0.index.lock();
            index.committed = Some(committed);
            let stored = proto::StoredCommitted {
                committed: Some(log_id_to(&committed)),
                synced_end: index.end().min(committed.index + 1),
                promises: self.0.promises.to_store(),
            };
            Operation::Committed {
                committed: stored.encode_to_vec(),
            }
        };
        self.0.writer.submit(vec![operation]);
    }

    /// The log id of the last entry. If the log is empty, it is the log id of the last purged entry.
    pub(in crate::raft) fn last_log_id(&self) -> Option<LogId> {
        self.0.index.lock().last_log_id()
    }

    /// The term of the last vote. 0 before the first vote.
    pub(in crate::raft) fn vote_term(&self) -> u64 {
        self.0.index.lock().vote.map_or(0, |vote| vote.leader_id.term)
    }

    /// Reads and checks the entries of a range, without a size limit.
    pub(in crate::raft) fn entries(&self, range: (u64, u64)) -> io::Result<Vec<Entry>> {
        self.read(range, u64::MAX)
    }

    /// The log id of the last purged entry.
    pub(in crate::raft) fn purged(&self) -> Option<LogId> {
        self.0.index.lock().purged
    }

    /// The log id at an index, if that entry is still in the log or is the last purged entry.
    pub(in crate::raft) fn log_id_at(&self, at: u64) -> Option<LogId> {
        let index = self.0.index.lock();
        if let Some(purged) = index.purged.filter(|purged| purged.index == at) {
            return Some(purged);
        }
        index
            .slot(at)
            .map(|slot| crate::raft::type_config::log_id(slot.term, at))
    }

    async fn submit_and_wait(&self, operation: impl FnOnce(Done) -> Operation) -> io::Result<()> {
        let (done, finished) = oneshot::channel();
        self.0.writer.submit(vec![operation(done)]);
        finished
            .await
            .map_err(|_| io::Error::other("the log's writer is gone"))?
    }

    /// Locates the log entries in an index range. Returns at least one entry, and more until `limit_bytes` is reached.
    fn find(&self, range: (u64, u64), limit_bytes: u64) -> Vec<EntryLocation> {
        let index = self.0.index.lock();
        // Take the file handles while the index is still locked, so that no located entry's segment is removed
        // meanwhile.
        let files = self.0.segments.lock();
        let (start, end) = (range.0.max(index.first), range.1.min(index.end()));
        let mut found = Vec::new();
        let mut bytes = 0;
        for at in start..end {
            let Some(slot) = index.slot(at) else { break };
            bytes += slot.frame_bytes;
            if bytes > limit_bytes && !found.is_empty() {
                break;
            }
            found.push(match slot.cached.as_deref() {
                Some(entry) => EntryLocation::Cached(entry.clone()),
                None => EntryLocation::Stored {
                    file: files.get(&slot.segment).cloned(),
                    segment: slot.segment,
                    position: slot.position,
                    frame_bytes: slot.frame_bytes,
                    index: at,
                },
            });
        }
        found
    }

    fn read(&self, range: (u64, u64), limit_bytes: u64) -> io::Result<Vec<Entry>> {
        let found = self.find(range, limit_bytes);
        let stored = found.iter().any(|found| matches!(found, EntryLocation::Stored { .. }));
        let read = || found.into_iter().map(Self::read_found).collect();
        if stored { run_blocking(read) } else { read() }
    }

    fn read_found(found: EntryLocation) -> io::Result<Entry> {
        match found {
            EntryLocation::Cached(entry) => Ok(entry),
            EntryLocation::Stored {
                file,
                segment,
                position,
                frame_bytes,
                index,
            } => {
                let file = file.ok_or_else(|| io::Error::other(format!("segment {segment} is not open")))?;
                read_stored(file.as_ref(), segment, position, frame_bytes, index)
            }
        }
    }

    /// Adds entries to the index, and returns the disk operations that write them.
    fn place(&self, entries: impl IntoIterator<Item = Entry>, flushed: IOFlushed<TypeConfig>) -> Vec<Operation> {
        let durable = self.0.durable.load(Ordering::SeqCst);
        let mut index = self.0.index.lock();
        let mut operations = Vec::new();
        let mut frames: Vec<Bytes> = Vec::new();
        let (mut segment, mut start, mut length) = match index.active {
            Some((segment, length)) => (segment, length, length),
            None => (0, 0, u64::MAX),
        };
        for entry in entries {
            let frame = encode_frame(&entry, durable);
            if length >= self.0.segment_bytes {
                if !frames.is_empty() {
                    operations.push(Operation::AppendPart {
                        segment,
                        position: start,
                        frames: std::mem::take(&mut frames),
                    });
                }
                segment = index.next_segment;
                index.next_segment += 1;
                operations.push(Operation::Create { segment });
                (start, length) = (SEGMENT_HEADER_BYTES, SEGMENT_HEADER_BYTES);
            }
            if index.slots.is_empty() && index.purged.is_none() {
                index.first = entry.log_id.index;
            }
            index.push(Slot {
                term: entry.log_id.leader_id.term,
                segment,
                position: length,
                frame_bytes: frame.len() as u64,
                cached: Some(Box::new(entry)),
            });
            length += frame.len() as u64;
            frames.push(frame);
        }
        if !frames.is_empty() {
            index.active = Some((segment, length));
        }
        let end = index.end();
        index.evict(self.0.cache_bytes, durable);
        operations.push(Operation::Append {
            segment,
            position: start,
            frames,
            end,
            flushed,
        });
        operations
    }
}

fn read_stored(file: &dyn File, segment: u64, position: u64, frame_bytes: u64, index: u64) -> io::Result<Entry> {
    let bytes = read_bytes(file, position, frame_bytes)?;
    let damage = |what: &str| {
        invalid_data(format!(
            "metadata log segment {segment:020}.raft at offset {position}: {what}"
        ))
    };
    let frame = read_frame(&bytes).map_err(damage)?;
    if frame.index != index {
        return Err(damage("the entry there has an unexpected index"));
    }
    decode_entry(frame.entry)
}

fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let start = match range.start_bound() {
        Bound::Included(&at) => at,
        Bound::Excluded(&at) => at.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(&at) => at.saturating_add(1),
        Bound::Excluded(&at) => at,
        Bound::Unbounded => u64::MAX,
    };
    (start, end)
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        self.read(bounds(&range), u64::MAX)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        let index = self.0.index.lock();
        // Without its vote file, a single voter would elect itself in a term below that of its own entries.
        let term = index
            .last_log_id()
            .map(|last| last.leader_id.term)
            .filter(|term| *term > 0);
        Ok(index.vote.or(term.map(|term| Vote::new(term, u64::MAX))))
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        self.read((start, end), MAX_READ_BYTES)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let index = self.0.index.lock();
        Ok(LogState {
            last_purged_log_id: index.purged,
            last_log_id: index.last_log_id(),
        })
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let encoded = vote_to(vote).encode_to_vec();
        let is_amendment = self
            .0
            .index
            .lock()
            .vote
            .is_some_and(|old| old.leader_id == vote.leader_id);
        self.0.times.votes.lock().start();
        self.submit_and_wait(|done| Operation::Vote {
            vote: encoded,
            is_amendment,
            done,
        })
        .await?;
        self.0.times.votes.lock().stop();
        self.0.index.lock().vote = Some(*vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        if let Some(committed) = committed {
            self.store_committed(committed);
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        let index = self.0.index.lock();
        // Ignore a stored committed log id beyond the end of the log. It belongs to a snapshot whose installation was
        // interrupted by a crash.
        Ok(index
            .committed
            .filter(|committed| Some(*committed) <= index.last_log_id()))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let operations = self.place(entries, callback);
        self.0.writer.submit(operations);
        Ok(())
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let (remove, cut, end) = {
            let mut index = self.0.index.lock();
            let end = last_log_id.map_or(0, |last| last.index + 1);
            let (remove, cut) = index.truncate(end);
            (remove, cut, index.end())
        };
        self.submit_and_wait(|done| Operation::Truncate { remove, cut, end, done })
            .await
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        let has_entry = self.log_id_at(log_id.index) == Some(log_id);
        let (remove, end) = {
            let mut index = self.0.index.lock();
            if index.purged >= Some(log_id) {
                return Ok(());
            }
            (index.purge(log_id), index.first)
        };
        let purged = log_id_to(&log_id).encode_to_vec();
        let purging = self.submit_and_wait(|done| Operation::Purge {
            purged,
            remove,
            end,
            done,
        });
        if has_entry {
            // openraft handles no heartbeat until this returns, so the purge is only queued (RAFT-12). A crash leaves the
            // log longer, and the writer itself reports an error as fatal.
            return purging.now_or_never().unwrap_or(Ok(()));
        }
        purging.await
    }
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
