//! Frees the journal's files, after the logs have synced their own (JOURNAL-3).

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use journal::{Erasure, Fate, FileNumber};
use types::TopicIdPartition;

use super::Journal;
use crate::atomic_file::ignore_not_found;
use crate::file_names::DAMAGED_BYTES;
use crate::log_error::{LogError, StorageContext};

impl Journal {
    /// Begins a round of the periodic sync, and returns the logs that it must include. A full disk gets the journal's space back.
    #[must_use]
    pub fn begin_round(&self) -> BTreeSet<TopicIdPartition> {
        let _no_commit = self.writer.lock();
        let mut ledger = self.ledger.lock();
        if self.health.is_full() {
            ledger.erase_now();
        }
        ledger.begin_round()
    }

    /// Whether a checkpoint is due, even before the next round.
    #[must_use]
    pub fn is_crowded(&self) -> bool {
        self.ledger.lock().is_crowded()
    }

    /// The logs that such a checkpoint must sync.
    #[must_use]
    pub fn crowding_logs(&self) -> BTreeSet<TopicIdPartition> {
        self.ledger.lock().crowding_logs()
    }

    /// Frees the files that no log needs any more. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the disk fails or is full.
    pub fn free(&self) -> Result<(), LogError> {
        let one = self.stored.lock();
        let count = self.ledger.lock().unneeded();
        let first = if count > 0 || self.has_new_fence.load(Ordering::Acquire) {
            self.write_head(count)?
        } else {
            journal::Sequence::default()
        };
        let leaving = self.ledger.lock().free(count, first);
        drop(one);
        for (number, fate) in leaving {
            self.writer.lock().take_if(|open| open.is(number));
            self.dispose(number, fate)?;
        }
        Ok(())
    }

    pub(super) fn dispose(&self, number: FileNumber, fate: Fate) -> Result<(), LogError> {
        let path = self.path_of(number);
        let done = match fate {
            Fate::Kept => self.guarded.rename(&path, &path.with_added_extension(DAMAGED_BYTES)),
            Fate::Removed | Fate::Reused => self.guarded.remove_file(&path),
        };
        ignore_not_found(done).during("remove", &path)
    }

    /// Makes the next rounds remove all present files, because they may have records that their logs have removed.
    pub fn erase(&self) -> Erasure {
        self.ledger.lock().erase()
    }

    /// Whether the files from before that call of [`Self::erase`] are gone, except for damaged ones.
    #[must_use]
    pub fn has_erased(&self, erasure: Erasure) -> bool {
        self.ledger.lock().has_erased(erasure)
    }

    /// Removes the journal after the logs were closed, so that Kafka's files are whole. Entries of unclosed logs stay.
    ///
    /// # Errors
    /// `Storage` if the disk fails or is full.
    pub fn close(&self) -> Result<(), LogError> {
        self.is_enabled.store(false, Ordering::Relaxed);
        {
            let _no_commit = self.writer.lock();
            self.ledger.lock().erase_now();
        }
        self.free()?;
        let (_no_commit, _one) = (self.writer.lock(), self.stored.lock());
        if self.ledger.lock().is_empty() && self.has_head.swap(false, Ordering::AcqRel) {
            let path = self.head_path();
            self.guarded.remove_file(&path).during("remove", &path)?;
        }
        Ok(())
    }
}
