//! Decides the offset and the size of each Fetch with which a range of a partition is read, in either direction.
//!
//! Fetch reads only forward. To read backward, a reader asks for a window of offsets before its position, with as many
//! bytes as the last window suggests. A response that doesn't reach the position is dropped, and the window is halved.
//! A window of one offset always succeeds.
//!
//! ```text
//! log start                from         position                 end
//!     | . . . unfetched . . . |== window ==|-- fetched --|-- scanned --|
//! ```

use std::ops::Range;

use bytes::Bytes;
use records::{BatchError, Tail, batches};

/// The guess for the size of a record, until a response shows it.
const RECORD_BYTES_GUESS: f64 = 512.0;
/// A Fetch asks for this much more than the window is expected to have.
const MARGIN: f64 = 1.25;
/// The range of the room for a batch that crosses the window's edge. A larger batch arrives when its partition is the
/// first of a request.
const SLACK_BYTES: Range<usize> = 16 << 10..8 << 20;
/// After each success, the window grows by this factor.
const GROWTH: i64 = 4;

/// The order in which a partition is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// Oldest first.
    Forward,
    /// Newest first.
    Backward,
}

impl Direction {
    /// The end of the range at which reading starts.
    pub fn near(self, range: &Range<i64>) -> i64 {
        if self == Self::Forward { range.start } else { range.end }
    }

    /// The end of the range at which reading stops.
    pub fn far(self, range: &Range<i64>) -> i64 {
        if self == Self::Forward { range.end } else { range.start }
    }

    /// What is left of the range at `position`.
    pub fn rest(self, range: &Range<i64>, position: i64) -> Range<i64> {
        let position = position.min(range.end).max(range.start);
        match self {
            Self::Forward => position..range.end,
            Self::Backward => range.start..position,
        }
    }
}

/// One partition of a Fetch request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ask {
    /// The partition.
    pub partition: i32,
    /// The fetch offset.
    pub from: i64,
    /// The limit for this partition.
    pub max_bytes: usize,
    /// Whether `from` is below the last stable offset, so that `read_committed` can read it.
    pub is_stable: bool,
    /// The offsets that the reader lacked when it asked.
    pub unfetched: Range<i64>,
}

/// How far a response has got.
#[derive(Debug)]
pub enum Coverage {
    /// It has every record of these offsets, which adjoin the position.
    Adjoining(Range<i64>),
    /// It doesn't reach the position, so the next window is smaller.
    Short,
    /// It has no whole batch, so the next Fetch asks for more bytes.
    NoBatch,
}

/// What is left to fetch of one partition, and what its responses have shown about its batches.
#[derive(Debug)]
pub struct FetchWindow {
    /// The offsets that are left. The reader may change them between two Fetches.
    pub unfetched: Range<i64>,
    /// The number of offsets that the next Fetch is meant to cover.
    pub size: i64,
    partition: i32,
    last_stable_offset: i64,
    bytes_per_offset: f64,
    slack_bytes: usize,
}

impl FetchWindow {
    /// Starts with a window of one offset.
    pub fn new(partition: i32, unfetched: Range<i64>, last_stable_offset: i64) -> Self {
        Self {
            unfetched,
            size: 1,
            partition,
            last_stable_offset,
            bytes_per_offset: RECORD_BYTES_GUESS,
            slack_bytes: SLACK_BYTES.start,
        }
    }

    /// The next Fetch, of about `bytes_max` bytes at most. `None` if nothing is left.
    pub fn ask(&self, direction: Direction, bytes_max: usize) -> Option<Ask> {
        let Range { start, end } = self.unfetched;
        if start >= end {
            return None;
        }
        let fitting = (bytes_max as f64 / self.bytes_per_offset) as i64;
        let window = self.size.min(fitting).clamp(1, end - start);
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

    /// Takes the batches in the answer to `ask`. The error is for a batch that can't be passed.
    pub fn on_fetched(&mut self, direction: Direction, ask: &Ask, fetched: &Bytes) -> Result<Coverage, String> {
        let Some(reach) = Reach::of(fetched, ask)? else {
            self.slack_bytes = (self.slack_bytes * 4).min(SLACK_BYTES.end);
            return Ok(Coverage::NoBatch);
        };
        self.slack_bytes = reach.largest_batch.clamp(SLACK_BYTES.start, SLACK_BYTES.end);
        self.bytes_per_offset = reach.bytes.max(1) as f64 / (reach.offsets.end - reach.offsets.start) as f64;
        let offsets = reach.offsets.start.max(self.unfetched.start)..reach.offsets.end.min(self.unfetched.end);
        if direction.near(&offsets) != direction.near(&self.unfetched) {
            self.size = (self.unfetched.end - ask.from) / 2;
            return Ok(Coverage::Short);
        }
        self.size = self.size.max(offsets.end - offsets.start).saturating_mul(GROWTH);
        self.unfetched = direction.rest(&self.unfetched, direction.far(&offsets));
        Ok(Coverage::Adjoining(offsets))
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
    fn of(fetched: &Bytes, ask: &Ask) -> Result<Option<Self>, String> {
        let mut reach = Self {
            offsets: ask.from..ask.from,
            bytes: 0,
            largest_batch: 0,
        };
        let damaged = |error: BatchError| format!("the batch at offset {} can't be read: {error}", ask.from);
        for batch in batches(fetched, Tail::MayBeTruncated) {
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
