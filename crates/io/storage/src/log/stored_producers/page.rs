//! Reads the leader's producer states from memory and files, one page at a time, for a follower that lacks them (PID-9).
//!
//! A page has all that is known of its producers. So merges and changes of the leader between two pages are harmless.

use partition::producer_state::{ProducerStates, StoredProducer, encode_snapshot};
use types::{ProducerId, TimestampMs};

use super::file::{Reader, StoredFile};
use crate::log::Log;
use crate::log_error::LogError;
use crate::log_files::LogFiles;

/// A page has at most this many producers from memory, and as many from the files. Each takes up to 230 bytes.
const PAGE_PRODUCERS: usize = if cfg!(test) { 7 } else { 4_096 };
const ROWS_PER_READ: u64 = 1_024;
const LAST_ID: ProducerId = ProducerId(i64::MAX);

/// Reads one page, outside the log's lock. Nothing may change the log meanwhile.
#[derive(Debug)]
#[must_use]
pub struct PageTask {
    files: LogFiles,
    candidates: Vec<StoredFile>,
    states: ProducerStates,
    first: ProducerId,
    last: ProducerId,
}

/// The states of all producers in a range of ids.
#[derive(Debug)]
pub struct ProducersPage {
    /// The states, as in a `.snapshot` file.
    pub snapshot: Vec<u8>,
    /// The first id of the next page, if there is one.
    pub next: Option<ProducerId>,
}

impl PageTask {
    /// Leaves out the stored producers that haven't written after `expired_until`. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if a file can't be read, and `Corrupt` if it is damaged. See [`LogError::needs_producer_replay`].
    pub fn run(mut self, expired_until: TimestampMs) -> Result<ProducersPage, LogError> {
        let mut readers = Vec::new();
        for file in self.candidates {
            let mut reader = Reader::open(&self.files, file, ROWS_PER_READ)?;
            reader.seek(self.first)?;
            readers.push(reader);
        }
        for count in 1..=PAGE_PRODUCERS {
            let ids: Result<Vec<_>, _> = readers.iter_mut().map(Reader::next_id).collect();
            let Some(id) = ids?.into_iter().flatten().min().filter(|id| *id <= self.last) else {
                break;
            };
            let mut rows = Vec::new();
            for reader in &mut readers {
                reader.take(id, expired_until, &mut rows)?;
            }
            if let Some(stored) = StoredProducer::combine(rows).filter(|_| self.states.needs_recall(id)) {
                self.states.on_recalled(id, Some(stored.entry), stored.seen);
            }
            if count == PAGE_PRODUCERS {
                self.last = id;
            }
        }
        Ok(ProducersPage {
            snapshot: encode_snapshot(&self.states.part(self.first..=self.last)),
            next: self.last.0.checked_add(1).map(ProducerId),
        })
    }
}

impl Log {
    /// Plans to read the page that starts with the producer id `first`.
    pub fn page_task(&self, first: ProducerId) -> PageTask {
        let last = self.producers().last_of(first, PAGE_PRODUCERS).unwrap_or(LAST_ID);
        let overlaps = |file: &StoredFile| file.header.highest_id >= first && file.header.lowest_id <= last;
        PageTask {
            files: self.files.clone(),
            candidates: self.producers.stored.all.iter().copied().filter(overlaps).collect(),
            states: self.producers().part(first..=last),
            first,
            last,
        }
    }
}
