//! Merges the lanes of a topic into one list, and decides what to fetch next.
//!
//! A row is listed when no other lane can have a row that comes before it. A lane without rows stands in the merge
//! with its frontier. So the partitions are searched side by side in time, and hits can be shown while the search runs.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use admin::schemas::Decoder;
use http_server::Room;

use super::chunk::{Chunk, Fetched, Scanned};
use super::cursor::Cursor;
use super::lane::{Ask, Direction, Lane, Miss};
use crate::messages::columns::Column;
use crate::messages::export::Sheet;
use crate::messages::readable::Label;
use crate::messages::row::Row;
use crate::messages::search::{Filter, Unread};
use crate::messages::show_as::ShowAs;

/// The bytes that one round of Fetch requests asks for. A search holds two rounds: it scans one while the next arrives.
pub(super) const ROUND_BYTES: usize = 8 << 20;
/// The range of one partition's share of a round.
const CHUNK_BYTES: Range<usize> = 128 << 10..4 << 20;
/// The bytes that one round may decompress. The rest is fetched again, so a search can stop soon after its limits.
const ROUND_SCAN_BYTES: u64 = 128 << 20;
/// The rows that may wait in all lanes together. Each lane may have [`WAITING_ROWS_MIN`] in any case.
const WAITING_ROWS_MAX: usize = 2048;
const WAITING_ROWS_MIN: usize = 2;
/// The first window of a search, in offsets.
const SEARCH_WINDOW: i64 = 256;

/// Whether a scan counts the matches that it doesn't list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Counting {
    /// The scan ends with its page.
    Never,
    /// The scan goes on with [`Counting::Only`] when its page is full.
    AfterPage,
    Only,
}

/// What a scan lists.
#[derive(Debug, Clone)]
pub(crate) struct Rules {
    pub(crate) direction: Direction,
    pub(crate) filter: Arc<Filter>,
    /// The timestamps that match.
    pub(crate) times: RangeInclusive<i64>,
    pub(crate) counting: Counting,
    /// Whether the records of aborted and open transactions are listed.
    pub(crate) shows_uncommitted: bool,
    pub(crate) rows_max: usize,
    /// The reader sets the decoder of its viewer.
    pub(crate) decoder: Option<Arc<Decoder>>,
    pub(crate) show_as: ShowAs,
    pub(crate) columns: Arc<[Column]>,
    /// The file, if the list is downloaded.
    pub(crate) sheet: Option<Arc<Sheet>>,
}

impl Rules {
    /// Whether the scan probably reads far more than it lists.
    fn is_search(&self) -> bool {
        self.filter.is_search() || self.counting != Counting::Never
    }
}

/// How far a scan has come in one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Progress {
    pub(crate) partition: i32,
    /// The offset at which reading continues.
    pub(crate) position: i64,
    /// The offsets that are behind the scan, including those of earlier pages.
    pub(crate) done: u64,
    /// The offsets that are left.
    pub(crate) left: u64,
    /// The matches beyond the page.
    pub(crate) counted: u64,
}

/// The result of a scan so far.
#[derive(Debug, Clone, Default)]
pub(crate) struct Listing {
    pub(crate) rows: Vec<Row>,
    pub(crate) progress: Vec<Progress>,
    /// The partitions that can't be read, with the reasons.
    pub(crate) troubles: BTreeMap<i32, String>,
    /// The number of offsets that an open transaction holds back, by partition.
    pub(crate) held_back: BTreeMap<i32, u64>,
    /// The number of offsets after a time range that aren't read, by partition (LISTING-4).
    pub(crate) unchecked: BTreeMap<i32, u64>,
    /// The number of batches beyond the page that can't be read.
    pub(crate) uncounted_batches: u64,
    /// The first key or value that doesn't fit its schema or its chosen shape.
    pub(crate) undecoded: Option<Label>,
    /// What the search couldn't look into, among the scanned records.
    pub(crate) unread: Unread,
    /// The cursor with which the scan has started.
    pub(crate) origin: Cursor,
    /// The end of the page, if the scan has gone on to count.
    pub(crate) page_end: Option<Cursor>,
    pub(crate) scanned_records: u64,
    /// The size of the scanned records after decompression.
    pub(crate) scanned_bytes: u64,
    pub(crate) fetched_bytes: u64,
}

impl Listing {
    /// Where the next page starts. `None` if no readable partition has anything left.
    pub(crate) fn next(&self) -> Option<Cursor> {
        (self.has_offsets_left() || self.counted() + self.uncounted_batches > 0).then(|| self.cursor())
    }

    /// Whether the scan has stopped before the end of a readable partition.
    pub(crate) fn has_offsets_left(&self) -> bool {
        let has_more = |lane: &Progress| lane.left > 0 && !self.troubles.contains_key(&lane.partition);
        self.progress.iter().any(has_more)
    }

    /// The number of matches on the page.
    pub(crate) fn hits(&self) -> u64 {
        self.rows.iter().filter(|row| row.content.is_ok()).count() as u64
    }

    /// The number of matches that were found beyond the page.
    pub(crate) fn counted(&self) -> u64 {
        self.progress.iter().map(|lane| lane.counted).sum()
    }

    /// Where reading continues. A partition that couldn't be opened keeps the position that it had.
    pub(crate) fn cursor(&self) -> Cursor {
        if let Some(end) = &self.page_end {
            return end.clone();
        }
        let mut cursor = self.origin.clone();
        let positions = self.progress.iter().map(|lane| (lane.partition, lane.position));
        cursor.0.extend(positions);
        cursor
    }
}

/// Fetched chunks, which can be scanned on another thread.
#[derive(Debug)]
pub(super) struct Work {
    chunks: Vec<Chunk>,
    rules: Rules,
    rows_per_lane: usize,
}

impl Work {
    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    pub(super) fn run(self, room: &Room) -> Vec<Scanned> {
        let mut bytes_left = ROUND_SCAN_BYTES;
        let scan = |(chunk, chunks_left): (&Chunk, u64)| {
            // Equal shares keep the partitions side by side.
            let scanned = chunk.scan(&self.rules, self.rows_per_lane, bytes_left / chunks_left, room);
            bytes_left = bytes_left.saturating_sub(scanned.bytes);
            scanned
        };
        self.chunks
            .iter()
            .zip((1..=self.chunks.len() as u64).rev())
            .map(scan)
            .collect()
    }
}

/// A list in the making. A round calls [`Scan::plan`], [`Scan::take_work`], [`Scan::on_scanned`] and
/// [`Scan::on_fetched`], in this order.
#[derive(Debug)]
pub(super) struct Scan {
    rules: Rules,
    lanes: BTreeMap<i32, Lane>,
    chunks: Vec<Chunk>,
    listing: Listing,
    waiting_rows_max: usize,
}

impl Scan {
    /// `listing` has what is known before the first Fetch. The lanes continue at its origin.
    pub(super) fn new(rules: Rules, lanes: Vec<Lane>, listing: Listing) -> Self {
        let share = (2 * rules.rows_max / lanes.len().max(1))
            .min(rules.rows_max)
            .max(WAITING_ROWS_MIN);
        let window = if rules.is_search() { SEARCH_WINDOW } else { share as i64 };
        let prepare = |mut lane: Lane| {
            lane.window.size = window;
            if let Some(position) = listing.origin.0.get(&lane.partition) {
                lane.seek(rules.direction, *position);
            }
            (lane.partition, lane)
        };
        Self {
            lanes: lanes.into_iter().map(prepare).collect(),
            chunks: Vec::new(),
            rules,
            listing,
            waiting_rows_max: WAITING_ROWS_MAX,
        }
    }

    /// Lets fewer rows wait. Returns the most rows that the scan holds, unless a file counts them.
    pub(super) fn limit_rows(&mut self, waiting_rows_max: usize) -> usize {
        self.waiting_rows_max = waiting_rows_max.min(WAITING_ROWS_MAX);
        match self.rules.sheet {
            Some(_) => 0,
            None => self.lanes.len() * self.rows_per_lane() + self.rules.rows_max,
        }
    }

    /// Whether the page is full and needs no count, or nothing more can be read.
    pub(super) fn is_finished(&self) -> bool {
        let is_full = self.rules.sheet.as_ref().is_some_and(|sheet| sheet.is_full());
        is_full
            || (self.rows_left() == 0 && self.rules.counting == Counting::Never)
            || !self.lanes.values().any(Lane::is_open)
    }

    /// Whether fetched chunks wait for their scan.
    pub(super) fn has_work(&self) -> bool {
        !self.chunks.is_empty()
    }

    /// The bytes that were fetched or decompressed, whichever is more.
    pub(super) fn spent_bytes(&self) -> u64 {
        self.listing.scanned_bytes.max(self.listing.fetched_bytes)
    }

    /// The Fetches of the next round, of about `bytes_max` bytes at most. The lanes that hold up the merge come first.
    pub(super) fn plan(&self, bytes_max: usize) -> Vec<Ask> {
        let is_search = self.rules.is_search();
        if bytes_max == 0 || (self.has_work() && !is_search) {
            return Vec::new();
        }
        // A search reads ahead, because most of what it reads doesn't match.
        let rows_enough = if is_search { self.rows_per_lane() } else { 1 };
        let wants_more = |lane: &&Lane| lane.is_open() && lane.rows.len() < rows_enough;
        let mut lanes: Vec<&Lane> = self.lanes.values().filter(wants_more).collect();
        lanes.sort_by_key(|lane| (!lane.rows.is_empty(), Reverse(self.rank(lane))));
        if !is_search {
            let unknown = lanes.iter().filter(|lane| lane.frontier.is_none()).count();
            lanes.truncate(unknown + self.rows_left());
        }
        let mut bytes_left = bytes_max.min(ROUND_BYTES);
        let share = (bytes_left / lanes.len().max(1) * 2 / 3).clamp(CHUNK_BYTES.start, CHUNK_BYTES.end);
        let mut asks = Vec::new();
        for ask in lanes.iter().filter_map(|lane| lane.ask(self.rules.direction, share)) {
            if ask.max_bytes > bytes_left && !asks.is_empty() {
                break;
            }
            bytes_left = bytes_left.saturating_sub(ask.max_bytes);
            asks.push(ask);
        }
        asks
    }

    /// The chunks of the previous round.
    pub(super) fn take_work(&mut self) -> Work {
        Work {
            chunks: std::mem::take(&mut self.chunks),
            rules: self.rules.clone(),
            rows_per_lane: self.rows_per_lane(),
        }
    }

    pub(super) fn on_scanned(&mut self, all: Vec<Scanned>) {
        for mut scanned in all {
            self.listing.undecoded = self.listing.undecoded.take().or(scanned.undecoded.take());
            self.listing.unread = self.listing.unread + scanned.unread;
            self.listing.scanned_records += scanned.records;
            self.listing.scanned_bytes += scanned.bytes;
            if let Some(lane) = self.lanes.get_mut(&scanned.partition) {
                lane.on_scanned(self.rules.direction, scanned);
            }
        }
    }

    pub(super) fn on_fetched(&mut self, answers: Vec<(Ask, Result<Fetched, Miss>)>) {
        for (ask, answer) in answers {
            let Some(lane) = self.lanes.get_mut(&ask.partition) else {
                continue;
            };
            match answer {
                Ok(fetched) => {
                    self.listing.fetched_bytes += fetched.bytes.len() as u64;
                    self.chunks.extend(lane.on_fetched(self.rules.direction, &ask, fetched));
                }
                Err(miss) => lane.on_miss(&ask, miss),
            }
        }
        self.merge(Lane::is_open);
    }

    /// The rows whose place in the list is certain, and the progress.
    pub(super) fn listing(&self) -> Listing {
        let mut listing = self.listing.clone();
        // Without a registry, bytes are what the user expects.
        listing
            .undecoded
            .take_if(|label| label.id.is_some() && self.rules.decoder.as_ref().is_some_and(|it| it.lacks_registry()));
        let direction = self.rules.direction;
        for lane in self.lanes.values() {
            let position = lane.position(direction);
            listing.progress.push(Progress {
                partition: lane.partition,
                position,
                done: position.abs_diff(direction.near(&lane.whole)),
                left: position.abs_diff(direction.far(&lane.unscanned)),
                counted: lane.counted,
            });
            let trouble = lane.trouble.clone().map(|reason| (lane.partition, reason));
            listing.troubles.extend(trouble);
        }
        listing
    }

    /// Stops the scan. The rows that have waited for slower partitions are listed, too.
    pub(super) fn finish(mut self) -> Listing {
        self.merge(|_| false);
        self.listing()
    }

    /// Lists rows until the page is full, or it is the turn of a lane that has no row and `is_awaited`.
    fn merge(&mut self, is_awaited: fn(&Lane) -> bool) {
        while self.rows_left() > 0 {
            let lanes = self
                .lanes
                .values()
                .filter(|lane| !lane.rows.is_empty() || is_awaited(lane));
            let next = lanes.max_by_key(|lane| self.rank(lane)).map(|lane| lane.partition);
            let Some(row) = next.and_then(|partition| self.lanes.get_mut(&partition)?.rows.pop_front()) else {
                return;
            };
            self.listing.rows.push(row);
        }
        if self.rules.counting == Counting::AfterPage {
            self.listing.page_end = Some(self.listing().cursor());
            self.rules.counting = Counting::Only;
        }
        if self.rules.counting == Counting::Only {
            for lane in self.lanes.values_mut() {
                for row in lane.rows.drain(..) {
                    lane.counted += u64::from(row.content.is_ok());
                    self.listing.uncounted_batches += u64::from(row.content.is_err());
                }
            }
        }
    }

    /// The lane with the highest rank is next in the list.
    fn rank(&self, lane: &Lane) -> (i64, Reverse<i32>) {
        let timestamp = lane.rows.front().map(|row| row.timestamp).or(lane.frontier);
        let rank = match self.rules.direction {
            Direction::Forward => timestamp.map(i64::saturating_neg),
            Direction::Backward => timestamp,
        };
        (rank.unwrap_or(i64::MAX), Reverse(lane.partition))
    }

    fn rows_left(&self) -> usize {
        self.rules.rows_max.saturating_sub(self.listing.rows.len())
    }

    fn rows_per_lane(&self) -> usize {
        let share = self.waiting_rows_max / self.lanes.len().max(1);
        match self.rules.counting {
            // Only a batch that can't be read has a row.
            Counting::Only => 1,
            Counting::Never | Counting::AfterPage => share.max(WAITING_ROWS_MIN).min(self.rows_left()),
        }
    }
}
