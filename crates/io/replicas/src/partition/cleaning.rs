//! Compaction of a partition's log. The partition's lock is held to plan a compaction pass and to install the new
//! segments in memory, but not while they are written or renamed (see `cleaning` in `storage`).

use std::sync::atomic::Ordering;

use storage::{CleanedGroup, Cleaning, CleaningBacklog, CleaningInput, Log, LogError};
use types::Offset;

use super::gauges::StateGuard;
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

    /// Rolls and syncs the active segment if it has reached `roll_bytes` or `max.compaction.lag.ms`, so that it can be
    /// compacted. Blocks on the disk.
    ///
    /// # Errors
    /// A disk error.
    pub(crate) fn roll_for_cleaning(&self) -> Result<(), LogError> {
        let now = self.shared.clock.time().agreed;
        let state = self.lock();
        let (committed, log) = (state.high_watermark(), &state.log);
        let (is_overdue, is_large) = (
            log.is_active_overdue(committed, now),
            log.wants_roll_for_cleaning(committed),
        );
        drop(state);
        if is_overdue {
            self.roll_below(committed)?;
        } else if is_large {
            self.close_segment_below(committed)?;
        }
        Ok(())
    }

    /// Makes sure that the records below `end` are in closed and synced segments, and has them uploaded soon. Blocks on the disk.
    ///
    /// # Errors
    /// A disk error.
    pub(crate) fn roll_below(&self, end: Offset) -> Result<(), LogError> {
        self.close_segment_below(end)?;
        self.upload_soon();
        Ok(())
    }

    fn close_segment_below(&self, end: Offset) -> Result<(), LogError> {
        {
            let _writer = self.writer_or_offline()?;
            let mut state = self.lock();
            if state.retired {
                return Ok(());
            }
            if state
                .log
                .segments()
                .next_back()
                .is_some_and(|active| active.base_offset < end)
            {
                let rolled = state.log_writer().roll(self.shared.clock.now());
                rolled.inspect_err(|error| self.report_fault(error))?;
            }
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
        let plan = |log: &Log, input: CleaningInput| log.plan_cleaning(CleaningInput { key_bytes_max, ..input });
        let planned = self.with_cleaning_input(checkpointed, plan)?;
        Ok(planned.map(|cleaning| cleaning.within(self.decoders().clone())))
    }

    /// Finds out what [`Self::plan_cleaning`] would have to do, and notes it for the metrics. Blocks on the disk.
    pub(crate) fn check_backlog(&self, checkpointed: Offset) -> Result<CleaningBacklog, LogError> {
        let backlog = self.with_cleaning_input(checkpointed, Log::cleaning_backlog)?;
        *self.cleaning_backlog.lock() = backlog;
        Ok(backlog)
    }

    /// The result of the last [`Self::check_backlog`], if the cleaner still checks this log.
    pub(crate) fn last_backlog(&self) -> Option<CleaningBacklog> {
        self.is_cleanable().then(|| *self.cleaning_backlog.lock())
    }

    /// Calls `inspect` under the lock. Returns the default if the log may not be compacted now.
    fn with_cleaning_input<T: Default>(
        &self,
        checkpointed: Offset,
        inspect: impl FnOnce(&Log, CleaningInput) -> T,
    ) -> Result<T, LogError> {
        let (time, settings) = (self.shared.clock.time(), self.settings());
        // While the time is in doubt, compaction removes nothing that depends on an age (WALL-3).
        if !time.is_certain()
            && settings
                .log
                .compaction
                .as_ref()
                .is_some_and(|rules| rules.min_lag_ms > 0)
        {
            return Ok(T::default());
        }
        let now = time.now;
        let state = self.lock();
        let (ages, lacks_expiry) = (state.log.ages_for_cleaning(now), state.log.lacks_tombstone_expiry());
        drop(state);
        if lacks_expiry {
            let _writer = self.writer_or_offline()?;
            let loaded = self.lock().log_writer().load_tombstone_expiry(now);
            loaded.inspect_err(|error| self.report_fault(error))?;
        }
        if let Some(ages) = ages {
            ages.run().inspect_err(|error| self.report_fault(error))?;
        }
        let state = self.lock();
        if state.retired {
            return Ok(T::default());
        }
        let input = CleaningInput {
            all_in_sync: self.is_isr_full() && time.is_certain(),
            now,
            high_watermark: state.high_watermark(),
            checkpointed: checkpointed.min(self.cleanable_end(&state)).min(state.held_end()),
            key_bytes_max: 0,
        };
        Ok(inspect(&state.log, input))
    }

    fn is_isr_full(&self) -> bool {
        let image = self.shared.image.load();
        let registration = image.partition(self.id);
        registration.is_some_and(|partition| partition.replicas.iter().all(|id| partition.isr.contains(id)))
    }

    /// Whether the topic still has the rules with which the compaction pass was planned.
    pub(crate) fn has_rules_of(&self, cleaning: &Cleaning) -> bool {
        self.settings.load().log.compaction.as_ref() == cleaning.rules()
    }

    /// Sets the log's removal horizon durably. The caller holds the writer lock.
    pub(super) fn store_removal_horizon(&self, state: &mut StateGuard<'_>, horizon: Offset) -> Result<(), LogError> {
        let stored = state.log_writer().set_removal_horizon(horizon);
        stored.inspect_err(|error| self.report_fault(error))
    }

    /// Replaces a group of segments with their compacted version. Returns false if the log was changed meanwhile, or if
    /// a replica may still need a tombstone or marker of the old segments.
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
        // A replica may have left the ISR, or been added to the partition, since the pass was planned.
        let is_awaited = group.removal_horizon() > Offset::ZERO && !self.is_isr_full();
        let is_awaited = is_awaited && !bugs::is_planted(bugs::Bug::OldLogMissesTombstones);
        if is_awaited {
            return Ok(false);
        }
        let horizon = state.log.removal_horizon().max(group.removal_horizon());
        self.store_removal_horizon(&mut state, horizon)?;
        if state.retired {
            return Ok(false);
        }
        let (installed, deletion) = state
            .log_writer()
            .install_cleaned(group)
            .inspect_err(|error| self.report_fault(error))?;
        self.shared.delete_later(deletion);
        Ok(installed)
    }

    /// Marks the log as compacted below `end`, after a compaction pass has finished.
    ///
    /// # Errors
    /// A disk error.
    pub(crate) fn on_cleaned(&self, cleaning: &Cleaning, end: Offset) -> Result<(), LogError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        if state.retired {
            return Ok(());
        }
        state.log.require_horizon_file();
        let horizon = state.log.removal_horizon();
        self.store_removal_horizon(&mut state, horizon)?;
        if state.retired {
            return Ok(());
        }
        let stored = state.log_writer().store_tombstone_expiry(cleaning);
        stored.inspect_err(|error| self.report_fault(error))?;
        state.log.on_cleaned(cleaning, end);
        Ok(())
    }

    /// Whether the compaction pass is still valid: the log wasn't truncated or replaced since the pass began.
    pub(crate) fn is_cleaned_by(&self, cleaning: &Cleaning) -> bool {
        let state = self.lock();
        !state.retired && state.log.is_cleaned_by(cleaning)
    }
}
