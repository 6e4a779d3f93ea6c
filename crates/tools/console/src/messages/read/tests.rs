//! Compares pages and searches with a naive scan, on random logs behind a model of Fetch.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use http_server::{HttpMemory, Purpose};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use records::{Batch, BatchBuilder, Compression, EndTransactionMarker, NewRecord, RecordHeader};
use serde_json::Value;
use types::{Offset, ProducerEpoch, ProducerId, TimestampMs};

use super::chunk::Fetched;
use super::lane::{Ask, Miss};
use super::leaders::Answers;
use super::scan::Scan;
use super::sizes::scan_bytes;
use super::{Counting, Cursor, Direction, Lane, Listing, Rules};
use crate::messages::row::{Row, Standing};
use crate::messages::search::{Filter, Unread};
use crate::messages::show_as::ShowAs;
use crate::messages::wish::ALL_TIMES;

const SEEDS: u64 = 300;

/// A partition, with the truth about its records.
#[derive(Default)]
struct Log {
    batches: Vec<Batch>,
    /// The producer, the first offset and the marker's offset of each aborted transaction.
    aborted: Vec<(i64, Range<i64>)>,
    /// The first offset of each producer's open transaction.
    open: BTreeMap<i64, i64>,
    /// Each record with its offset and its transactional producer.
    records: Vec<(i64, NewRecord, Option<i64>)>,
    start: i64,
    end: i64,
}

impl Log {
    fn random(random: &mut StdRng, has_ascending_times: bool) -> Self {
        let mut log = Self::default();
        let mut time = 1_000_000;
        for _ in 0..random.random_range(0..30) {
            let producer = random.random_bool(0.4).then(|| random.random_range(1..3));
            if let Some(producer) = producer.filter(|it| log.open.contains_key(it) && random.random_bool(0.6)) {
                log.end_transaction(producer, random.random());
                continue;
            }
            if producer.is_none() && random.random_bool(0.3) {
                // Compaction has removed whole batches here. It keeps the last one below an open transaction.
                log.end += [1, 7, 100_000].choose(random).unwrap();
            }
            let records = (0..random.random_range(1..8)).map(|_| {
                time += random.random_range(if has_ascending_times { 0..20 } else { -50..50 });
                random_record(random, time)
            });
            let records = records.collect();
            let codec = Compression::from_id(random.random_range(0..5)).unwrap();
            log.append(records, producer, codec, |_| random.random_bool(0.85));
        }
        log.start = random.random_range(0..=log.stable().min(5));
        log
    }

    fn append(
        &mut self,
        records: Vec<NewRecord>,
        producer: Option<i64>,
        codec: Compression,
        mut survives: impl FnMut(i64) -> bool,
    ) {
        let mut builder = BatchBuilder::new().base_offset(Offset(self.end)).compression(codec);
        if let Some(producer) = producer {
            builder = builder
                .producer(ProducerId(producer), ProducerEpoch(0), 0)
                .transactional(true);
            self.open.entry(producer).or_insert(self.end);
        }
        let original = finished(records.iter().cloned().fold(builder, BatchBuilder::with));
        let mut compacted = BatchBuilder::retaining(&original.header).unwrap();
        for (stored, record) in original.records().unwrap().flatten().zip(records) {
            if survives(stored.offset.0) {
                compacted.retain(&stored);
                self.records.push((stored.offset.0, record, producer));
            }
        }
        self.end = original.header.next_offset().0;
        self.batches.push(finished(compacted));
    }

    fn end_transaction(&mut self, producer: i64, committed: bool) {
        let marker = EndTransactionMarker {
            committed,
            coordinator_epoch: 0,
        };
        let builder = BatchBuilder::end_transaction(ProducerId(producer), ProducerEpoch(0), marker, TimestampMs(5));
        self.batches.push(finished(builder.base_offset(Offset(self.end))));
        let first = self.open.remove(&producer).unwrap();
        self.aborted.extend((!committed).then_some((producer, first..self.end)));
        self.end += 1;
    }

    fn stable(&self) -> i64 {
        self.open.values().copied().min().unwrap_or(self.end)
    }

    fn standing(&self, offset: i64, producer: Option<i64>) -> Standing {
        let has_aborted = |(by, offsets): &(i64, Range<i64>)| Some(*by) == producer && offsets.contains(&offset);
        if producer.is_some() && offset >= self.stable() {
            Standing::Undecided
        } else if self.aborted.iter().any(has_aborted) {
            Standing::Aborted
        } else {
            Standing::Committed
        }
    }

    /// Answers as Kafka does: it cuts the last batch, and only the first partition may exceed its limit.
    fn fetch(&self, ask: &Ask, is_first: bool) -> Result<Fetched, Miss> {
        if ask.from < self.start {
            return Err(Miss::StartsAt(self.start));
        }
        let limit = if ask.is_stable { self.stable() } else { self.end };
        let is_wanted = |it: &&Batch| it.header.last_offset().0 >= ask.from && it.header.base_offset.0 < limit;
        let wanted: Vec<&[u8]> = self.batches.iter().filter(is_wanted).map(|it| &it.bytes[..]).collect();
        let mut bytes = wanted.concat();
        bytes.truncate(ask.max_bytes.max(if is_first { wanted[0].len() } else { 0 }));
        let aborted = self.aborted.iter().filter(|(_, offsets)| offsets.end >= ask.from);
        let aborted = aborted.map(|(producer, offsets)| (offsets.start, *producer));
        Ok(Fetched {
            bytes: bytes.into(),
            aborted: ask.is_stable.then(|| aborted.collect()),
        })
    }
}

fn finished(builder: BatchBuilder) -> Batch {
    Batch::parse(&builder.finish().unwrap()).unwrap()
}

fn random_record(random: &mut StdRng, time: i64) -> NewRecord {
    let city = ["Oslo", "oslo-east", "K\\u00f6ln", "Köln", "a\\/b"]
        .choose(random)
        .unwrap();
    let padding = "x".repeat(if random.random_bool(0.03) { 40_000 } else { 5 });
    let id = random.random_range(0..20);
    let value = format!(r#"{{"pad":"{padding}","to":{{"id":{id},"city":"{city}"}}}}"#);
    let header = RecordHeader {
        key: Bytes::from(*["source", "via"].choose(random).unwrap()),
        value: Some(Bytes::from(*["web", "app"].choose(random).unwrap())),
    };
    NewRecord {
        timestamp: TimestampMs(time),
        key: random
            .random_bool(0.9)
            .then(|| random.random_range(0..30).to_string().into()),
        value: random.random_bool(0.9).then(|| value.into()),
        headers: vec![header],
    }
}

fn text(bytes: Option<&Bytes>) -> String {
    String::from_utf8(bytes.cloned().unwrap_or_default().to_vec()).unwrap()
}

fn field(record: &NewRecord, name: &str) -> Value {
    serde_json::from_str::<Value>(&text(record.value.as_ref())).unwrap_or_default()["to"][name].clone()
}

/// Each search, with a naive test for the same.
type Search = (&'static str, fn(&NewRecord) -> bool);
const SEARCHES: [Search; 10] = [
    ("KÖLN OR is:tombstone", |it| {
        field(it, "city") == "Köln" || it.value.is_none()
    }),
    ("-key:2", |it| !text(it.key.as_ref()).contains('2')),
    ("value.to.id>=9", |it| field(it, "id").as_i64() >= Some(9)),
    ("OSLO", |it| text(it.value.as_ref()).to_lowercase().contains("oslo")),
    ("key:2", |it| text(it.key.as_ref()).contains('2')),
    ("key=2", |it| text(it.key.as_ref()) == "2"),
    ("value.to.city=Köln", |it| field(it, "city") == "Köln"),
    ("value.to.city:a/b", |it| field(it, "city") == "a/b"),
    ("value.to.id=7 web", |it| {
        field(it, "id") == 7 && text(it.headers[0].value.as_ref()) == "web"
    }),
    ("header.via:app", |it| {
        it.headers[0].key == "via" && text(it.headers[0].value.as_ref()) == "app"
    }),
];

fn rules(direction: Direction, search: &str, shows_uncommitted: bool, rows_max: usize) -> Rules {
    Rules {
        direction,
        filter: Arc::new(Filter::parse(search).unwrap()),
        times: ALL_TIMES,
        counting: Counting::Never,
        shows_uncommitted,
        rows_max,
        decoder: None,
        show_as: ShowAs::default(),
        columns: Arc::default(),
        sheet: None,
    }
}

fn scan_of(logs: &[Log], rules: &Rules, origin: Cursor) -> Scan {
    let lanes = (0..).zip(logs).map(|(partition, log)| {
        let end = if rules.shows_uncommitted { log.end } else { log.stable() };
        // The scan learns of the deleted offsets only from a Fetch.
        Lane::new(partition, 0..end, log.stable())
    });
    let listing = Listing {
        origin,
        ..Listing::default()
    };
    Scan::new(rules.clone(), lanes.collect(), listing)
}

/// Runs one page for at most `rounds` rounds. `fails` decides which partitions fail in a round.
fn page(scan: Scan, logs: &[Log], rounds: usize, fails: impl FnMut(i32) -> bool) -> Listing {
    page_in(&HttpMemory::fixed(1 << 30), scan, logs, rounds, fails)
}

fn page_in(
    memory: &HttpMemory,
    mut scan: Scan,
    logs: &[Log],
    rounds: usize,
    mut fails: impl FnMut(i32) -> bool,
) -> Listing {
    for _ in 0..rounds {
        if scan.is_finished() {
            break;
        }
        let mut answers = Answers::new();
        for ask in scan.plan(usize::MAX) {
            let is_first = answers.iter().all(|(_, answer)| answer.is_err());
            let fetched = logs[ask.partition as usize].fetch(&ask, is_first);
            let failure = fails(ask.partition).then(|| Miss::Passing("no leader".to_owned()));
            answers.push((ask, failure.map_or(fetched, Err)));
        }
        let room = memory.room(Purpose::Work);
        room.set(scan_bytes(memory));
        let scanned = scan.take_work().run(&room);
        scan.on_scanned(scanned);
        scan.on_fetched(answers);
    }
    scan.finish()
}

/// The rows of all pages. With `stops`, pages end early and Fetches fail.
fn all_pages(logs: &[Log], rules: &Rules, mut stops: Option<&mut StdRng>) -> Vec<Row> {
    let (mut rows, mut cursor, mut totals) = (Vec::new(), Cursor::default(), Vec::new());
    for _ in 0..10_000 {
        let rounds = stops.as_mut().map_or(1_000, |random| random.random_range(1..12));
        let fails = |_| stops.as_mut().is_some_and(|random| random.random_bool(0.1));
        let listing = page(scan_of(logs, rules, cursor), logs, rounds, fails);
        rows.extend(listing.rows.iter().cloned());
        if !listing.has_offsets_left() && listing.troubles.is_empty() && listing.uncounted_batches == 0 {
            totals.push(rows.len() + listing.counted() as usize);
        }
        if listing.next().is_none() && listing.troubles.is_empty() {
            assert!(totals.iter().all(|total| *total == rows.len()), "{totals:?}");
            return rows;
        }
        assert!(stops.is_some() || listing.rows.len() == rules.rows_max);
        cursor = listing.cursor().to_string().parse().unwrap();
    }
    panic!("the pages don't end");
}

fn check(seed: u64, (search, is_hit): Search) {
    let mut random = StdRng::seed_from_u64(seed);
    let is_orderly = random.random();
    let logs: Vec<Log> = (0..random.random_range(1..5))
        .map(|_| Log::random(&mut random, is_orderly))
        .collect();
    let direction = *[Direction::Forward, Direction::Backward].choose(&mut random).unwrap();
    let mut rules = rules(direction, search, random.random(), random.random_range(1..30));
    rules.counting = *[Counting::Never, Counting::AfterPage].choose(&mut random).unwrap();
    if random.random() {
        let since = 1_000_000 + random.random_range(-200..400);
        rules.times = since..=since + random.random_range(0..400);
    }
    let rows = all_pages(&logs, &rules, (!is_orderly).then_some(&mut random));
    for (partition, log) in (0..).zip(&logs) {
        let hits = log
            .records
            .iter()
            .filter(|(_, record, _)| is_hit(record) && rules.times.contains(&record.timestamp.0));
        let mut expected: Vec<_> = hits
            .map(|(offset, _, by)| (*offset, log.standing(*offset, *by)))
            .collect();
        expected.retain(|(offset, standing)| {
            rules.shows_uncommitted || (*offset < log.stable() && *standing == Standing::Committed)
        });
        let listed = rows.iter().filter(|row| row.partition == partition);
        let mut listed: Vec<_> = listed.map(|row| (row.offset, row.standing)).collect();
        if direction == Direction::Backward {
            listed.reverse();
        }
        // A batch that crosses the log start offset may bring deleted records, as the scan wasn't told that offset.
        listed.retain(|(offset, _)| *offset >= log.start);
        expected.retain(|(offset, _)| *offset >= log.start);
        assert_eq!(listed, expected, "seed {seed}, partition {partition}, {search}");
    }
    let sign = if direction == Direction::Forward { 1 } else { -1 };
    assert!(
        !is_orderly || rows.is_sorted_by_key(|row| sign * row.timestamp),
        "seed {seed}"
    );
}

#[test]
fn pages_have_each_record_once_and_in_order() {
    (0..SEEDS).for_each(|seed| check(seed, ("", |_| true)));
}

#[test]
fn a_search_finds_what_a_naive_scan_finds_wherever_it_stops() {
    (0..SEEDS)
        .zip(SEARCHES.iter().cycle())
        .for_each(|(seed, search)| check(seed, *search));
}

/// A log with one batch for each of these numbers of records.
fn plain_log(batches: &[i64]) -> Log {
    let mut log = Log::default();
    for count in batches {
        let record = |index| NewRecord::new(TimestampMs(log.end + index), "key", "value");
        log.append((0..*count).map(record).collect(), None, Compression::None, |_| true);
    }
    log
}

#[test]
fn a_page_counts_each_unread_record_that_it_has_passed() {
    let logs = [plain_log(&[5, 5])];
    for direction in [Direction::Forward, Direction::Backward] {
        let rest = if direction == Direction::Forward { 7 } else { 3 };
        for (search, origin, count) in [
            ("value.a=zz", "", 10),
            ("value.a=zz", "3", rest),
            ("-value.a=zz", "", 6),
        ] {
            let scan = scan_of(&logs, &rules(direction, search, false, 6), origin.parse().unwrap());
            assert_eq!(
                page(scan, &logs, 100, |_| false).unread,
                Unread([0, count, 0]),
                "{search}, {direction:?}"
            );
        }
    }
}

#[test]
fn a_damaged_batch_is_one_row_and_hides_no_other() {
    let mut log = plain_log(&[1, 3, 1]);
    let mut bytes = log.batches[1].bytes.to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    log.batches[1].bytes = bytes.into();
    let logs = [log];
    for direction in [Direction::Forward, Direction::Backward] {
        for rows_max in 1..4 {
            let rows = all_pages(&logs, &rules(direction, "", false, rows_max), None);
            assert_eq!(
                Vec::from_iter(rows.iter().map(|row| row.content.is_ok())),
                [true, false, true]
            );
            assert!(rows[1].content.as_ref().unwrap_err().contains("offsets 1 to 3"));
        }
    }
}

#[test]
fn a_partition_that_fails_is_reported_and_keeps_its_position() {
    let logs = [plain_log(&[2]), plain_log(&[3])];
    let scan = scan_of(&logs, &rules(Direction::Backward, "", false, 50), Cursor::default());
    let listing = page(scan, &logs, 100, |partition| partition == 1);
    assert_eq!(listing.rows.len(), 2);
    assert_eq!(listing.troubles, BTreeMap::from([(1, "no leader".to_owned())]));
    assert_eq!(listing.cursor().0, BTreeMap::from([(0, 0), (1, 3)]));
}

#[test]
fn the_newest_page_of_a_long_log_takes_one_small_fetch() {
    let logs = [plain_log(&[100; 100])];
    let scan = scan_of(&logs, &rules(Direction::Backward, "", false, 50), Cursor::default());
    let listing = page(scan, &logs, 2, |_| false);
    assert_eq!((listing.rows.len(), listing.rows[0].offset), (50, 9_999));
    assert!(listing.fetched_bytes < 4_000, "{}", listing.fetched_bytes);
}

#[test]
fn a_large_batch_waits_for_memory_and_one_that_never_fits_is_a_row_of_the_search() {
    let mut log = Log::default();
    for bytes in [10, 200_000, 300_000, 10] {
        let record = NewRecord::new(TimestampMs(0), "key", vec![b'x'; bytes]);
        log.append(vec![record], None, Compression::Zstd, |_| true);
    }
    let (logs, memory) = ([log], HttpMemory::of_node(|| 1 << 20));
    let search = || {
        let scan = scan_of(&logs, &rules(Direction::Forward, "x", false, 50), Cursor::default());
        page_in(&memory, scan, &logs, 20, |_| false)
    };
    let others = memory.room(Purpose::Work);
    others.set(600_000);
    let crowded = search();
    assert_eq!((crowded.rows.len(), crowded.next().unwrap().0[&0]), (1, 1));
    drop(others);
    let rows = search().rows;
    assert_eq!(
        Vec::from_iter(rows.iter().map(|row| row.content.is_ok())),
        [true, true, false, true]
    );
    assert!(
        rows[2]
            .content
            .as_ref()
            .unwrap_err()
            .contains("klamm.memory.limit.bytes")
    );
}
