//! The state of one partition in a scan, and the size of its next Fetch.
//!
//! Fetch reads only forward. To read backward, a lane asks for a window of offsets before its position, with as many
//! bytes as the last window suggests. A response that doesn't reach the position is dropped, and the window is halved.
//! A window of one offset always succeeds.
//!
//! ```text
//! log start                from         position                 end
//!     | . . . unfetched . . . |== window ==|-- fetched --|-- scanned --|
//! ```

use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;

use records::{BatchError, Tail, batches};

use super::chunk::{Chunk, Fetched, Scanned};
use crate::messages::row::Row;

/// The guess for the size of a record, until a response shows it.
const RECORD_BYTES_GUESS: f64 = 512.0;
/// A Fetch asks for this much more than the window is expected to have.
const MARGIN: f64 = 1.25;
/// The range of the room for a batch that crosses the window's edge. A larger batch arrives when its partition is the
/// first of a request.
const SLACK_BYTES: Range<usize> = 16 << 10..8 << 20;
/// After each success, the window grows by this factor.
const GROWTH: i64 = 4;
/// The number of failures in a row after which a partition is given up.
const FAILURES_MAX: u8 = 5;

/// The order in which a partition is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    /// Oldest first.
    Forward,
    /// Newest first.
    Backward,
}

impl Direction {
    /// The end of the range at which reading starts.
    pub(super) fn near(self, range: &Range<i64>) -> i64 {
        if self == Self::Forward { range.start } else { range.end }
    }

    /// The end of the range at which reading stops.
    pub(super) fn far(self, range: &Range<i64>) -> i64 {
        if self == Self::Forward { range.end } else { range.start }
    }

    /// What is left of the range at `position`.
    pub(super) fn rest(self, range: &Range<i64>, position: i64) -> Range<i64> {
        let position = position.min(range.end).max(range.start);
        match self {
            Self::Forward => position..range.end,
            Self::Backward => range.start..position,
        }
    }
}

/// One partition of a Fetch request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Ask {
    pub(super) partition: i32,
    pub(super) from: i64,
    pub(super) max_bytes: usize,
    /// Whether `from` is below the last stable offset, so that `read_committed` can read it.
    pub(super) is_stable: bool,
    /// The offsets that the lane lacked when it asked.
    pub(super) unfetched: Range<i64>,
}

/// Why a leader hasn't answered for a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Miss {
    /// A retry with new metadata may help.
    Passing(String),
    /// A retry would take too long.
    Lasting(String),
    /// Retention has deleted the offset. The log now starts here.
    StartsAt(i64),
    /// There was no memory for a response of this size.
    Crowded(usize),
}

impl fmt::Display for Miss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Passing(reason) | Self::Lasting(reason) => f.write_str(reason),
            Self::Crowded(_) => f.write_str("the console lacks memory for the response"),
            Self::StartsAt(_) => f.write_str("the log no longer has this offset"),
        }
    }
}

/// One partition of a scan.
#[derive(Debug)]
pub(crate) struct Lane {
    pub(super) partition: i32,
    /// The offsets of the whole list, on all its pages.
    pub(super) whole: Range<i64>,
    pub(super) unscanned: Range<i64>,
    /// The matches that wait for their turn in the merge.
    pub(super) rows: VecDeque<Row>,
    /// The matches that were counted instead of listed.
    pub(super) counted: u64,
    /// See [`Scanned::frontier`].
    pub(super) frontier: Option<i64>,
    /// Why the partition was given up.
    pub(super) trouble: Option<String>,
    /// The number of offsets that the next Fetch is meant to cover.
    pub(super) window: i64,
    unfetched: Range<i64>,
    last_stable_offset: i64,
    bytes_per_offset: f64,
    slack_bytes: usize,
    failures: u8,
}

impl Lane {
    /// A lane that has all of `offsets` to read.
    pub(crate) fn new(partition: i32, offsets: Range<i64>, last_stable_offset: i64) -> Self {
        let whole = offsets.start..offsets.end.max(offsets.start);
        Self {
            partition,
            unscanned: whole.clone(),
            unfetched: whole.clone(),
            whole,
            rows: VecDeque::new(),
            counted: 0,
            frontier: None,
            trouble: None,
            window: 1,
            last_stable_offset,
            bytes_per_offset: RECORD_BYTES_GUESS,
            slack_bytes: SLACK_BYTES.start,
            failures: 0,
        }
    }

    /// Continues at `position`.
    pub(super) fn seek(&mut self, direction: Direction, position: i64) {
        self.unscanned = direction.rest(&self.unscanned, position);
        self.unfetched = self.unscanned.clone();
    }

    /// Whether the lane may still yield rows beyond those that it has.
    pub(super) fn is_open(&self) -> bool {
        self.trouble.is_none() && !self.unscanned.is_empty()
    }

    /// The position before the first row that isn't listed yet (LISTING-2).
    pub(super) fn position(&self, direction: Direction) -> i64 {
        let waiting = self.rows.front().map(|row| row.offset..row.offset + 1);
        direction.near(waiting.as_ref().unwrap_or(&self.unscanned))
    }

    /// The next Fetch, of about `bytes_max` bytes at most.
    pub(super) fn ask(&self, direction: Direction, bytes_max: usize) -> Option<Ask> {
        let Range { start, end } = self.unfetched;
        if self.trouble.is_some() || start >= end {
            return None;
        }
        let fitting = (bytes_max as f64 / self.bytes_per_offset) as i64;
        let window = self.window.min(fitting).clamp(1, end - start);
        let from = match direction {
            Direction::Forward => start,
            Direction::Backward if end > self.last_stable_offset => self.last_stable_offset.max(end - window),
            Direction::Backward => end - window,
        };
        let expected = (window as f64 * self.bytes_per_offset * MARGIN) as usize;
        Some(Ask {
            partition: self.partition,
            from,
            max_bytes: expected.saturating_add(self.slack_bytes),
            is_stable: from < self.last_stable_offset,
            unfetched: self.unfetched.clone(),
        })
    }

    /// Takes the answer to `ask`. Returns the batches to scan, if they adjoin the lane's position.
    pub(super) fn on_fetched(&mut self, direction: Direction, ask: &Ask, fetched: Fetched) -> Option<Chunk> {
        if ask.unfetched != self.unfetched {
            // The scan of the previous chunk was cut while this Fetch was on its way.
            return None;
        }
        let reach = match Reach::of(&fetched, ask) {
            Ok(Some(reach)) => reach,
            Ok(None) => {
                self.slack_bytes = (self.slack_bytes * 4).min(SLACK_BYTES.end);
                return None;
            }
            Err(reason) => {
                self.trouble = Some(reason);
                return None;
            }
        };
        self.failures = 0;
        self.slack_bytes = reach.largest_batch.clamp(SLACK_BYTES.start, SLACK_BYTES.end);
        self.bytes_per_offset = reach.bytes.max(1) as f64 / (reach.offsets.end - reach.offsets.start) as f64;
        let offsets = reach.offsets.start.max(self.unfetched.start)..reach.offsets.end.min(self.unfetched.end);
        if direction.near(&offsets) != direction.near(&self.unfetched) {
            self.window = (self.unfetched.end - ask.from) / 2;
            return None;
        }
        self.window = self.window.max(offsets.end - offsets.start).saturating_mul(GROWTH);
        self.unfetched = direction.rest(&self.unfetched, direction.far(&offsets));
        Some(Chunk {
            partition: self.partition,
            offsets,
            fetched,
        })
    }

    /// Takes the failure of a Fetch. No chunk of this lane may be waiting for its scan.
    pub(super) fn on_miss(&mut self, ask: &Ask, miss: Miss) {
        match miss {
            Miss::Crowded(_) => {}
            Miss::StartsAt(start) if start > ask.from => self.seek(Direction::Forward, start),
            Miss::StartsAt(_) | Miss::Passing(_) if self.failures + 1 < FAILURES_MAX => self.failures += 1,
            miss => self.trouble = Some(miss.to_string()),
        }
    }

    /// Takes the rows of the lane's oldest chunk.
    pub(super) fn on_scanned(&mut self, direction: Direction, scanned: Scanned) {
        self.unscanned = direction.rest(&self.unscanned, scanned.position);
        if scanned.is_cut {
            self.unfetched = self.unscanned.clone();
            self.window = scanned.records.saturating_mul(2).try_into().unwrap_or(i64::MAX);
        }
        self.frontier = scanned.frontier.or(self.frontier);
        self.rows.extend(scanned.rows);
        self.counted += scanned.counted;
    }
}

/// What a response has of the wanted offsets, according to the headers of its batches.
struct Reach {
    /// Every record in these offsets is in the response.
    offsets: Range<i64>,
    bytes: usize,
    largest_batch: usize,
}

impl Reach {
    /// `None` if the response has no whole batch. The error is for a first batch that can't be passed.
    fn of(fetched: &Fetched, ask: &Ask) -> Result<Option<Self>, String> {
        let mut reach = Self {
            offsets: ask.from..ask.from,
            bytes: 0,
            largest_batch: 0,
        };
        let damaged = |error: BatchError| format!("the batch at offset {} can't be read: {error}", ask.from);
        for batch in batches(&fetched.bytes, Tail::MayBeTruncated) {
            let header = match batch {
                Ok(batch) => batch.header,
                Err(error) if reach.offsets.is_empty() => return Err(damaged(error)),
                Err(_) => break,
            };
            if header.next_offset().0 <= reach.offsets.end {
                return Err(format!("the batches after offset {} are out of order", ask.from));
            }
            if header.base_offset.0 >= ask.unfetched.end {
                reach.offsets.end = ask.unfetched.end.max(reach.offsets.end);
                break;
            }
            reach.offsets = reach.offsets.start.min(header.base_offset.0)..header.next_offset().0;
            reach.bytes += header.size_bytes();
            reach.largest_batch = reach.largest_batch.max(header.size_bytes());
        }
        Ok((!reach.offsets.is_empty()).then_some(reach))
    }
}
