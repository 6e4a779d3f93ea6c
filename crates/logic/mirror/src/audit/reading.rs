//! Reads both logs for an audit. The source may compact meanwhile, so the order matters.
//!
//! 1. Note the source's tombstones and markers above the log end. One that is missing now has no earlier records there.
//! 2. Compare the log with the source's, and collect the values that the source has removed.
//! 3. Read on in the source until each of them has a successor.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use records::Batch;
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
    /// The audit has succeeded.
    Proven(Proof),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Step 1, up to the source's first high watermark.
    Note(Option<Offset>),
    Compare,
    ReadOn,
}

/// A producer's first batch above the log end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Sequel {
    Abort,
    /// Kafka's cleaner has removed the marker's record.
    EmptyMarker,
    Other,
}

/// An audit of one partition.
#[derive(Debug)]
pub struct Audit {
    log: LocalLog,
    source_epoch: LeaderEpoch,
    source: SourceOffsets,
    stage: Stage,
    proof: Proof,
    /// The open transactions of which the source has shown no batch below the log end.
    vanished: BTreeMap<ProducerId, OpenTransaction>,
    sequels: BTreeMap<ProducerId, (Offset, Sequel)>,
    /// The first offsets above the log end that belong to no batch.
    free: Vec<Offset>,
    ends_in_gap: bool,
    /// After step 1, every second fetch extends the proof, until it meets a gap. Otherwise compaction could outrun every
    /// long audit. This says whether the next fetch does.
    extends: Option<bool>,
    orphans: Orphans,
    own: VecDeque<Batch>,
    own_at: Offset,
    twins: VecDeque<Batch>,
    source_at: Offset,
}

impl Audit {
    /// Begins an audit, whose first step is [`AuditStep::Source`] at the log end.
    #[must_use]
    pub fn new(log: LocalLog, open: &[OpenTransaction], source_epoch: LeaderEpoch, bare_end: Option<BareEnd>) -> Self {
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
            vanished: open.iter().map(|open| (open.producer_id, *open)).collect(),
            sequels: BTreeMap::new(),
            free: Vec::new(),
            ends_in_gap: false,
            extends: Some(false),
            orphans: Orphans::first_pass(KEYS_MAX),
            own: VecDeque::new(),
            own_at: log.start,
            twins: VecDeque::new(),
            source_at: log.start,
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
                self.note_free(source.end.plus(-1));
                (self.proof.end, self.ends_in_gap) = (source.end, true);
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

    fn advance(&mut self) -> Result<AuditStep, Problem> {
        if matches!(self.stage, Stage::Note(_)) {
            return Ok(AuditStep::Source(self.proof.end));
        }
        loop {
            if self.stage == Stage::Compare {
                if let Some(step) = self.compare()? {
                    return Ok(step);
                }
                self.abort_vanished()?;
                self.stage = Stage::ReadOn;
            }
            for batch in self
                .twins
                .drain(..)
                .filter(|batch| batch.header.base_offset >= self.log.end)
            {
                self.orphans.note(&batch, Some(&batch))?;
            }
            let from = self.source_at.max(self.log.end);
            if !self.orphans.is_empty() && from < self.source.end {
                return Ok(self.fetch(from));
            }
            if let Some(offset) = self.orphans.first(self.source.start) {
                return Err(Problem::MissedTombstone(offset));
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
        self.note_free(header.base_offset);
        let is_sequel =
            self.vanished.contains_key(&header.producer_id) && !self.sequels.contains_key(&header.producer_id);
        if is_sequel {
            let sequel = match batch.end_transaction_marker()? {
                Some(marker) if !marker.committed => Sequel::Abort,
                None if header.is_control() => Sequel::EmptyMarker,
                Some(_) | None => Sequel::Other,
            };
            self.sequels.insert(header.producer_id, (header.base_offset, sequel));
        }
        if is_sequel || header.is_control() || batch.records()?.flatten().any(|record| record.value.is_none()) {
            self.proof.needed.push((header.base_offset, header.record_count));
        }
        self.proof.end = header.next_offset();
        Ok(())
    }

    fn note_free(&mut self, below: Offset) {
        let wanted = self.vanished.len().saturating_sub(self.free.len());
        self.free.extend((self.proof.end.0..below.0).take(wanted).map(Offset));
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
                let open = self.vanished.get(&header.producer_id);
                if twin.is_some() && open.is_some_and(|open| open.first_offset < header.next_offset()) {
                    self.vanished.remove(&header.producer_id);
                }
                self.orphans.note(batch, twin)?;
            }
            self.own.pop_front();
        }
        self.own_at = self.own_at.max(self.source.start);
        Ok((self.own_at < self.log.end).then_some(AuditStep::Own(self.own_at)))
    }

    /// A vanished transaction may have lost its marker, and its producer's next commit would then cover it. It was aborted,
    /// or all its records were replaced. Either way the source shows none of them, so an abort here gives the same records.
    fn abort_vanished(&mut self) -> Result<(), Problem> {
        let last = (
            self.proof.end,
            if self.ends_in_gap {
                Sequel::EmptyMarker
            } else {
                Sequel::Other
            },
        );
        let vanished = std::mem::take(&mut self.vanished).into_values();
        let mut vanished: Vec<_> = vanished
            .map(|open| (self.sequels.get(&open.producer_id).copied().unwrap_or(last), open))
            .collect();
        vanished.sort_by_key(|((offset, _), _)| *offset);
        for ((limit, sequel), open) in vanished {
            let has_gap = self.free.first().is_some_and(|free| *free < limit);
            if sequel == Sequel::EmptyMarker || (sequel == Sequel::Other && has_gap) {
                let free = self.free.get(self.proof.aborts.len()).filter(|free| **free < limit);
                let offset = *free.ok_or(Problem::MissedMarker(open.first_offset))?;
                self.proof.aborts.push((offset, open));
            }
        }
        for (_, open) in &self.proof.aborts {
            self.orphans.end_transaction(open.producer_id, false);
        }
        Ok(())
    }
}
