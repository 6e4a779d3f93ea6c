//! Reads both logs for an audit. The source may compact meanwhile, so the order matters.
//!
//! 1. Note the source's tombstones and markers above the log end. One that is missing now has no earlier records there.
//! 2. Compare the log with the source's, and collect the values that the source has removed.
//! 3. Read on in the source until each of them has a successor. `klamm erase` leaves none, but removes no tombstone either.
//!
//! A transaction is *unsure* if it is open here, and its marker may have been in a gap. The producer's next marker would
//! then give it another transaction's outcome. The source still has the marker if it has one of the transaction's batches,
//! or if its removal horizon says so. Otherwise nothing tells a commit from an abort, and the partition fails.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use records::{Batch, Decoders};
use types::{ErrorCode, LeaderEpoch, Offset, ProducerId};

use super::orphans::Orphans;
use super::{BareEnd, OpenTransaction, Proof};
use crate::accept::{checked_batches, follows_gap};
use crate::{LocalLog, Problem, SourceOffsets};

/// The orphans of one pass. Each takes about 40 bytes.
const KEYS_MAX: usize = if cfg!(test) { 4 } else { 500_000 };
/// A proof ends after about this many needed batches. Each takes 16 bytes.
const NEEDED_MAX: usize = 250_000;

/// What the shell does next for an audit.
#[derive(Debug)]
pub enum AuditStep {
    /// Fetch from this offset, and call [`Audit::on_source`].
    Source(Offset),
    /// Read this cluster's log from this offset, and call [`Audit::on_own`].
    Own(Offset),
    /// Ask for the source's removal horizon, and call [`Audit::on_horizon`].
    Horizon,
    /// The audit has succeeded.
    Proven(Proof),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Step 1, up to the source's first high watermark.
    Note(Option<Offset>),
    Compare,
    ReadOn,
    /// The value at this offset has no successor. It was erased there, unless the source has removed a tombstone.
    Excuse(Offset),
}

/// An audit of one partition.
#[derive(Debug)]
pub struct Audit {
    log: LocalLog,
    source_epoch: LeaderEpoch,
    source: SourceOffsets,
    stage: Stage,
    proof: Proof,
    /// The first offset of each open transaction whose marker the source may have removed, as far as it is read.
    unsure: BTreeMap<ProducerId, Offset>,
    /// The producers of open transactions that have shown no batch above the log end yet.
    silent: BTreeSet<ProducerId>,
    /// Whether step 1 has passed an offset that belongs to no batch.
    has_gap: bool,
    /// After step 1, every second fetch extends the proof, until it meets a gap. Otherwise compaction could outrun every
    /// long audit. This says whether the next fetch does.
    extends: Option<bool>,
    orphans: Orphans,
    own: VecDeque<Batch>,
    own_at: Offset,
    twins: VecDeque<Batch>,
    source_at: Offset,
    decoders: Decoders,
}

impl Audit {
    /// Begins an audit, whose first step is [`AuditStep::Source`] at the log end.
    #[must_use]
    pub fn new(
        log: LocalLog,
        open: &[OpenTransaction],
        source_epoch: LeaderEpoch,
        bare_end: Option<BareEnd>,
        decoders: Decoders,
    ) -> Self {
        Self {
            log,
            source_epoch,
            source: SourceOffsets {
                start: log.start,
                end: log.end,
            },
            stage: Stage::Note(None),
            proof: Proof {
                source_epoch: Some(source_epoch),
                end: log.end,
                bare_end,
                ..Proof::default()
            },
            unsure: open.iter().map(|open| (open.producer_id, open.first_offset)).collect(),
            silent: open.iter().map(|open| open.producer_id).collect(),
            has_gap: false,
            extends: Some(false),
            orphans: Orphans::first_pass(KEYS_MAX),
            own: VecDeque::new(),
            own_at: log.start,
            twins: VecDeque::new(),
            source_at: log.start,
            decoders,
        }
    }

    /// Handles the source's batches from the offset `from` on. No bytes mean that it has none.
    ///
    /// # Errors
    /// Why the log can't take the gap.
    pub fn on_source(&mut self, from: Offset, source: SourceOffsets, records: &Bytes) -> Result<AuditStep, Problem> {
        let batches = checked_batches(records, from, source.end, self.source_epoch)?;
        // Retention has moved during the fetch, or a new leader doesn't know its high watermark yet.
        if source.start > from || source.end < self.log.end {
            return Err(Problem::Refused(ErrorCode::OffsetNotAvailable));
        }
        if batches.is_empty() && !records.is_empty() && from < source.end {
            return Err(Problem::Invalid(format!("it has no whole batch for offset {from}")));
        }
        self.source = SourceOffsets {
            start: source.start.max(self.log.start),
            ..source
        };
        if let Stage::Note(limit) = self.stage {
            if batches.is_empty() && from < source.end {
                (self.proof.end, self.has_gap) = (source.end, true);
            }
            batches.iter().try_for_each(|batch| self.note(batch))?;
            let limit = limit.unwrap_or(source.end).min(source.end);
            let goes_on = self.proof.end < limit && self.proof.needed.len() < NEEDED_MAX;
            self.stage = if goes_on {
                Stage::Note(Some(limit))
            } else {
                Stage::Compare
            };
        } else if self.extends == Some(true) {
            self.extends = Some(false);
            for batch in &batches {
                if follows_gap(self.proof.end, &batch.header) || self.proof.needed.len() >= NEEDED_MAX {
                    self.extends = None;
                    break;
                }
                self.note(batch)?;
            }
        } else {
            self.source_at = batches.last().map_or(source.end, |last| last.header.next_offset());
            (self.twins, self.extends) = (batches.into(), self.extends.map(|_| true));
        }
        self.advance()
    }

    /// Handles the next batches of this cluster's log.
    ///
    /// # Errors
    /// Why the log can't take the gap.
    pub fn on_own(&mut self, records: &Bytes) -> Result<AuditStep, Problem> {
        let batches = checked_batches(records, self.own_at, self.log.end, LeaderEpoch(i32::MAX)).unwrap_or_default();
        let unreadable = || Problem::Local(format!("its offset {} can't be read", self.own_at));
        self.own_at = batches.last().ok_or_else(unreadable)?.header.next_offset();
        self.own = batches.into();
        self.advance()
    }

    /// Handles the source's removal horizon, from which on it has all markers. `None` if the source doesn't tell it.
    ///
    /// # Errors
    /// Why the log can't take the gap.
    pub fn on_horizon(&mut self, horizon: Option<Offset>) -> Result<AuditStep, Problem> {
        let may_lack = horizon.is_none_or(|horizon| horizon > self.log.end);
        match self.stage {
            Stage::Excuse(offset) if may_lack => return Err(Problem::MissedTombstone(offset)),
            Stage::Excuse(_) => return Ok(AuditStep::Proven(std::mem::take(&mut self.proof))),
            Stage::Note(_) | Stage::Compare | Stage::ReadOn => {}
        }
        let first = std::mem::take(&mut self.unsure).into_values().min();
        match first.filter(|_| may_lack) {
            Some(first) => Err(Problem::MissedMarker(first)),
            None => self.advance(),
        }
    }

    fn advance(&mut self) -> Result<AuditStep, Problem> {
        if matches!(self.stage, Stage::Note(_)) {
            return Ok(AuditStep::Source(self.proof.end));
        }
        loop {
            if self.stage == Stage::Compare {
                if let Some(step) = self.compare()? {
                    return Ok(step);
                }
                if self.has_gap && !self.unsure.is_empty() {
                    return Ok(AuditStep::Horizon);
                }
                self.stage = Stage::ReadOn;
            }
            for batch in self
                .twins
                .drain(..)
                .filter(|batch| batch.header.base_offset >= self.log.end)
            {
                self.orphans.note(&batch, Some(&batch), &self.decoders)?;
            }
            let from = self.source_at.max(self.log.end);
            if !self.orphans.is_empty() && from < self.source.end {
                return Ok(self.fetch(from));
            }
            if let Some(offset) = self.orphans.first(self.source.start) {
                self.stage = Stage::Excuse(offset);
                return Ok(AuditStep::Horizon);
            }
            let Some(pass) = self.orphans.next_pass() else {
                return Ok(AuditStep::Proven(std::mem::take(&mut self.proof)));
            };
            (self.orphans, self.stage) = (pass, Stage::Compare);
            (self.own_at, self.source_at) = (self.source.start, self.source.start);
        }
    }

    fn fetch(&self, from: Offset) -> AuditStep {
        AuditStep::Source(if self.extends == Some(true) {
            self.proof.end
        } else {
            from
        })
    }

    /// Adds the source's next batch to the proof.
    fn note(&mut self, batch: &Batch) -> Result<(), Problem> {
        let header = &batch.header;
        self.has_gap |= self.proof.end < header.base_offset;
        let is_sequel = self.silent.remove(&header.producer_id);
        if let Some(&first) = self.unsure.get(&header.producer_id).filter(|_| is_sequel) {
            // Kafka's cleaner can remove a marker's record, and keep its header.
            if header.is_control() && header.record_count == 0 {
                return Err(Problem::MissedMarker(first));
            }
            if !self.has_gap {
                self.unsure.remove(&header.producer_id);
            }
        }
        let has_tombstone = || {
            let mut records = batch.stream(&self.decoders);
            let tombstone = records.find(|record| !record.as_ref().is_ok_and(|record| record.value.is_some()));
            tombstone.transpose().map(|tombstone| tombstone.is_some())
        };
        if is_sequel || header.is_control() || has_tombstone()? {
            self.proof.needed.push((header.base_offset, header.record_count));
        }
        self.proof.end = header.next_offset();
        Ok(())
    }

    /// Step 2, as far as both logs are read.
    fn compare(&mut self) -> Result<Option<AuditStep>, Problem> {
        while let Some(batch) = self.own.front() {
            let header = batch.header;
            let from = header.base_offset.max(self.source.start);
            if from < header.next_offset() {
                if self.source_at <= from {
                    return Ok(Some(self.fetch(from)));
                }
                while self
                    .twins
                    .front()
                    .is_some_and(|twin| twin.header.base_offset < header.base_offset)
                {
                    self.twins.pop_front();
                }
                let twin = self
                    .twins
                    .front()
                    .filter(|twin| twin.header.base_offset == header.base_offset);
                let first = self.unsure.get(&header.producer_id);
                if twin.is_some() && first.is_some_and(|first| *first < header.next_offset()) {
                    self.unsure.remove(&header.producer_id);
                }
                self.orphans.note(batch, twin, &self.decoders)?;
            }
            self.own.pop_front();
        }
        self.own_at = self.own_at.max(self.source.start);
        Ok((self.own_at < self.log.end).then_some(AuditStep::Own(self.own_at)))
    }
}
