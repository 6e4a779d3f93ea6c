//! `kafka-e2e-latency` (`EndToEndLatency`): sends one record at a time and waits until a consumer has received it.

use std::process::ExitCode;
use std::sync::mpsc::sync_channel;
use std::time::Instant;

use admin::connection::Connection;
use admin::error_advice::is_refused_with;
use admin::topics::{creatable_topic, describe_one};
use anyhow::{Context as _, Result, ensure};
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::error::KafkaError;
use rdkafka::message::{BorrowedMessage, Header, Headers as _, Message as _, OwnedHeaders};
use rdkafka::producer::BaseRecord;
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use terminal::clients::{NO_GROUP, Quiet};
use terminal::output::write_line;
use terminal::relay::CreateClient as _;
use tokio::runtime::Runtime;
use types::ErrorCode;
use wire::messages::CreateTopicsRequest;

use super::client_config::{CLIENT_CONFIG, JavaProperties, PATIENCE};
use super::group_member::{POLL, poll};
use super::latencies::Latencies;
use super::payloads::MAX_RECORD_BYTES;
use super::sender::Sender;
use crate::console::consumer::partitions_of;
use crate::toolkit::connect::BOOTSTRAP_SERVER;
use crate::toolkit::kafka_words::exception;
use crate::toolkit::options::{OptionSpec, Options, optional, value};

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    CLIENT_CONFIG,
    value(
        "topic",
        "topic",
        "A topic without other producers. It is created if needed.",
    ),
    value("num-records", "count", "The number of records."),
    value("producer-acks", "acks", "1 or all."),
    value("record-size", "bytes", "The size of a value."),
    optional("record-key-size", "bytes", "The size of a key."),
    optional("num-headers", "count", "The number of headers in a record."),
    optional("record-header-key-size", "bytes", "The size of a header's key."),
    optional(
        "record-header-size",
        "bytes",
        "The size of a header's value, or -1 for null.",
    ),
];

/// The required options. The deprecated positional arguments give their values in this order.
const REQUIRED: [&str; 5] = [
    "bootstrap-server",
    "topic",
    "num-records",
    "producer-acks",
    "record-size",
];

pub(crate) fn run(options: &Options, runtime: &Runtime) -> Result<ExitCode> {
    let words = options.words();
    if !matches!(words.len(), 5 | 6) || OPTIONS.iter().any(|option| options.has(option.name)) {
        return measure(options, runtime);
    }
    write_line(
        "WARNING: Positional argument usage is deprecated and will be removed in Apache Kafka 5.0. Please use named \
         arguments instead: --bootstrap-server, --topic, --num-records, --producer-acks, --record-size, --command-config",
    )?;
    let named = REQUIRED.into_iter().chain([CLIENT_CONFIG.name]).zip(words);
    let arguments = named.flat_map(|(name, word)| [format!("--{name}"), word.clone()]);
    measure(&Options::parse(OPTIONS, arguments.collect())?, runtime)
}

fn measure(options: &Options, runtime: &Runtime) -> Result<ExitCode> {
    options.require(&REQUIRED)?;
    let topic = options.value("topic")?.unwrap_or_default();
    let acks = options.value("producer-acks")?;
    ensure!(matches!(acks, Some("1" | "all")), "--producer-acks should be 1 or all.");
    let count: i32 = options.number("num-records")?.unwrap_or_default();
    ensure!(count > 0, "Value for --num-records must be a positive integer.");
    let shape = Shape::of(options)?;
    let consumer = consumer_at_end(options, topic, runtime)?;
    let properties = JavaProperties::producer()
        .with_given(options)?
        .with("linger.ms", "0")
        .with("acks", acks);
    let (report, outcomes) = sync_channel(1);
    let sender = Sender::new(properties, topic, runtime, move |(), outcome| {
        drop(report.send(outcome))
    })?;
    let mut latencies = Latencies::new()?;
    for (number, letter) in (0..count).zip(('A'..='Z').cycle()) {
        let text = |size| letter.to_string().repeat(size);
        let (key, value) = (text(shape.key), text(shape.value));
        let (header_key, header_value) = (text(shape.header_key), shape.header_value.map(text));
        let header = Header {
            key: &header_key,
            value: header_value.as_deref().map(str::as_bytes),
        };
        let headers = vec![header; shape.headers];
        let record = BaseRecord::with_opaque_to(topic, Box::new(()))
            .key(key.as_bytes())
            .payload(value.as_bytes())
            .headers(headers.iter().cloned().fold(OwnedHeaders::new(), OwnedHeaders::insert));
        let began = Instant::now();
        sender.send(record);
        let written = outcomes.recv()?.context("a record was not delivered")?;
        let read = receive(&consumer)?;
        let latency = began.elapsed();
        ensure!(
            (read.partition(), read.offset()) == written,
            "the record that was read isn't the one just sent: check that no other producer writes to {topic}"
        );
        let is_same = read.key().unwrap_or_default() == key.as_bytes()
            && read.payload().unwrap_or_default() == value.as_bytes()
            && read
                .headers()
                .into_iter()
                .flat_map(|headers| headers.iter())
                .eq(headers);
        ensure!(is_same, "The message read did not match the message sent");
        if number % 1000 == 0 {
            write_line(&format!("{number}\t{:?}", latency.as_nanos() as f64 / 1e6))?;
        }
        latencies.add(latency);
    }
    let [p50, p99, p999] = [0.5, 0.99, 0.999].map(|quantile| latencies.quantile_ms(quantile));
    write_line(&format!("Avg latency: {:.4} ms", latencies.mean_ms()))?;
    write_line(&format!("Percentiles: 50th = {p50}, 99th = {p99}, 99.9th = {p999}"))?;
    Ok(ExitCode::SUCCESS)
}

/// The sizes of a record's parts, and its number of headers.
struct Shape {
    key: usize,
    value: usize,
    headers: usize,
    header_key: usize,
    header_value: Option<usize>,
}

impl Shape {
    fn of(options: &Options) -> Result<Self> {
        /// librdkafka's consumer can't read a record with more headers than this.
        const MAX_HEADERS: usize = 100_000;
        let size = |name| options.number::<u32>(name).map(|size| size.unwrap_or(0) as usize);
        let has_value = options.value("record-header-size")? != Some("-1");
        let shape = Self {
            key: size("record-key-size")?,
            value: size("record-size")?,
            headers: size("num-headers")?,
            header_key: size("record-header-key-size")?,
            header_value: has_value.then(|| size("record-header-size")).transpose()?,
        };
        ensure!(
            shape.headers <= MAX_HEADERS,
            "a record can have {MAX_HEADERS} headers at most"
        );
        let header_bytes = shape.headers.max(1) * (shape.header_key + shape.header_value.unwrap_or(0));
        ensure!(
            shape.key + shape.value + header_bytes <= MAX_RECORD_BYTES,
            "a record can have {MAX_RECORD_BYTES} bytes at most"
        );
        Ok(shape)
    }
}

/// Creates a consumer and lets it fetch from the end of each partition, so that its startup time isn't measured.
fn consumer_at_end(options: &Options, topic: &str, runtime: &Runtime) -> Result<BaseConsumer<Quiet>> {
    let (connection, config) = JavaProperties::consumer()
        .with_given(options)?
        .with("group.id", NO_GROUP)
        .with("enable.auto.commit", "false")
        .with("enable.partition.eof", "true")
        .with("fetch.min.bytes", "1")
        .reach(runtime)?;
    let consumer: BaseConsumer<Quiet> = connection.create(&config, Quiet::default())?;
    runtime.block_on(create_if_missing(topic, &connection))?;
    let partitions = runtime.block_on(partitions_of(topic, PATIENCE, &connection))?;
    let mut partitions = partitions.with_context(|| format!("{topic} doesn't exist"))?;
    let mut assignment = TopicPartitionList::new();
    for partition in &partitions {
        assignment.add_partition_offset(topic, *partition, Offset::End)?;
    }
    consumer.assign(&assignment)?;
    let began = Instant::now();
    while !partitions.is_empty() {
        ensure!(
            began.elapsed() < PATIENCE,
            "the partitions {partitions:?} of {topic} can't be read"
        );
        if let Some(Err(KafkaError::PartitionEOF(ready))) = consumer.poll(POLL) {
            partitions.retain(|partition| *partition != ready);
        }
    }
    Ok(consumer)
}

async fn create_if_missing(topic: &str, connection: &Connection) -> Result<()> {
    let mut cluster = connection.connect().await?;
    match describe_one(&mut cluster, topic).await {
        Err(error) if is_refused_with(&error, ErrorCode::UnknownTopicOrPartition) => {}
        described => return described.map(drop),
    }
    write_line(&format!(
        "Topic \"{topic}\" does not exist. Will create topic with 1 partition(s) and replication factor = 1"
    ))?;
    let wanted = creatable_topic(topic, Some(1), Some(1), []);
    let request = CreateTopicsRequest::default()
        .with_topics(vec![wanted])
        .with_timeout_ms(connection.timeout_ms());
    for result in cluster.call(&request).await?.topics {
        ensure!(
            result.error_code == 0,
            "Creation of topic {topic} failed: {}",
            exception(result.error_code, result.error_message.as_deref())
        );
    }
    Ok(())
}

fn receive(consumer: &BaseConsumer<Quiet>) -> Result<BorrowedMessage<'_>> {
    let began = Instant::now();
    loop {
        if let Some(record) = poll(consumer, POLL)? {
            return Ok(record);
        }
        ensure!(began.elapsed() < PATIENCE, "poll() timed out before finding a result");
    }
}
