//! What a log shares with its directory's journal, outside the log's lock.

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use journal::Tail;
use parking_lot::Mutex;
use types::{Offset, TopicIdPartition, TopicName};

use super::Journal;
use crate::log_error::LogError;

/// A log's place in a journal.
#[derive(Debug, Clone)]
pub struct JournalLink {
    pub(crate) journal: Arc<Journal>,
    pub(crate) id: TopicIdPartition,
    pub(crate) topic: TopicName,
}

impl Journal {
    /// The place of a log in this journal.
    #[must_use]
    pub fn link(self: &Arc<Self>, id: TopicIdPartition, topic: TopicName) -> JournalLink {
        let journal = Arc::clone(self);
        JournalLink { journal, id, topic }
    }
}

/// The end of one log, and the batches that wait for a commit. A log without a journal bypasses it with every append.
#[derive(Debug, Default)]
pub struct LogTail {
    tail: Mutex<Tail>,
    pub(crate) link: OnceLock<JournalLink>,
    /// Whether the topic sets `flush.messages` or `flush.ms`.
    pub(crate) is_promised: AtomicBool,
    /// The inverted milliseconds of the most urgent request for a sync that hasn't begun. 0 if there is none.
    requested: AtomicU64,
}

impl LogTail {
    /// Changes the tail, and keeps the journal's count of waiting bytes right.
    pub(crate) fn change<T>(&self, change: impl FnOnce(&mut Tail) -> T) -> T {
        let mut tail = self.tail.lock();
        let before = tail.waiting_bytes();
        let result = change(&mut tail);
        if let Some(link) = self.link.get().filter(|_| before != tail.waiting_bytes()) {
            let growth = tail.waiting_bytes().wrapping_sub(before);
            link.journal.waiting_bytes.fetch_add(growth, Ordering::Relaxed);
        }
        result
    }

    pub(crate) fn most_waiting(&self) -> usize {
        self.link.get().map_or(0, |link| link.journal.most_waiting())
    }

    /// Notes that the log's own files are durable below `synced_end`.
    pub(crate) fn on_synced(&self, synced_end: Offset) {
        // The tail comes first. A commit then either finds nothing in it, or has told the ledger already.
        self.change(|tail| tail.on_synced(synced_end));
        if let Some(link) = self.link.get() {
            link.journal.ledger.lock().on_synced(link.id, synced_end);
        }
    }

    /// Takes the directory offline, because written records are lost.
    pub(crate) fn fail(&self, reason: &str) {
        if let Some(link) = self.link.get() {
            link.journal.health.fail_change(reason);
        }
    }

    /// Syncs what only the journal has of the log in `directory`, and voids the log's entries (JOURNAL-4). No append may run.
    /// Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the disk fails or is full. The log's records must then stay as they are.
    pub fn fence(&self, directory: &Path) -> Result<(), LogError> {
        self.change(Tail::on_fence);
        let link = self.link.get();
        link.map_or(Ok(()), |link| link.journal.fence_synced(link.id, directory))
    }

    /// The offset below which records survive a power cut.
    #[must_use]
    pub fn durable_end(&self) -> Offset {
        self.tail.lock().durable_end()
    }

    /// Whether the log must sync its own files, and hasn't begun with that.
    #[must_use]
    pub fn is_bypassing(&self) -> bool {
        self.tail.lock().is_bypassing()
    }

    /// Whether batches wait for [`Journal::commit`].
    #[must_use]
    pub fn is_waiting(&self) -> bool {
        self.tail.lock().waiting_bytes() > 0
    }

    /// Whether the log's directory has a journal that takes appends.
    #[must_use]
    pub fn has_journal(&self) -> bool {
        self.link.get().is_some_and(|link| link.journal.is_enabled())
    }

    /// Whether commits alone make the whole log durable.
    #[must_use]
    pub fn is_journaled(&self) -> bool {
        self.tail.lock().is_journaled()
    }

    /// Notes a request to make the log durable. Returns false if an earlier one is as urgent, and hasn't been served.
    pub fn request(&self, within: Duration) -> bool {
        let urgency = !u64::try_from(within.as_millis()).unwrap_or(u64::MAX - 1);
        self.requested.fetch_max(urgency, Ordering::SeqCst) < urgency
    }

    /// Forgets the requests. Call it before the commit or the sync that serves them.
    pub fn end_requests(&self) {
        self.requested.store(0, Ordering::SeqCst);
    }
}

impl Drop for LogTail {
    fn drop(&mut self) {
        self.change(Tail::bypass);
    }
}
