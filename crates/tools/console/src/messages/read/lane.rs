//! The state of one partition in a scan. Its window decides the next Fetch.

use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;

pub(super) use admin::fetch_window::Ask;
pub(crate) use admin::fetch_window::Direction;
use admin::fetch_window::{Coverage, FetchWindow};

use super::chunk::{Chunk, Fetched, Scanned};
use crate::messages::row::Row;

/// The number of failures in a row after which a partition is given up.
const FAILURES_MAX: u8 = 5;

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
    pub(super) window: FetchWindow,
    failures: u8,
}

impl Lane {
    /// A lane that has all of `offsets` to read.
    pub(crate) fn new(partition: i32, offsets: Range<i64>, last_stable_offset: i64) -> Self {
        let whole = offsets.start..offsets.end.max(offsets.start);
        Self {
            partition,
            unscanned: whole.clone(),
            window: FetchWindow::new(partition, whole.clone(), last_stable_offset),
            whole,
            rows: VecDeque::new(),
            counted: 0,
            frontier: None,
            trouble: None,
            failures: 0,
        }
    }

    /// Continues at `position`.
    pub(super) fn seek(&mut self, direction: Direction, position: i64) {
        self.unscanned = direction.rest(&self.unscanned, position);
        self.window.unfetched = self.unscanned.clone();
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
        self.window.ask(direction, bytes_max).filter(|_| self.trouble.is_none())
    }

    /// Takes the answer to `ask`. Returns the batches to scan, if they adjoin the lane's position.
    pub(super) fn on_fetched(&mut self, direction: Direction, ask: &Ask, fetched: Fetched) -> Option<Chunk> {
        if ask.unfetched != self.window.unfetched {
            // The scan of the previous chunk was cut while this Fetch was on its way.
            return None;
        }
        match self.window.on_fetched(direction, ask, &fetched.bytes) {
            Ok(Coverage::Adjoining(offsets)) => {
                self.failures = 0;
                return Some(Chunk {
                    partition: self.partition,
                    offsets,
                    fetched,
                });
            }
            Ok(Coverage::Short) => self.failures = 0,
            Ok(Coverage::NoBatch) => {}
            Err(reason) => self.trouble = Some(reason),
        }
        None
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
            self.window.unfetched = self.unscanned.clone();
            self.window.size = scanned.records.saturating_mul(2).try_into().unwrap_or(i64::MAX);
        }
        self.frontier = scanned.frontier.or(self.frontier);
        self.rows.extend(scanned.rows);
        self.counted += scanned.counted;
    }
}
