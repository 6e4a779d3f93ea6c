//! A time range has the same records in the console's pages, its download and `klamm consume` as for a plain consumer.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::ensure;
use cluster::{Cluster, ConsoleProcess, TopicSpec, Visitor, wait_until};
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};
use rdkafka::{Message as _, Offset, TopicPartitionList};
use serde_json::Value;

const SECONDS: u64 = 120;
const TIMEOUT: Duration = Duration::from_secs(SECONDS);
const START_MS: i64 = 1_700_000_000_000;
const HOUR_MS: i64 = 3_600_000;
const PARTITIONS: i32 = 3;
const RECORDS: i64 = 900;

/// Places as in `0-12`.
type Places = BTreeSet<String>;

/// The same numbers for the same seed.
struct Dice(u64);

impl Dice {
    fn below(&mut self, end: i64) -> i64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33).cast_signed() % end
    }
}

struct Seen {
    place: String,
    time: i64,
    is_paid: bool,
}

/// Three producers with different clocks write a record a second. A few records are hours early or late.
fn write(cluster: &Cluster, topic: &str, dice: &mut Dice) {
    let producers = ["none", "lz4", "zstd"].map(|codec| {
        let producer: BaseProducer = cluster.client().set("compression.type", codec).create().unwrap();
        (producer, dice.below(120_000))
    });
    for index in 0..RECORDS {
        let (producer, skew) = &producers[dice.below(3) as usize];
        let stray = [8 * HOUR_MS, -HOUR_MS, -200_000].get(dice.below(60) as usize).copied();
        let time = START_MS + index * 1_000 + skew + stray.unwrap_or(0);
        let record = BaseRecord::<(), str>::to(topic).partition(dice.below(PARTITIONS.into()) as i32);
        let value = ["paid", "open"][dice.below(2) as usize];
        producer.send(record.timestamp(time).payload(value)).unwrap();
        if dice.below(40) == 0 {
            producer.flush(TIMEOUT).unwrap();
        }
    }
    for (producer, _) in &producers {
        producer.flush(TIMEOUT).unwrap();
    }
}

fn read_all(cluster: &Cluster, topic: &str) -> Vec<Seen> {
    let consumer: BaseConsumer = cluster.client().set("group.id", "plain").create().unwrap();
    let mut all = TopicPartitionList::new();
    all.add_partition_range(topic, 0, PARTITIONS - 1);
    all.set_all_offsets(Offset::Beginning).unwrap();
    consumer.assign(&all).unwrap();
    let next = |_| {
        let record = consumer.poll(TIMEOUT).unwrap().unwrap();
        Seen {
            place: format!("{}-{}", record.partition(), record.offset()),
            time: record.timestamp().to_millis().unwrap(),
            is_paid: record.payload() == Some(b"paid"),
        }
    };
    (0..RECORDS).map(next).collect()
}

fn in_lines(lines: &str) -> Places {
    let records = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    records
        .map(|it| format!("{}-{}", it["partition"], it["offset"]))
        .collect()
}

/// The rows of all pages, and each page's headline.
fn pages(visitor: &mut Visitor, query: &str) -> (Vec<String>, Vec<String>) {
    let (mut rows, mut headlines, mut path) = (Vec::new(), Vec::new(), format!("/topic?{query}"));
    loop {
        // On a slow machine, a leader may miss the console's time limit. The page then says so.
        let page = wait_until("a whole page", SECONDS, || {
            let page = visitor.get(&format!("{path}&wait=1"))?.body;
            ensure!(!page.contains("The list lacks") && !page.contains("Paused") && !page.contains(" or more"));
            Ok(Some(page))
        });
        let page = page.unwrap();
        let after = |mark, end| {
            page.split(mark)
                .skip(1)
                .map(move |it: &str| it.split(end).next().unwrap().to_owned())
        };
        rows.extend(after("<tr id=\"record-", '"'));
        headlines.extend(after("<summary><strong>", '<'));
        let Some((before, _)) = page.split_once("\" rel=\"next\"") else {
            return (rows, headlines);
        };
        path = before.rsplit("href=\".").next().unwrap().replace("&amp;", "&");
    }
}

#[test]
fn a_time_range_has_the_records_that_a_plain_consumer_finds() {
    let cluster = Cluster::start(1).unwrap();
    let console = ConsoleProcess::start(&cluster.bootstrap(), &[]).unwrap();
    let visitor = &mut console.visitor();
    for seed in 1..=2 {
        let (topic, dice) = (format!("seed-{seed}"), &mut Dice(seed));
        let spec = TopicSpec::new(&topic, PARTITIONS, 1).config("retention.ms", "-1");
        cluster.create_topic(&spec).unwrap();
        write(&cluster, &topic, dice);
        let all = read_all(&cluster, &topic);
        for (has_start, search) in [(true, ""), (true, "paid"), (false, "paid")] {
            let since = START_MS + dice.below(600) * 1_000;
            let until = since + dice.below(400_000);
            let is_in = |it: &&Seen| (!has_start || it.time >= since) && it.time <= until;
            let hits = all.iter().filter(is_in).filter(|it| it.is_paid || search.is_empty());
            let expected: Places = hits.map(|it| it.place.clone()).collect();
            let (mut query, mut command) = (
                format!("name={topic}&until={until}&q={search}"),
                format!("consume {topic} --until {until} --filter-value={search} -o json --timeout=60s"),
            );
            if has_start {
                query.push_str(&format!("&from=time&start={since}"));
                command.push_str(&format!(" --since {since}"));
            }

            let (rows, headlines) = pages(visitor, &query);
            assert_eq!(rows.len(), expected.len(), "{query}");
            assert_eq!(Places::from_iter(rows), expected, "{query}");
            let total = format!("{} ", expected.len());
            assert!(
                !headlines.is_empty() && headlines.iter().all(|it| it.starts_with(&total)),
                "{query}: {headlines:?}"
            );

            let file = wait_until("a complete download", SECONDS, || {
                let reply = visitor.get(&format!("/download?{query}&format=jsonl"))?;
                let name = reply.header("content-disposition").unwrap_or_default();
                ensure!(name.contains(&format!("{topic}.jsonl")), "{name}");
                Ok(Some(reply.body))
            });
            assert_eq!(in_lines(&file.unwrap()), expected, "{query}");

            let printed = cluster.klamm(&Vec::from_iter(command.split(' '))).unwrap();
            assert_eq!(
                in_lines(str::from_utf8(&printed.stdout).unwrap()),
                expected,
                "{command}"
            );
        }
    }
}
