//! Log collection: many files go to one topic, which is searched by time.
//!
//! The key of a record is the file's name, so the lines of a file keep their order. Its timestamp is the time in the
//! line. The broker indexes timestamps, so a search skips the older part of each partition.

#![expect(clippy::print_stdout, reason = "the example prints its steps")]

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use chrono::DateTime;
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::{ClientConfig, Message, Offset, TopicPartitionList};

const PARTITIONS: i32 = 3;
const TIMEOUT: Duration = Duration::from_secs(60);
const HOSTS: [&str; 6] = ["api-1", "api-2", "db-1", "db-2", "web-1", "web-2"];

/// Sends the lines of all files in the folder. Returns their number when all are acknowledged.
async fn collect(producer: &FutureProducer, topic: &str, folder: &Path) -> Result<usize> {
    let mut sent = 0;
    for file in fs::read_dir(folder)? {
        let file = file?;
        let (name, text) = (file.file_name(), fs::read_to_string(file.path())?);
        // Many lines are in flight together, so that the producer can batch them.
        for lines in text.lines().collect::<Vec<_>>().chunks(1000) {
            let mut deliveries = Vec::new();
            for &line in lines {
                let record = FutureRecord::to(topic).key(name.as_encoded_bytes()).payload(line);
                let delivery = producer.send_result(record.timestamp(time_of(line)?));
                deliveries.push(delivery.map_err(|(error, _)| error)?);
            }
            for delivery in deliveries {
                delivery.await?.map_err(|(error, _)| error)?;
                sent += 1;
            }
        }
    }
    Ok(sent)
}

/// Returns the lines of a period in the order of time, and the number of records that were read for them.
fn search(cluster: &ClientConfig, topic: &str, period: Range<i64>) -> Result<(Vec<String>, usize)> {
    let consumer: BaseConsumer = cluster
        .clone()
        .set("group.id", "unused") // The client requires one. A search joins no group and commits no offsets.
        .set("enable.auto.commit", "false")
        .set("enable.partition.eof", "true")
        .create()?;
    // The client takes the timestamp in place of the offset. The broker returns the first offset at or after that time.
    let mut times = TopicPartitionList::new();
    for partition in 0..PARTITIONS {
        times.add_partition_offset(topic, partition, Offset::Offset(period.start))?;
    }
    consumer.assign(&consumer.offsets_for_times(times, TIMEOUT)?)?;

    // A file can arrive late, so a line of the period can follow newer lines. The search must read to the end.
    let mut unfinished: BTreeSet<i32> = (0..PARTITIONS).collect();
    let (mut lines, mut read) = (Vec::new(), 0);
    while !unfinished.is_empty() {
        let polled = consumer.poll(TIMEOUT).context("the cluster doesn't answer")?;
        if let Err(KafkaError::PartitionEOF(partition)) = polled {
            unfinished.remove(&partition);
            continue;
        }
        let record = polled?;
        read += 1;
        if let Some(time) = record.timestamp().to_millis().filter(|time| period.contains(time)) {
            lines.push((
                time,
                String::from_utf8_lossy(record.payload().unwrap_or_default()).into_owned(),
            ));
        }
    }
    lines.sort();
    Ok((lines.into_iter().map(|(_, line)| line).collect(), read))
}

/// The time at the start of a line, in milliseconds since 1970.
fn time_of(line: &str) -> Result<i64> {
    let time = line.split_once(' ').map_or(line, |(time, _)| time);
    Ok(DateTime::parse_from_rfc3339(time)?.timestamp_millis())
}

fn log_line(host: &str, hour: u32, minute: u32) -> String {
    let requests = 100 + hour * minute;
    format!("2025-03-01T{hour:02}:{minute:02}:00Z {host} served {requests} requests")
}

async fn demonstrate(cluster: &ClientConfig, topic: &str) -> Result<()> {
    let producer: FutureProducer = cluster
        .clone()
        .set("enable.idempotence", "true") // A retry neither repeats nor reorders lines.
        .set("compression.type", "zstd")
        .create()?;

    println!("Six hosts log a line every minute for a day. Their files are collected every hour.");
    let mut sent = 0;
    for hour in 0..24 {
        let folder = tempfile::tempdir()?;
        for host in HOSTS {
            let text: String = (0..60).map(|minute| log_line(host, hour, minute) + "\n").collect();
            fs::write(folder.path().join(format!("{host}.log")), text)?;
        }
        sent += collect(&producer, topic, folder.path()).await?;
    }

    println!("A search for the two minutes from 22:59:");
    let period = time_of("2025-03-01T22:59:00Z")?..time_of("2025-03-01T23:01:00Z")?;
    let (lines, read) = search(cluster, topic, period)?;
    for line in &lines {
        println!("    {line}");
    }
    let expected = [(22, 59), (23, 0)].map(|(hour, minute)| HOSTS.map(|host| log_line(host, hour, minute)));
    ensure!(lines == expected.concat(), "expected these lines: {expected:#?}");
    println!("  ok lines found: {}", lines.len());
    ensure!(
        read <= sent * 2 / 24,
        "read {read} records, more than the last two hours have"
    );
    println!("  ok records read: {read} of {sent}");
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let bootstrap = env::var_os("KLAMM_BOOTSTRAP").unwrap_or("127.0.0.1:9092".into());
    let mut cluster = ClientConfig::new();
    cluster.set("bootstrap.servers", bootstrap.to_string_lossy());

    let topic = format!("logs-{}", UNIX_EPOCH.elapsed()?.as_micros());
    // -1 is the cluster's default replication factor. Retention is off, because it would delete lines as old as these.
    let new_topic = NewTopic::new(&topic, PARTITIONS, TopicReplication::Fixed(-1)).set("retention.ms", "-1");
    let admin: AdminClient<_> = cluster.create()?;
    for created in admin.create_topics([&new_topic], &AdminOptions::new()).await? {
        created.map_err(|(_, code)| code)?;
    }
    let result = demonstrate(&cluster, &topic).await;
    admin.delete_topics(&[&topic], &AdminOptions::new()).await?;
    result
}
