//! Finds the latest record of one key, as `read_committed` consumers see it.
//!
//! Partitioners and the number of partitions change, so any partition may have the key. Within a partition the offsets
//! decide which record is the latest, and between partitions the timestamps. All partitions are read backward together,
//! each until it has shown the key. After a find, the others are read only down to their first record that is as new.
//!
//! - LATEST-1: every offset that could change the answer is read, or the search fails.
//! - LATEST-2: a second pass reads what lies above the first one's end. Compaction may remove the key's record during
//!   the first pass, because a newer one has arrived. Records behind an open transaction are seen in this pass, too.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Context as _, Error, Result, anyhow, bail};
use client::{BACKOFF, FETCH_WITH_NAMES, Isolation, fetch_partition, fetch_request, fetched_in, obey_throttle};
use futures::future::join_all;
use futures::{StreamExt as _, stream};
use records::Record;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};
use types::ErrorCode;
use wire::messages::fetch_response::PartitionData;

use super::Partitioner;
use super::last_in::{Scanned, last_in};
use crate::brokers::Brokers;
use crate::error_advice::{accepted, is_refused_with};
use crate::fetch_window::{Ask, Coverage, Direction, FetchWindow};
use crate::groups::{EARLIEST, LATEST, TopicPartition, offsets_at, stable_offsets};
use crate::mirrors::bytes_text;
use crate::notices::Gauge;
use crate::partitions::leaders;

/// The most bytes that one round of Fetches asks for, and the range of one partition's share.
const ROUND_BYTES: usize = 32 << 20;
const SHARE_BYTES: Range<usize> = 256 << 10..4 << 20;
/// The most responses that are decompressed at the same time.
const SCANS_MAX: usize = 4;
/// The offsets in a partition's first Fetch.
const FIRST_WINDOW: i64 = 64;

/// What a search has found.
#[derive(Debug, Default)]
pub struct KeySearch {
    /// The last committed record with the key in each partition. A partition whose record is older than the latest may be absent.
    found: BTreeMap<i32, Record>,
    /// The partitions that have the key behind an open transaction, where consumers don't get it yet.
    pub undecided: BTreeSet<i32>,
    /// Whether some keys aren't text.
    pub has_binary_keys: bool,
    /// The partition that Java's client would choose. It wins among equal timestamps.
    usual: Option<i32>,
}

impl KeySearch {
    /// The latest record, which may be a tombstone, with its partition.
    pub fn latest(&self) -> Option<(i32, &Record)> {
        let found = self.found.iter().map(|(partition, record)| (*partition, record));
        found.max_by_key(|(partition, record)| (record.timestamp.0, Some(*partition) == self.usual))
    }
}

/// Searches these partitions. It fails if one of them stays unreadable for the connection's timeout.
pub async fn search_key(
    brokers: Brokers,
    topic: &str,
    key: &[u8],
    partitions: &[i32],
    gauge: &mut dyn Gauge,
) -> Result<KeySearch> {
    let mut search = Search {
        brokers,
        topic,
        key,
        leaders: BTreeMap::new(),
        windows: BTreeMap::new(),
        result: KeySearch::default(),
        read_bytes: 0,
        failing_since: None,
    };
    search.find_leaders().await?;
    search.result.usual = Partitioner::Murmur2.partition(key, search.leaders.len());
    let starts = search.offsets(partitions, Bound::Time(EARLIEST)).await?;
    let first_ends = search.offsets(partitions, Bound::Stable).await?;
    search.read(&starts, &first_ends, &first_ends, gauge).await?;
    let stable = search.offsets(partitions, Bound::Stable).await?;
    let ends = search.offsets(partitions, Bound::Time(LATEST)).await?;
    search.read(&first_ends, &ends, &stable, &mut ()).await?;
    Ok(search.result)
}

/// An offset of each partition.
type Offsets = BTreeMap<i32, i64>;

/// What ListOffsets is asked for.
#[derive(Debug, Clone, Copy)]
enum Bound {
    Stable,
    /// A timestamp, or one of the special values.
    Time(i64),
}

struct Search<'a> {
    brokers: Brokers,
    topic: &'a str,
    key: &'a [u8],
    leaders: BTreeMap<TopicPartition, i32>,
    /// The partitions of this pass that may still change the answer.
    windows: BTreeMap<i32, FetchWindow>,
    result: KeySearch,
    read_bytes: u64,
    /// The first failure of a Fetch since one has last brought the search further.
    failing_since: Option<Instant>,
}

impl Search<'_> {
    /// One pass, from the ends down to the starts.
    async fn read(&mut self, starts: &Offsets, ends: &Offsets, stable: &Offsets, gauge: &mut dyn Gauge) -> Result<()> {
        for (((partition, start), end), stable) in starts.iter().zip(ends.values()).zip(stable.values()) {
            let mut window = FetchWindow::new(*partition, *start..*end, *stable);
            window.size = FIRST_WINDOW;
            self.windows.insert(*partition, window);
        }
        // After an earlier pass, even an older record replaces that of its partition.
        let (all, may_skip, mut skipped_before) = (self.offsets_left(), self.result.found.is_empty(), 0);
        loop {
            self.windows.retain(|_, window| !window.unfetched.is_empty());
            if self.windows.is_empty() {
                return Ok(());
            }
            let time = self.result.latest().map_or(0, |(_, record)| record.timestamp.0);
            if may_skip && time > skipped_before {
                self.skip_before(time).await?;
                skipped_before = time;
                continue;
            }
            self.round().await?;
            let describe = |rate: f64| format!("searching, {}/s", bytes_text(rate as u64));
            gauge.advance(1.0 - self.offsets_left() / all, self.read_bytes, &describe);
        }
    }

    fn offsets_left(&self) -> f64 {
        let sizes = self
            .windows
            .values()
            .map(|it| (it.unfetched.end - it.unfetched.start).max(0));
        sizes.map(|size| size as f64).sum()
    }

    /// Skips what lies before each partition's first record at or after `timestamp`.
    async fn skip_before(&mut self, timestamp: i64) -> Result<()> {
        let partitions = Vec::from_iter(self.windows.keys().copied());
        let starts = self.offsets(&partitions, Bound::Time(timestamp)).await?;
        for (window, start) in self.windows.values_mut().zip(starts.into_values()) {
            window.unfetched = Direction::Forward.rest(&window.unfetched, start);
        }
        Ok(())
    }

    /// Sends one Fetch to each leader, and scans the responses.
    async fn round(&mut self) -> Result<()> {
        let share = (ROUND_BYTES / self.windows.len() * 2 / 3).clamp(SHARE_BYTES.start, SHARE_BYTES.end);
        // The partitions with the most left go first, so that all take turns.
        let mut asks = Vec::from_iter(
            self.windows
                .values()
                .filter_map(|it| it.ask(Direction::Backward, share)),
        );
        asks.sort_by_key(|ask| ask.unfetched.start - ask.unfetched.end);
        let (mut requests, mut bytes) = (BTreeMap::<_, Vec<Ask>>::new(), 0);
        for ask in asks {
            if bytes < ROUND_BYTES {
                bytes += ask.max_bytes;
                requests
                    .entry((self.leader(ask.partition), ask.is_stable))
                    .or_default()
                    .push(ask);
            }
        }
        let calls = requests
            .iter()
            .map(|((leader, is_stable), asks)| self.fetch(*leader, *is_stable, asks));
        let responses = join_all(calls).await;
        let (mut chunks, mut failure, mut has_advanced) = (Vec::new(), None, false);
        for (asks, response) in requests.into_values().zip(responses) {
            let mut fetched = match response {
                Ok(Some(fetched)) => fetched,
                Ok(None) => {
                    has_advanced = true;
                    continue;
                }
                Err(error) => {
                    failure = Some(error.context(self.unread(asks[0].partition)));
                    continue;
                }
            };
            for ask in asks {
                let data = fetched.remove(&ask.partition).unwrap_or_default();
                if let Err(error) = accepted("Fetch", data.error_code, None) {
                    failure = Some(error.context(self.unread(ask.partition)));
                    continue;
                }
                let (bytes, unread) = (data.records.clone().unwrap_or_default(), self.unread(ask.partition));
                self.read_bytes += bytes.len() as u64;
                let window = self.windows.get_mut(&ask.partition).context("no such partition")?;
                match window.on_fetched(Direction::Backward, &ask, &bytes) {
                    Ok(Coverage::Adjoining(offsets)) => chunks.push((ask, offsets, data)),
                    Ok(Coverage::Short) => has_advanced = true,
                    Ok(Coverage::NoBatch) => {}
                    Err(reason) => bail!("{unread}: {reason}"),
                }
            }
        }
        has_advanced |= !chunks.is_empty();
        let scans = chunks.into_iter().map(|(ask, offsets, data)| {
            let key = self.key.to_vec();
            spawn_blocking(move || (ask, last_in(data, offsets, &key)))
        });
        let scans: Vec<_> = stream::iter(scans).buffered(SCANS_MAX).collect().await;
        for scan in scans {
            let (ask, scanned) = scan?;
            let scanned = scanned.with_context(|| self.unread(ask.partition))?;
            self.on_scanned(&ask, scanned);
        }
        if has_advanced {
            self.failing_since = None;
        }
        let waiting = self.windows.keys().next().copied().filter(|_| !has_advanced);
        let idle = waiting.map(|partition| anyhow!("{}: its leader returns no records", self.unread(partition)));
        let Some(error) = failure.or(idle) else { return Ok(()) };
        let is_out_of_range = is_refused_with(&error, ErrorCode::OffsetOutOfRange);
        let failing_since = *self.failing_since.get_or_insert_with(Instant::now);
        self.recover(error, failing_since).await?;
        if is_out_of_range {
            // Retention has deleted the oldest records meanwhile.
            self.skip_before(EARLIEST).await?;
        }
        Ok(())
    }

    fn on_scanned(&mut self, ask: &Ask, scanned: Scanned) {
        self.result.has_binary_keys |= scanned.has_binary_keys;
        match scanned.last {
            Some(record) if ask.is_stable => {
                self.result.found.insert(ask.partition, record);
                self.windows.remove(&ask.partition);
            }
            Some(_) => self.result.undecided.extend([ask.partition]),
            None => {}
        }
    }

    /// The answer for each partition. `None` if a quota has left the response empty.
    async fn fetch(&self, leader: i32, is_stable: bool, asks: &[Ask]) -> Result<Option<BTreeMap<i32, PartitionData>>> {
        if leader < 0 {
            bail!("it has no leader");
        }
        let asked = |ask: &Ask| fetch_partition(ask.partition, ask.from, ask.max_bytes.try_into().unwrap_or(i32::MAX));
        let isolation = if is_stable {
            Isolation::Committed
        } else {
            Isolation::Uncommitted
        };
        let request = fetch_request(self.topic, asks.iter().map(asked).collect(), isolation);
        let mut brokers = self.brokers.clone();
        let response = brokers.call_up_to(leader, &request, FETCH_WITH_NAMES).await?;
        let is_throttled = obey_throttle(&response, std::time::Duration::MAX).await;
        let fetched = fetched_in(response).map(|data| (data.partition_index, data));
        Ok((!is_throttled).then(|| fetched.collect()))
    }

    /// An offset for each of these partitions. It is `i64::MAX` if no record is as new as the timestamp.
    async fn offsets(&mut self, partitions: &[i32], bound: Bound) -> Result<Offsets> {
        let (places, mut failing_since) = (Vec::from_iter(partitions.iter().map(|it| self.place(*it))), None);
        loop {
            let found = match bound {
                Bound::Stable => stable_offsets(&mut self.brokers, &self.leaders, &places).await,
                Bound::Time(time) => offsets_at(&mut self.brokers, &self.leaders, &places, time).await,
            };
            let offsets = found.and_then(|found| {
                let offset = |place: &TopicPartition| match found.get(place) {
                    Some(Ok(Some(offset))) => Ok(*offset),
                    Some(Ok(None)) if matches!(bound, Bound::Time(0..)) => Ok(i64::MAX),
                    Some(Err(code)) => accepted("ListOffsets", *code, None).map(|()| 0),
                    _ => Err(anyhow!("no leader reports its offsets")),
                };
                let numbered =
                    |place: &TopicPartition| Ok((place.1, offset(place).with_context(|| self.unread(place.1))?));
                places.iter().map(numbered).collect::<Result<Offsets>>()
            });
            match offsets {
                Ok(offsets) => return Ok(offsets),
                Err(error) => {
                    self.recover(error, *failing_since.get_or_insert_with(Instant::now))
                        .await?
                }
            }
        }
    }

    /// Prepares another attempt, or gives up with the error (LATEST-1).
    async fn recover(&mut self, error: Error, failing_since: Instant) -> Result<()> {
        let is_denied = is_refused_with(&error, ErrorCode::TopicAuthorizationFailed);
        if is_denied || failing_since.elapsed() >= self.brokers.timeout() {
            return Err(error);
        }
        sleep(BACKOFF).await;
        // If this fails, so does the next attempt.
        self.find_leaders().await.ok();
        Ok(())
    }

    async fn find_leaders(&mut self) -> Result<()> {
        self.leaders = leaders(&self.brokers.refresh(Some(&[self.topic])).await?);
        Ok(())
    }

    fn place(&self, partition: i32) -> TopicPartition {
        (self.topic.to_owned(), partition)
    }

    fn leader(&self, partition: i32) -> i32 {
        self.leaders.get(&self.place(partition)).copied().unwrap_or(-1)
    }

    fn unread(&self, partition: i32) -> String {
        format!("{}-{partition} may have the key, but can't be read", self.topic)
    }
}
