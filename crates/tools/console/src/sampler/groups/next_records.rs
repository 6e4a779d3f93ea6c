//! The time of a partition's next unread record. It is fetched once for each offset, and estimated until then.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::time::Duration;

use admin::brokers::Brokers;
use admin::groups::{Backlog, Position, TopicPartition, backlog};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::lag::{Lag, Precision};
use crate::sampler::{Broker, Estimate, Snapshot, now_ms};

/// One round of fetches ends after this many partitions.
const FETCHES_MAX: usize = 1_000;
/// A round of fetches may always take this long.
pub(super) const FETCH_TIME: Duration = Duration::from_millis(60);
/// The most offsets that are remembered.
const OFFSETS_MAX: usize = 100_000;
/// A record's time is forgotten after this long, because its topic may have been created again.
const KEPT_MS: i64 = 600_000;
/// A fetch without an answer is repeated after this long.
const RETRY_MS: i64 = 10_000;
/// A denied topic is asked again after this long. Each denial is a line in the cluster's audit log.
const DENIED_MS: i64 = 60_000;
/// A fetched record gives an estimate for this share of the offsets between it and the end.
const NEAR: f64 = 0.1;

/// The offsets that a group still has to read in one partition.
#[derive(Debug, Clone)]
pub(crate) struct Unread<'a> {
    place: &'a TopicPartition,
    /// From the group's offset, or the log start if retention has passed that, to the end.
    offsets: Range<i64>,
    records: u64,
}

impl<'a> Unread<'a> {
    /// `None` if the group has no offset, or the end is unknown.
    pub(crate) fn new(
        place: &'a TopicPartition,
        position: Position,
        start: Option<i64>,
        end: Option<i64>,
    ) -> Option<Self> {
        let (offset, end) = (position.offset?, end?);
        let records = position.unfinished.unwrap_or(end.saturating_sub(offset));
        Some(Self {
            place,
            offsets: offset.max(start.unwrap_or_default())..end,
            records: u64::try_from(records).unwrap_or_default(),
        })
    }
}

#[derive(Debug, Clone, Copy)]
enum Found {
    /// The first record has this timestamp.
    Written(i64),
    /// There are only transaction markers up to this offset.
    NothingBelow(i64),
    Unknown,
}

#[derive(Debug, Default)]
struct Known {
    /// What was found at an offset, and until when it is kept.
    offsets: HashMap<TopicPartition, BTreeMap<i64, (Found, i64)>>,
    count: usize,
    denied_until_ms: HashMap<String, i64>,
}

/// The fetched records of one principal. The sampler and the pages share them.
#[derive(Debug, Default)]
pub(super) struct NextRecords(Mutex<Known>);

impl NextRecords {
    /// The lag at `now_ms`, from what is known without a request.
    pub(super) fn lag(&self, snapshot: &Snapshot, unread: &Unread<'_>, now_ms: i64) -> Lag {
        let (topic, partition) = unread.place;
        let estimate = |offset| snapshot.estimated_age(topic, *partition, offset);
        self.0.lock().lag(unread, now_ms, estimate)
    }

    /// Fetches the next record of the first partitions in which it isn't known, until `time` has passed.
    pub(super) async fn fetch(
        &self,
        brokers: &mut Brokers,
        snapshot: &Snapshot,
        wanted: &[Unread<'_>],
        time: Duration,
    ) {
        let (deadline, mut fetches) = (Instant::now() + time, 0);
        for unread in wanted {
            if fetches >= FETCHES_MAX || Instant::now() >= deadline {
                break;
            }
            let place = unread.place;
            let offsets = self.0.lock().missing(unread);
            let leader = snapshot.partition(&place.0, place.1).and_then(|it| it.leader);
            let (Some(offsets), Some(leader)) = (offsets, leader) else {
                continue;
            };
            fetches += 1;
            // The connections may be older than the leader, or than its address.
            let address = snapshot
                .brokers()
                .iter()
                .find(|it| it.id == leader)
                .map(Broker::address);
            if brokers.address(leader) != address && brokers.refresh(Some(&[])).await.is_err() {
                break;
            }
            let found = backlog(brokers, leader, place, offsets.clone()).await;
            let found = found.unwrap_or(Backlog::Unknown);
            self.0.lock().learn(place, offsets, found, now_ms());
        }
    }

    /// Forgets what is too old.
    pub(super) fn expire(&self, now_ms: i64) {
        let mut known = self.0.lock();
        known.denied_until_ms.retain(|_, until_ms| now_ms < *until_ms);
        known.offsets.retain(|_, offsets| {
            offsets.retain(|_, (_, until_ms)| now_ms < *until_ms);
            !offsets.is_empty()
        });
        known.count = known.offsets.values().map(BTreeMap::len).sum();
    }
}

impl Known {
    /// The first unread offset that may hold a record, and what was found there. `None` if no record is left.
    fn next(&self, unread: &Unread<'_>) -> Option<(i64, Option<Found>)> {
        let known = self.offsets.get(unread.place);
        let mut offset = unread.offsets.start;
        while unread.records > 0 && offset < unread.offsets.end {
            match known.and_then(|known| known.get(&offset)).map(|(found, _)| *found) {
                Some(Found::NothingBelow(end)) if end > offset => offset = end,
                found => return Some((offset, found)),
            }
        }
        None
    }

    fn lag(&self, unread: &Unread<'_>, now_ms: i64, estimate: impl Fn(i64) -> Option<Estimate>) -> Lag {
        let Some((offset, found)) = self.next(unread) else {
            return Lag::default();
        };
        let (age_ms, precision) = if let Some(Found::Written(at_ms)) = found {
            (now_ms - at_ms, Precision::Exact)
        } else {
            let sampled = estimate(offset);
            let least_ms = sampled.as_ref().map_or(0, |it| it.age_ms);
            if sampled.is_some_and(|it| !it.is_lower_bound) {
                (least_ms, Precision::About)
            } else if let Some(age_ms) = self.age_by_neighbour(unread, offset, now_ms) {
                (age_ms.max(least_ms), Precision::About)
            } else {
                (least_ms, Precision::AtLeast)
            }
        };
        Lag {
            age_ms: u64::try_from(age_ms).unwrap_or_default(),
            records: unread.records,
            precision,
        }
    }

    /// Estimates an age from a fetched record shortly before `offset`. That is where a moving group was a moment ago.
    fn age_by_neighbour(&self, unread: &Unread<'_>, offset: i64, now_ms: i64) -> Option<i64> {
        let before = self.offsets.get(unread.place)?.range(..offset).next_back();
        let (from, (Found::Written(at_ms), _)) = before? else {
            return None;
        };
        let share = (offset - from) as f64 / (unread.offsets.end - from) as f64;
        (share <= NEAR).then(|| ((now_ms - at_ms) as f64 * (1.0 - share)) as i64)
    }

    /// The offsets to fetch from. `None` if a fetch would tell nothing new.
    fn missing(&self, unread: &Unread<'_>) -> Option<Range<i64>> {
        let (offset, found) = self.next(unread)?;
        let is_possible = self.count < OFFSETS_MAX && !self.denied_until_ms.contains_key(&unread.place.0);
        (found.is_none() && is_possible).then_some(offset..unread.offsets.end)
    }

    fn learn(&mut self, place: &TopicPartition, offsets: Range<i64>, backlog: Backlog, now_ms: i64) {
        let entry = match backlog {
            Backlog::Age(age_ms) => (Found::Written(now_ms.saturating_sub_unsigned(age_ms)), now_ms + KEPT_MS),
            Backlog::Empty => (Found::NothingBelow(offsets.end), now_ms + KEPT_MS),
            Backlog::Unknown => (Found::Unknown, now_ms + RETRY_MS),
            Backlog::Denied => {
                self.denied_until_ms.insert(place.0.clone(), now_ms + DENIED_MS);
                return;
            }
        };
        let known = self.offsets.entry(place.clone()).or_default();
        self.count += usize::from(known.insert(offsets.start, entry).is_none());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: i64 = 1_000_000;

    fn place() -> TopicPartition {
        ("orders".to_owned(), 0)
    }

    fn unread(place: &TopicPartition, offset: i64, end: i64) -> Unread<'_> {
        let position = Position {
            offset: Some(offset),
            unfinished: None,
        };
        Unread::new(place, position, Some(10), Some(end)).unwrap()
    }

    /// The lag while the samples reach back 5 s, to offset 2,000.
    fn lag(known: &Known, offset: i64, end: i64) -> (u64, u64, Precision) {
        let estimate = |offset| {
            let is_lower_bound = offset < 2_000;
            let age_ms = if is_lower_bound { 5_000 } else { 300 };
            Some(Estimate { age_ms, is_lower_bound })
        };
        let lag = known.lag(&unread(&place(), offset, end), NOW_MS, estimate);
        (lag.age_ms, lag.records, lag.precision)
    }

    #[test]
    fn a_fetched_record_is_exact_and_gives_an_estimate_for_those_just_after_it() {
        let mut known = Known::default();
        assert_eq!(lag(&known, 100, 2_100), (5_000, 2_000, Precision::AtLeast));
        known.learn(&place(), 100..2_100, Backlog::Age(80_000), NOW_MS);
        assert_eq!(lag(&known, 100, 2_100), (80_000, 2_000, Precision::Exact));
        assert_eq!(lag(&known, 225, 2_100), (75_000, 1_875, Precision::About));
        assert_eq!(lag(&known, 1_100, 2_100), (5_000, 1_000, Precision::AtLeast));
        assert_eq!(lag(&known, 2_050, 2_100), (300, 50, Precision::About));
        assert_eq!(known.missing(&unread(&place(), 100, 2_100)), None);
    }

    #[test]
    fn a_transaction_marker_is_no_lag_until_a_record_follows() {
        let mut known = Known::default();
        known.learn(&place(), 1_999..2_000, Backlog::Empty, NOW_MS);
        assert_eq!(lag(&known, 1_999, 2_000), (0, 0, Precision::Exact));
        assert_eq!(lag(&known, 1_999, 2_005), (300, 6, Precision::About));
        assert_eq!(known.missing(&unread(&place(), 1_999, 2_005)), Some(2_000..2_005));
    }

    #[test]
    fn an_offset_outside_the_log_is_read_from_the_start_or_has_no_lag() {
        let known = Known::default();
        assert_eq!(known.missing(&unread(&place(), 3, 50)), Some(10..50));
        assert_eq!(lag(&known, 60, 50), (0, 0, Precision::Exact));
    }

    #[test]
    fn a_denied_topic_is_not_asked_again_for_a_while() {
        let (records, place) = (NextRecords::default(), place());
        records.0.lock().learn(&place, 20..50, Backlog::Denied, NOW_MS);
        for (now_ms, expected) in [(NOW_MS + DENIED_MS - 1, None), (NOW_MS + DENIED_MS, Some(30..50))] {
            records.expire(now_ms);
            assert_eq!(records.0.lock().missing(&unread(&place, 30, 50)), expected);
        }
    }
}
