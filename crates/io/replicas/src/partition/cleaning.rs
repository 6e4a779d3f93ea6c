//! Compaction of a partition's log. The partition's lock is held to plan a compaction pass and to install the new
//! segments, but not while they are written (see `cleaning` in `storage`).

use std::sync::atomic::Ordering;

use storage::{CleanedGroup, Cleaning, CleaningInput, LogError};
use types::Offset;

use super::partition::Partition;

impl Partition {
    /// Whether the topic is compacted, and its log isn't marked as uncleanable.
    pub(crate) fn is_cleanable(&self) -> bool {
        self.settings.load().log.compaction.is_some() && !self.is_uncleanable()
    }

    /// Whether the active segment is rolled for compaction before it reaches `segment.bytes`. This is true for
    /// `__consumer_offsets`.
    pub(crate) fn is_kept_small(&self) -> bool {
        let settings = self.settings.load();
        settings
            .log
            .compaction
            .as_ref()
            .is_some_and(|rules| rules.roll_bytes.is_some())
    }

    /// Whether compaction skips this log, until its configuration changes or the broker restarts.
    pub(crate) fn is_uncleanable(&self) -> bool {
        self.uncleanable.load(Ordering::Acquire)
    }

    /// Records whether the current compaction pass lacks disk space. Returns whether the previous pass lacked space.
    pub(crate) fn wants_room_to_clean(&self, lacks_room: bool) -> bool {
        self.cleaning_wants_room.swap(lacks_room, Ordering::AcqRel)
    }

    pub(crate) fn mark_uncleanable(&self) {
        self.uncleanable.store(true, Ordering::Release);
    }

    /// Rolls and syncs the active segment if it has reached `roll_bytes`, so that it can be compacted. Blocks on the
    /// disk.
    ///
    /// # Errors
    /// A disk error.
    pub(crate) fn roll_for_cleaning(&self) -> Result<(), LogError> {
        let wants_roll = {
            let state = self.lock();
            !state.retired && state.log.wants_roll_for_cleaning(state.high_watermark())
        };
        if !wants_roll {
            return Ok(());
        }
        {
            let _writer = self.writer_or_offline()?;
            let mut state = self.lock();
            if state.retired {
                return Ok(());
            }
            let now = self.shared.clock.now();
            state.log.roll(now).inspect_err(|error| self.report_fault(error))?;
        }
        self.flush().map(drop)
    }

    /// Plans a compaction pass over the log below `checkpointed`, which is a durable recovery point. Returns `None` if
    /// no pass is due. Blocks on the disk.
    ///
    /// # Errors
    /// A disk error.
    pub(crate) fn plan_cleaning(
        &self,
        checkpointed: Offset,
        key_bytes_max: usize,
    ) -> Result<Option<Cleaning>, LogError> {
        let now = self.shared.clock.now();
        let ages = self.lock().log.ages_for_cleaning(now);
        if let Some(ages) = ages {
            ages.run().inspect_err(|error| self.report_fault(error))?;
        }
        let state = self.lock();
        if state.retired {
            return Ok(None);
        }
        let image = self.shared.image.load();
        let is_isr_full = image
            .partition(self.id)
            .is_some_and(|partition| partition.replicas.iter().all(|id| partition.isr.contains(id)));
        let input = CleaningInput {
            // If the `SessionLease` has expired, this broker may have been fenced, and its view of the ISR may be
            // outdated.
            all_in_sync: is_isr_full && !self.shared.lease.is_over(),
            now,
            high_watermark: state.high_watermark(),
            checkpointed,
            key_bytes_max,
        };
        Ok(state.log.plan_cleaning(input))
    }

    /// Replaces a group of segments with their compacted version. Returns false if the log was changed meanwhile.
    ///
    /// # Errors
    /// A disk error.
    pub(crate) fn install_cleaned(&self, group: &CleanedGroup) -> Result<bool, LogError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        if state.retired {
            // The replica was deleted or reassigned. Its file paths may now belong to a new topic of the same name.
            return Ok(false);
        }
        let (installed, deletion) = state
            .log
            .install_cleaned(group)
            .inspect_err(|error| self.report_fault(error))?;
        self.shared.delete_later(deletion);
        Ok(installed)
    }

    /// Marks the log as compacted below `end`, after a compaction pass has finished.
    pub(crate) fn on_cleaned(&self, cleaning: &Cleaning, end: Offset) {
        self.lock().log.on_cleaned(cleaning, end);
    }

    /// Whether the compaction pass is still valid: the log wasn't truncated or replaced since the pass began.
    pub(crate) fn is_cleaned_by(&self, cleaning: &Cleaning) -> bool {
        let state = self.lock();
        !state.retired && state.log.is_cleaned_by(cleaning)
    }

    /// The cleaner checkpoint: the log is compacted below it. `None` if it never was.
    pub(crate) fn cleaned_up_to(&self) -> Option<Offset> {
        self.lock().log.cleaned_up_to()
    }
}
