//! Retention of a tiered partition. Each replica applies `local.retention.*` (TIER-1). Only the leader applies
//! `retention.*` (TIER-3). All functions block on the disk.

use std::ops::Range;

use metadata::proto::{RetainedOffsets, TierMark};
use storage::{LogError, Retention};
use tier::proto::Manifest;
use tier::replica::{drop_limit, droppable_end};
use tier::restore::uploaded_before;
use types::Offset;

use super::partition::{Partition, State};

impl Partition {
    /// The local records that this replica should drop, because they are tiered, and expired or damaged. As in Kafka, an
    /// expired active segment is rolled, so that it can be uploaded.
    ///
    /// # Errors
    /// A disk error.
    pub fn droppable(&self) -> Result<Option<Range<Offset>>, LogError> {
        let settings = self.settings().tier;
        let expired = self.expired_end(Retention {
            ms: settings.local_retention_ms.filter(|_| settings.enabled),
            // The bucket keeps what is dropped here.
            grace_ms: None,
            bytes: settings.local_retention_bytes.filter(|_| settings.enabled),
        })?;
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        let local = state.local_offsets();
        let has_open_records = state
            .log
            .segments()
            .next_back()
            .is_some_and(|active| active.size_bytes > 0);
        if !state.retired && state.tiers_uploads() && has_open_records && expired == local.end {
            let rolled = state.log_writer().roll(self.shared.clock.now());
            rolled.inspect_err(|error| self.report_fault(error))?;
        }
        let Some(mark) = state.remote() else { return Ok(None) };
        let damaged = state
            .log
            .damage()
            .filter_map(|damage| state.segment_ends().find(|end| *end > damage.segment));
        let unwanted = damaged
            .filter(|end| end.0 <= mark.tiered_end)
            .fold(expired, Offset::max);
        let end = droppable_end(mark, unwanted.min(state.drop_limit(mark)), state.segment_ends());
        Ok(end.filter(|end| *end > local.start).map(|end| local.start..end))
    }

    /// Drops the local segments below `end`. The caller has found their records in the bucket.
    ///
    /// # Errors
    /// A disk error.
    pub fn drop_local(&self, end: Offset) -> Result<(), LogError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        let mark = state.remote().filter(|_| !state.retired);
        let end = mark.and_then(|mark| droppable_end(mark, end.min(state.drop_limit(mark)), state.segment_ends()));
        if let Some(end) = end {
            let retired = state.log_writer().advance_log_start(end, self.shared.clock.now());
            self.shared
                .delete_later(retired.inspect_err(|error| self.report_fault(error))?.deletion);
            self.checkpoint_log_start(&state);
        }
        Ok(())
    }

    /// The log start offset that retention, a mirror or an unfinished DeleteRecords asks for. `manifest` has the tiered
    /// pieces.
    ///
    /// # Errors
    /// A disk error.
    pub fn retained_start(&self, manifest: &Manifest) -> Result<Offset, LogError> {
        let limits = self.settings().log.retention();
        let local = self.expired_end(limits)?;
        let state = self.lock();
        let wanted = state
            .tier
            .wanted_start
            .filter(|(epoch, _)| *epoch == state.role.leader_epoch());
        let retained = match state.remote() {
            // MIR-9
            _ if state.is_mirrored() => Offset::ZERO,
            Some(mark) => {
                // A segment across the tiered end isn't counted, because an estimate could be too high.
                let mut bases = state.log.segments().map(|segment| segment.base_offset);
                let above = bases
                    .find(|base| base.0 >= mark.tiered_end)
                    .map_or(0, |base| state.log.bytes_from(base));
                let bytes_max = limits.bytes.map(|limit| limit.saturating_sub(above));
                let now = self.shared.clock.time().agreed;
                let uploaded_before = uploaded_before(&self.shared.image.load(), limits.written_before(now));
                manifest.retained_start(mark, limits.cutoff(now), uploaded_before, bytes_max)
            }
            None => local,
        };
        Ok(wanted
            .map_or(retained, |(_, wanted)| wanted.max(retained))
            .min(state.high_watermark()))
    }

    /// What retention with these limits would leave now. `None` if that depends on the bucket's manifest, or after a
    /// disk error.
    pub fn retained_with(&self, limits: Retention) -> Option<RetainedOffsets> {
        let expired = self.expired_end(limits).ok()?;
        let state = self.lock();
        let start = state.log_start();
        state.remote().is_none().then(|| RetainedOffsets {
            partition: self.id.partition.0,
            start_offset: start.0,
            end_offset: state.high_watermark().0,
            // MIR-9
            retained_from: if state.is_mirrored() { start.0 } else { expired.0 },
        })
    }

    /// The offset after the local segments that exceed `limits`.
    pub(super) fn expired_end(&self, limits: Retention) -> Result<Offset, LogError> {
        let now = self.shared.clock.time().agreed;
        let ages = self.lock().log.ages_for(limits, now);
        if let Some(ages) = ages {
            ages.run().inspect_err(|error| self.report_fault(error))?;
        }
        let state = self.lock();
        Ok(state.log.expired_end(limits, now, state.retention_limit()))
    }
}

impl State {
    /// The offset below which retention may delete. It spares open transactions, which would otherwise commit with records
    /// missing. A hanging one must not keep a disk full.
    pub(super) fn retention_limit(&self) -> Offset {
        if self.health.is_full() {
            self.high_watermark()
        } else {
            self.log.last_stable_offset(self.high_watermark())
        }
    }

    fn drop_limit(&self, mark: &TierMark) -> Offset {
        let epoch = self.log.epoch_at(Offset(mark.tiered_end - 1));
        let limit = drop_limit(mark, epoch, self.high_watermark());
        // A full disk comes before a complete point.
        if self.health.is_full() {
            limit
        } else {
            limit.min(self.held_end())
        }
    }
}
