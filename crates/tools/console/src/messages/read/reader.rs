//! Runs a scan against the cluster: it fetches one round while another thread scans the previous one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use client::{EARLIEST, Isolation, LATEST};
use http_server::{Purpose, Room};
use tokio::time::{Instant, timeout_at};

use super::chunk::Scanned;
use super::cursor::Cursor;
use super::lane::{Ask, Direction, Lane, Miss};
use super::late::{Ends, Span};
use super::leaders::{Leaders, Listed};
use super::scan::{Counting, Listing, ROUND_BYTES, Rules, Scan, Work};
use super::sizes::{ROW_BYTES, round_bytes, scan_bytes, waiting_rows};
use crate::problem::Answer;
use crate::shares::{self, Share};

/// The special timestamp that asks ListOffsets for the record with the largest timestamp.
const MAX_TIMESTAMP: i64 = -3;
/// With more partitions than this, a list asks for their largest timestamps first. Most then needn't be fetched.
const FEW_PARTITIONS: usize = 64;
/// The time for all probes of a time range.
const PROBE_TIME: Duration = Duration::from_secs(3);

/// Where a list starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start {
    Newest,
    Oldest,
    /// At this offset in each partition. A negative one counts back from the end.
    Offset(i64),
    /// At the first record at or after this time, in milliseconds since 1970.
    Time(i64),
}

impl Start {
    /// The order of a list that starts here.
    pub(crate) fn direction(self) -> Direction {
        if self == Self::Newest {
            Direction::Backward
        } else {
            Direction::Forward
        }
    }
}

/// A scan with its connections.
#[derive(Debug)]
pub(crate) struct Reader {
    leaders: Leaders,
    scan: Scan,
    /// The room of the rows, from the first round on.
    rows: Option<Room>,
    /// The room of the chunks that wait for their scan.
    chunks: Option<Room>,
    /// The largest response that the last round had no memory for.
    refused_bytes: usize,
    /// The largest room that a scan has needed.
    scan_bytes: usize,
}

impl Reader {
    fn new(leaders: Leaders, scan: Scan) -> Self {
        Self {
            scan_bytes: scan_bytes(&leaders.viewer.share.memory),
            leaders,
            scan,
            rows: None,
            chunks: None,
            refused_bytes: 0,
        }
    }

    /// Reads exactly these lanes.
    pub(crate) fn over(leaders: Leaders, mut rules: Rules, lanes: Vec<Lane>) -> Self {
        rules.decoder = Some(Arc::clone(&leaders.decoder));
        let scan = Scan::new(rules, lanes, Listing::default());
        Self::new(leaders, scan)
    }

    /// Finds the offsets of a list that begins at `start`, and has come as far as `origin`. With `until`, a long
    /// partition ends soon after its records have passed that time.
    pub(crate) async fn open(
        mut leaders: Leaders,
        mut rules: Rules,
        start: Start,
        until: Option<i64>,
        origin: Cursor,
    ) -> Self {
        rules.decoder = Some(Arc::clone(&leaders.decoder));
        let mut listing = Listing {
            origin,
            ..Listing::default()
        };
        let mut ask = Asking {
            partitions: rules.filter.among(leaders.partitions()),
            leaders: &mut leaders,
            troubles: &mut listing.troubles,
        };
        // The high watermark comes first. If the later last stable offset is lower, a transaction is really open.
        let high = ask.offsets(LATEST, Isolation::Uncommitted).await.offsets;
        let stable = ask.offsets(LATEST, Isolation::Committed).await.offsets;
        let first = ask.offsets(EARLIEST, Isolation::Uncommitted).await.offsets;
        let by_time = match start {
            Start::Time(time) => ask.offsets(time.max(0), Isolation::Uncommitted).await,
            _ => Listed::default(),
        };
        let later = match until {
            Some(time) => ask.offsets(time.saturating_add(1).max(0), Isolation::Uncommitted).await,
            None => Listed::default(),
        };
        let partitions = ask.partitions;
        let mut newest = Listed::default();
        let has_end = *rules.times.end() < i64::MAX;
        if start == Start::Newest && !has_end && partitions.len() > FEW_PARTITIONS && !rules.filter.is_search() {
            let partitions = partitions.clone();
            newest = leaders.offsets(partitions, MAX_TIMESTAMP, Isolation::Uncommitted).await;
        }
        let mut spans = BTreeMap::new();
        for partition in partitions {
            let of = |offsets: &BTreeMap<i32, i64>| offsets.get(&partition).copied().filter(|found| *found >= 0);
            let high = of(&high).unwrap_or(0);
            let stable = of(&stable).unwrap_or(0).min(high);
            let end = if rules.shows_uncommitted { high } else { stable };
            let wanted = match start {
                Start::Newest | Start::Oldest => 0,
                Start::Offset(back @ ..0) => end.saturating_add(back),
                Start::Offset(offset) => offset,
                Start::Time(_) => of(&by_time.offsets).unwrap_or(end),
            };
            // A negative offset has moved on since the first page.
            let wanted = of(&listing.origin.0).map_or(wanted, |position| wanted.min(position));
            let start = wanted.max(of(&first).unwrap_or(0)).min(end);
            let later = of(&later.offsets).unwrap_or(end).clamp(start, end);
            spans.insert(partition, Span { start, later, end });
            if end < high {
                listing.held_back.insert(partition, high.abs_diff(end));
            }
        }
        let cuts = Box::pin(cuts(&leaders, &rules, Ends::new(&spans), &stable)).await;
        let mut lanes = Vec::new();
        for (partition, Span { start, end, .. }) in spans {
            let cut = cuts.get(&partition).copied().unwrap_or(end);
            let mut lane = Lane::new(partition, start..cut, stable.get(&partition).copied().unwrap_or(0));
            lane.frontier = newest.timestamps.get(&partition).copied().filter(|time| *time >= 0);
            lanes.push(lane);
            if cut < end {
                listing.unchecked.insert(partition, end.abs_diff(cut));
            }
        }
        let scan = Scan::new(rules, lanes, listing);
        Self::new(leaders, scan)
    }

    /// Reads for about `slice`, and at most until `deadline` or `bytes_max` bytes in all. Returns whether another call
    /// would read on. If it returns false, only [`Reader::finish`] is left.
    pub(crate) async fn read(&mut self, slice: Duration, deadline: Instant, bytes_max: u64) -> Answer<bool> {
        let pause_at = Instant::now() + slice;
        loop {
            let bytes_left = bytes_max.saturating_sub(self.scan.spent_bytes());
            if self.scan.is_finished() || (bytes_left == 0 && !self.scan.has_work()) {
                return Ok(false);
            }
            if Instant::now() >= pause_at {
                return Ok(true);
            }
            // A round that is cancelled hasn't moved the cursor (LISTING-2).
            match timeout_at(deadline, self.round(bytes_left)).await {
                Ok(result) => result?,
                Err(_) => return Ok(false),
            }
        }
    }

    /// Whether the page is full and needs no count, or nothing more can be read.
    pub(crate) fn is_finished(&self) -> bool {
        self.scan.is_finished()
    }

    /// Whether further reading only counts.
    pub(crate) fn has_full_page(&self) -> bool {
        self.scan.listing().page_end.is_some()
    }

    /// The list so far. Later calls only add rows at its end.
    pub(crate) fn listing(&self) -> Listing {
        self.scan.listing()
    }

    /// Stops reading.
    pub(crate) fn finish(self) -> Listing {
        self.scan.finish()
    }

    async fn round(&mut self, bytes_left: u64) -> Answer<()> {
        let share = Arc::clone(&self.leaders.viewer.share);
        let memory = &share.memory;
        if self.rows.is_none() {
            let bytes = self.scan.limit_rows(waiting_rows(memory)) * ROW_BYTES;
            let bytes = bytes.min(memory.bytes_max(Purpose::Rows));
            self.rows = Some(memory.reserve(Purpose::Rows, bytes).await?);
        }
        let (asks, room) = self.plan(bytes_left).await?;
        let scanning = scan(&share, self.scan.take_work(), self.chunks.take(), &mut self.scan_bytes);
        let (scanned, answers) = tokio::join!(scanning, self.leaders.fetch(asks, &room));
        self.scan.on_scanned(scanned?);
        let answers = answers?;
        let refused = answers.iter().map(|(_, answer)| match answer {
            Err(Miss::Crowded(bytes)) => *bytes,
            _ => 0,
        });
        self.refused_bytes = refused.max().unwrap_or(0);
        self.scan.on_fetched(answers);
        self.chunks = self.scan.has_work().then_some(room);
        Ok(())
    }

    /// The next Fetches with their room. A reader that still has chunks doesn't wait, but leaves out reading ahead.
    async fn plan(&self, bytes_left: u64) -> Answer<(Vec<Ask>, Room)> {
        let memory = &self.leaders.viewer.share.memory;
        let round_bytes = round_bytes(memory).min(ROUND_BYTES);
        let mut asks = self.scan.plan(bytes_left.min(round_bytes as u64) as usize);
        for ask in &mut asks {
            ask.max_bytes = ask.max_bytes.min(round_bytes);
        }
        let bytes = self.refused_bytes.max(asks.iter().map(|ask| ask.max_bytes).sum());
        if !self.scan.has_work() {
            return Ok((asks, memory.reserve(Purpose::Fetched, bytes).await?));
        }
        let room = memory.room(Purpose::Fetched);
        if !asks.is_empty() && !room.try_grow(bytes) {
            asks.clear();
        }
        Ok((asks, room))
    }
}

/// Runs the probes of a time range. One that fails settles its margin, because the list reports what is beyond.
async fn cuts(leaders: &Leaders, rules: &Rules, mut ends: Ends, stable: &BTreeMap<i32, i64>) -> BTreeMap<i32, i64> {
    let rules = Rules {
        direction: Direction::Forward,
        filter: Arc::default(),
        times: 0..=*rules.times.end(),
        counting: Counting::Only,
        shows_uncommitted: true,
        rows_max: 0,
        sheet: None,
        ..rules.clone()
    };
    let deadline = Instant::now() + PROBE_TIME;
    loop {
        let lane = |(partition, offsets)| Lane::new(partition, offsets, stable.get(&partition).copied().unwrap_or(0));
        let lanes = Vec::from_iter(ends.probes().into_iter().map(lane));
        if lanes.is_empty() {
            return ends.cuts();
        }
        let mut reader = Reader::over(leaders.clone(), rules.clone(), lanes);
        reader.read(PROBE_TIME, deadline, u64::MAX).await.ok();
        for lane in reader.finish().progress {
            ends.on_probed(lane.partition, lane.counted > 0);
        }
    }
}

/// Asks for offsets repeatedly, and leaves out the partitions that have failed before.
struct Asking<'a> {
    leaders: &'a mut Leaders,
    partitions: Vec<i32>,
    troubles: &'a mut BTreeMap<i32, String>,
}

impl Asking<'_> {
    async fn offsets(&mut self, timestamp: i64, isolation: Isolation) -> Listed {
        let mut listed = self
            .leaders
            .offsets(self.partitions.clone(), timestamp, isolation)
            .await;
        self.partitions
            .retain(|partition| listed.offsets.contains_key(partition));
        self.troubles.append(&mut listed.troubles);
        listed
    }
}

/// Scans in a room of `bytes`, and notes there what the next scan needs.
async fn scan(share: &Arc<Share>, work: Work, chunks: Option<Room>, bytes: &mut usize) -> Answer<Vec<Scanned>> {
    if work.is_empty() {
        return Ok(Vec::new());
    }
    let run = move |room: Room| {
        let _chunks = chunks;
        (work.run(&room), room.bytes().max(room.refused_bytes()))
    };
    let scanned;
    (scanned, *bytes) = on_scanner(share, *bytes, run).await?;
    Ok(scanned)
}

/// Runs work that may take long on a thread of its own, with a room of at least `bytes`.
pub(crate) async fn on_scanner<T: Send + 'static>(
    share: &Arc<Share>,
    bytes: usize,
    work: impl FnOnce(Room) -> T + Send + 'static,
) -> Answer<T> {
    let permit = share.take(shares::Work::Scan).await;
    let room = share
        .memory
        .reserve(Purpose::Work, bytes.max(scan_bytes(&share.memory)))
        .await?;
    // The thread keeps the permit and the room, because it runs on when the request is cancelled.
    let task = tokio::task::spawn_blocking(move || (work(room), drop(permit)).0);
    Ok(task.await.context("decoding records")?)
}
