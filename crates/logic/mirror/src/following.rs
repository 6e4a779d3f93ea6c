//! How one partition follows its source, in one leader epoch of this cluster.
//!
//! ```text
//!   Compare ── the last batch is the source's ──> Follow
//!      ^   └───── it is compacted there ────────> Confirm ── its epoch reaches the log end ──> Follow
//!      │          out of range, from all ───────> Locate ── the source starts above the log end ──> Skip ──> Restart
//!      └── a problem with the source, or another leader there
//! ```
//!
//! MIR-9: until the stop, only the source's log start, compaction and `--truncate` remove records. Any other difference
//! makes the partition FAILED. A log start counts only if Fetch and ListOffsets both report it.

use std::ops::Range;

use bytes::Bytes;
use records::{Batch, BatchHeader};
use types::{ErrorCode, FetchPosition, LeaderEpoch, Offset, TimestampMs};

use crate::accept::{Gaps, checked_batches, end_at_marker, is_same_batch, misplaced};
use crate::lag::Lag;
use crate::{BareEnd, Problem, Proof, SourceOffsets};

/// The pause after a problem that passes by itself.
const RETRY_MS: i64 = 50;
/// The pause while this cluster takes no records. Each attempt fetches them again.
const LOCAL_RETRY_MS: i64 = 500;
/// The pause after a failure.
const FAILED_RETRY_MS: i64 = 2_000;
/// The least time between two look-ups of a log start that moves.
const LOOKUP_PAUSE_MS: i64 = 1_000;
/// An idle source answers at least this often. So a shorter silence isn't lag.
const SILENCE_MS: i64 = 1_000;
/// The high watermark of a source's new leader may stay below the log end for this long, without a difference.
const COMPARE_PATIENCE_MS: i64 = 60_000;
/// A response may have no room for a partition. After this time without its next batch, it is asked for alone.
const NO_BATCH_PATIENCE_MS: i64 = 2_000;
/// An audit that has found a difference is repeated after this multiple of its duration, because it reads both logs.
const AUDIT_PAUSE_FACTOR: i64 = 20;

/// The partition's log in this cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocalLog {
    /// Log start offset.
    pub start: Offset,
    /// Log end offset.
    pub end: Offset,
    /// The epoch of the last batch.
    pub last_epoch: Option<LeaderEpoch>,
}

/// Why a partition needs an audit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Doubt {
    /// The source's next batch follows a gap.
    Gap,
    /// The source gives no batch for this offset below its end.
    NoBatch(Offset),
}

/// What the shell does next for a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Nothing.
    Wait,
    /// Fetch, and call [`Following::on_answer`].
    Fetch(FetchPosition),
    /// List the earliest offset, and call [`Following::on_log_start`].
    FindLogStart,
}

/// One partition of the source's Fetch response.
#[derive(Debug, Clone)]
pub enum Answer {
    /// Batches, or none.
    Records(SourceOffsets, Bytes),
    /// The source doesn't have the position's epoch at its offset.
    Diverging,
    /// An error.
    Error(ErrorCode),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// Reads the last batch again. The time is that of the first answer that ended before it.
    Compare(Option<TimestampMs>),
    /// The source has a gap in place of the last batch, and then a later epoch. A fetch from the log end shows whether
    /// the removed records had the batch's epoch.
    Confirm,
    Follow,
    Locate,
    /// Fetches from the source's log start, which is at or above the log end.
    Skip(Offset),
    /// Waits until the shell has restarted the log at this offset.
    Restart(Offset),
}

/// The progress of one partition.
#[derive(Debug, Clone)]
pub struct Following {
    phase: Phase,
    problem: Option<Problem>,
    retry_at: TimestampMs,
    /// The log may have the only copy of some records. It isn't restarted until a comparison has succeeded.
    has_diverged: bool,
    source: Option<SourceOffsets>,
    listed_start: Offset,
    next_lookup: TimestampMs,
    lag: Lag,
    gaps: Gaps,
    since: TimestampMs,
    /// Whether the log has followed the source in this epoch.
    has_followed: bool,
    skipped: Option<Range<Offset>>,
    proof: Proof,
    /// The doubt, and from when on it counts.
    doubt: Option<(Doubt, TimestampMs)>,
}

impl LocalLog {
    pub(crate) fn is_empty(&self) -> bool {
        self.start >= self.end
    }
}

impl Following {
    /// Begins at `now`.
    #[must_use]
    pub fn new(now: TimestampMs) -> Self {
        Self {
            phase: Phase::Compare(None),
            problem: None,
            retry_at: now,
            has_diverged: false,
            source: None,
            listed_start: Offset::ZERO,
            next_lookup: now,
            lag: Lag::default(),
            gaps: Gaps::default(),
            since: now,
            has_followed: false,
            skipped: None,
            proof: Proof::default(),
            doubt: None,
        }
    }

    /// The next step, with a source's leader in `source_epoch`.
    pub fn next(&mut self, log: &LocalLog, source_epoch: LeaderEpoch, now: TimestampMs) -> Step {
        if let (Phase::Compare(Some(since)), true) = (self.phase, now >= self.retry_at)
            && now.since(since) > COMPARE_PATIENCE_MS
        {
            self.on_problem(Problem::Diverged, now);
        }
        let has_moved = self
            .source
            .is_some_and(|source| source.start > self.listed_start.max(log.start));
        match self.phase {
            _ if now < self.retry_at || matches!(self.doubt, Some((Doubt::Gap, _))) => Step::Wait,
            Phase::Locate => Step::FindLogStart,
            Phase::Follow if has_moved && now >= self.next_lookup => Step::FindLogStart,
            Phase::Compare(_) | Phase::Confirm | Phase::Follow | Phase::Skip(_) | Phase::Restart(_) => {
                self.position(log, source_epoch).map_or(Step::Wait, Step::Fetch)
            }
        }
    }

    fn position(&self, log: &LocalLog, source_epoch: LeaderEpoch) -> Option<FetchPosition> {
        let last_epoch = log.last_epoch.filter(|_| !log.is_empty());
        let (offset, last_epoch) = match self.phase {
            Phase::Compare(_) if !log.is_empty() => (log.end.plus(-1), last_epoch),
            Phase::Compare(_) | Phase::Confirm | Phase::Follow => (log.end, last_epoch),
            Phase::Skip(start) => (start, None),
            Phase::Locate | Phase::Restart(_) => return None,
        };
        Some(FetchPosition {
            offset,
            last_epoch,
            source_epoch,
        })
    }

    /// Handles the answer to a fetch from `asked`, and returns the batches to append. `own` is the log's batch at that
    /// offset, if the offset is below the log end.
    pub fn on_answer(
        &mut self,
        (log, own): (&LocalLog, Option<&BatchHeader>),
        (asked, answer): (FetchPosition, Answer),
        is_compacted: bool,
        now: TimestampMs,
    ) -> Vec<Batch> {
        if self.position(log, asked.source_epoch) != Some(asked) {
            return Vec::new();
        }
        let taken = match answer {
            Answer::Records(source, records) => self.take((log, own), asked, (source, &records), is_compacted, now),
            Answer::Diverging => Err(Problem::Diverged),
            Answer::Error(ErrorCode::OffsetOutOfRange) => {
                self.phase = Phase::Locate;
                Ok(Vec::new())
            }
            Answer::Error(code) => Err(Problem::Refused(code)),
        };
        taken.unwrap_or_else(|problem| {
            self.on_problem(problem, now);
            Vec::new()
        })
    }

    fn take(
        &mut self,
        (log, own): (&LocalLog, Option<&BatchHeader>),
        asked: FetchPosition,
        (source, records): (SourceOffsets, &Bytes),
        is_compacted: bool,
        now: TimestampMs,
    ) -> Result<Vec<Batch>, Problem> {
        if source.start.0 < 0 || source.start > source.end {
            return Err(Problem::Invalid(format!(
                "its log goes from {} to {}",
                source.start, source.end
            )));
        }
        let mut batches = checked_batches(records, asked.offset, source.end, asked.source_epoch)?;
        self.source = Some(source);
        let first = batches.first().map(|batch| batch.header);
        if self.proof.source_epoch != Some(asked.source_epoch) || self.proof.end < log.end {
            self.proof = Proof::default();
        }
        let is_absent = is_compacted && records.is_empty() && asked.offset < source.end && asked.offset <= log.end;
        let bare_end = self.note_absence(asked, is_absent.then_some(source.end), now);
        match self.phase {
            Phase::Compare(_) if !log.is_empty() && bare_end.is_some() && !self.has_diverged => {
                self.phase = Phase::Confirm;
                return Ok(batches);
            }
            Phase::Compare(since) if !log.is_empty() => {
                let Some(first) = first else {
                    self.phase = Phase::Compare((source.end < log.end).then(|| since.unwrap_or(now)));
                    return Ok(batches);
                };
                let own = own.ok_or_else(|| Problem::Local("its last batch can't be read".to_owned()))?;
                if is_same_batch(own, &first) {
                    batches.remove(0);
                } else if first.base_offset < log.end || !is_compacted || self.has_diverged {
                    return Err(Problem::Diverged);
                }
                if first.leader_epoch > own.leader_epoch {
                    self.phase = Phase::Confirm;
                    return Ok(Vec::new());
                }
            }
            // The source has other records at offsets that this empty log has deleted.
            Phase::Compare(_) if self.has_diverged && source.start < log.start => return Err(Problem::Diverged),
            Phase::Skip(start) if source.start < start => return Err(Problem::Refused(ErrorCode::OffsetOutOfRange)),
            // The response had no room for this partition.
            Phase::Skip(start) if first.is_none() && source.end > start => return Ok(batches),
            Phase::Skip(start) => {
                // A new copy begins at the source's start, and misses nothing.
                if start > log.end && (self.has_followed || log.end > Offset::ZERO) {
                    self.skipped = Some(log.end..start);
                }
                // The log start offset can lie inside a batch.
                let base = first.map_or(start, |first| first.base_offset.min(start));
                if base > log.end {
                    (self.phase, self.problem) = (Phase::Restart(base), None);
                    return Ok(Vec::new());
                }
            }
            Phase::Compare(_) | Phase::Confirm | Phase::Follow | Phase::Locate | Phase::Restart(_) => {}
        }
        batches.extend(bare_end.map(BareEnd::batch).transpose()?);
        match batches.first().map(|first| &first.header) {
            Some(first) if first.base_offset < log.end => return Err(Problem::Diverged),
            Some(first) if Some(first.leader_epoch) < log.last_epoch => return Err(misplaced(first)),
            Some(_) | None => {}
        }
        self.gaps.hold_back(log.end, &mut batches, is_compacted);
        let has_batches = !batches.is_empty();
        let mut batches = self.proof.admit(log, batches)?;
        if is_compacted {
            end_at_marker(&mut batches, source.end);
        }
        (self.phase, self.has_diverged, self.has_followed) = (Phase::Follow, false, true);
        // An answer without the next batch doesn't show that the batch is right now.
        if !batches.is_empty() || source.end <= log.end || !self.problem.as_ref().is_some_and(Problem::is_failure) {
            self.problem = None;
        }
        if has_batches && batches.is_empty() {
            self.doubt = Some((Doubt::Gap, now));
            self.problem.get_or_insert(Problem::Auditing);
        }
        Ok(batches)
    }

    /// Notes whether an answer lacks a batch that the source's end promises. Returns the proof that there is none.
    fn note_absence(
        &mut self,
        asked: FetchPosition,
        promised_end: Option<Offset>,
        now: TimestampMs,
    ) -> Option<BareEnd> {
        let bare = self
            .proof
            .bare_end
            .filter(|bare| bare.from <= asked.offset && Some(bare.end) == promised_end);
        let doubt = Doubt::NoBatch(asked.offset);
        if promised_end.is_none() || bare.is_some() {
            self.doubt = None;
        } else if self.doubt.is_none_or(|(known, _)| known != doubt) {
            self.doubt = Some((doubt, now.plus_ms(NO_BATCH_PATIENCE_MS)));
        }
        bare
    }

    /// Why the shell must run an audit now, and call [`Self::on_audit`].
    #[must_use]
    pub fn doubt(&self, now: TimestampMs) -> Option<Doubt> {
        self.doubt.and_then(|(doubt, due)| (now >= due).then_some(doubt))
    }

    /// Handles the end of an audit. It has no proof if the source has the missing batch after all.
    pub fn on_audit(&mut self, outcome: Result<Option<Proof>, Problem>, during: &Range<TimestampMs>) {
        let now = during.end;
        self.doubt = None;
        match outcome {
            Ok(None) => {}
            Ok(Some(proof)) => {
                if proof.bare_end.is_some() {
                    // A session repeats an answer without records only for a partition that has left it.
                    self.retry_at = now.plus_ms(LOCAL_RETRY_MS);
                }
                self.proof = proof;
            }
            Err(problem) => {
                let is_final = matches!(problem, Problem::MissedTombstone(_) | Problem::MissedMarker(_));
                self.on_problem(problem, now);
                if is_final {
                    self.retry_at = self.retry_at.plus_ms(now.since(during.start) * AUDIT_PAUSE_FACTOR);
                }
            }
        }
    }

    /// Handles the source's earliest offset.
    pub fn on_log_start(&mut self, log: &LocalLog, start: Offset, now: TimestampMs) {
        (self.listed_start, self.next_lookup) = (start, now.plus_ms(LOOKUP_PAUSE_MS));
        if self.phase != Phase::Locate {
            return;
        }
        if start < log.end || (self.has_diverged && !log.is_empty()) {
            self.on_problem(Problem::Diverged, now);
        } else {
            self.phase = Phase::Skip(start);
        }
    }

    /// Notes that the source has answered a request of the time `asked_at`, which covered this partition.
    pub fn on_heard(&mut self, log_end: Offset, asked_at: TimestampMs) {
        if let (true, Some(source)) = (self.is_following(), self.source) {
            self.lag.note(log_end, source.end, asked_at);
        }
    }

    /// Tries again after a pause.
    pub fn on_problem(&mut self, problem: Problem, now: TimestampMs) {
        let pause_ms = if matches!(problem, Problem::Local(_)) {
            // The log start still follows, because nothing else frees a full disk.
            LOCAL_RETRY_MS
        } else {
            self.compare_again();
            if problem.is_failure() {
                FAILED_RETRY_MS
            } else {
                RETRY_MS
            }
        };
        self.has_diverged |= problem == Problem::Diverged;
        self.retry_at = now.plus_ms(pause_ms);
        // An outage doesn't end a failure.
        if problem.is_failure() || !self.problem.as_ref().is_some_and(Problem::is_failure) {
            self.problem = Some(problem);
        }
    }

    /// Starts over, because the source has another leader.
    pub fn compare_again(&mut self) {
        (self.phase, self.doubt) = (Phase::Compare(None), None);
    }

    /// Whether the end of the log is the source's, and the source answers.
    #[must_use]
    pub fn is_following(&self) -> bool {
        self.phase == Phase::Follow && self.problem.is_none()
    }

    /// Whether the log may have the only copy of some records. The next leader must be told, with [`Problem::Diverged`].
    #[must_use]
    pub fn has_diverged(&self) -> bool {
        self.has_diverged
    }

    /// Why the partition doesn't follow.
    #[must_use]
    pub fn problem(&self) -> Option<&Problem> {
        self.problem.as_ref()
    }

    /// The source's offsets, when it last answered.
    #[must_use]
    pub fn source(&self) -> Option<SourceOffsets> {
        self.source
    }

    /// The offset below which the source has deleted its records.
    #[must_use]
    pub fn deleted_below(&self) -> Option<Offset> {
        let source = self.source.filter(|_| self.phase == Phase::Follow)?;
        Some(source.start.min(self.listed_start))
    }

    /// The last offsets that the source has deleted before they were copied.
    #[must_use]
    pub fn skipped(&self) -> Option<Range<Offset>> {
        self.skipped.clone()
    }

    /// The offset at which the log must start anew, because the source has deleted all up to it.
    #[must_use]
    pub fn restart(&self) -> Option<Offset> {
        match self.phase {
            Phase::Restart(offset) => Some(offset),
            Phase::Compare(_) | Phase::Confirm | Phase::Follow | Phase::Locate | Phase::Skip(_) => None,
        }
    }

    /// A new leader doesn't know when the log was last complete. It counts from the `newest` record, or from the mirror's `start`.
    pub fn inherit_lag(&mut self, start: TimestampMs, newest: Option<TimestampMs>) {
        let plausible = newest.filter(|newest| (start..=self.since).contains(newest));
        self.since = self.since.min(plausible.unwrap_or(start));
    }

    /// The time since the log last had all that the source had.
    #[must_use]
    pub fn lag_ms(&self, log_end: Offset, now: TimestampMs) -> i64 {
        let lag_ms = now.since(self.lag.caught_up_at.unwrap_or(self.since));
        let is_complete = self.is_following() && self.source.is_some_and(|source| source.end <= log_end);
        if is_complete && lag_ms < SILENCE_MS { 0 } else { lag_ms }
    }
}

#[cfg(test)]
#[path = "following_tests.rs"]
mod tests;
