//! `klamm produce`: writes its arguments or the lines of standard input as records, through librdkafka's idempotent
//! producer.
//!
//! The exit code is 0 only when every record was acknowledged.

use std::path::PathBuf;
use std::sync::Once;
use std::time::Duration;
use std::{fs, io};

use admin::brokers::Brokers;
use admin::connection::CLIENT_ID;
use admin::printable::printable;
use admin::schemas::recent_misfits;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::{Args, ValueEnum};
use rdkafka::config::ClientConfig;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::Header;
use rdkafka::producer::{BaseRecord, Producer as _, ThreadedProducer};
use terminal::clients::{CODECS, Deliveries, InputLines, enqueue, flush};
use terminal::connection_options::ConnectionArgs;
use terminal::output::note;
use terminal::pair::parse_pair;
use terminal::relay::CreateClient as _;
use tokio::runtime::Runtime;

use super::encoding::Encoding;
use super::input::{Input, Record};
use super::tombstones::Tombstones;
use super::topic_rules::TopicRules;
use crate::partition_faults::{TopicHealth, explain_failed_write};

/// Which acknowledgement a record waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Acks {
    /// No acknowledgement: a lost record isn't noticed.
    #[value(name = "0")]
    None,
    /// An acknowledgement from the leader.
    #[value(name = "1")]
    Leader,
    /// An acknowledgement from all in-sync replicas.
    #[value(name = "all", alias = "-1")]
    All,
}

/// `klamm produce`.
#[derive(Debug, Args)]
pub struct ProduceArgs {
    /// The topic
    topic: String,
    /// Records to write [default: the lines of standard input]
    #[arg(value_name = "RECORD")]
    records: Vec<String>,
    /// Write this file as one record, or all of standard input for /dev/stdin; may be given more than once
    #[arg(long = "file", value_name = "FILE", conflicts_with_all = ["records", "key_separator", "tombstone"])]
    files: Vec<PathBuf>,
    #[command(flatten)]
    input: Input,
    #[command(flatten)]
    encoding: Encoding,
    /// The partition [default: by the key's hash, as in Java's client, or random without a key. In a compacted
    /// topic, a tombstone goes to each partition that has its key]
    #[arg(short, long, value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// A header for every record; may be given more than once
    #[arg(short = 'H', long = "header", value_name = "NAME=VALUE", value_parser = parse_pair)]
    headers: Vec<(String, String)>,
    /// Which acknowledgement a record waits for
    #[arg(long, value_enum, default_value = "all")]
    acks: Acks,
    /// Compression of the batches
    #[arg(short = 'z', long, value_parser = CODECS, default_value = "none")]
    compression: String,
    /// A property of librdkafka, or one for TLS or SASL as in --command-config; may be given more than once
    #[arg(short = 'X', long = "property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    properties: Vec<(String, String)>,
    /// Print partition and offset of every record
    #[arg(short, long)]
    verbose: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[arg(skip)]
    rules: TopicRules,
}

impl ProduceArgs {
    /// Writes the records and waits for their acknowledgements.
    ///
    /// The command first connects with Klamm's own client, which reports an unreachable cluster at once. Only that
    /// client uses `runtime`, because librdkafka has its own threads and standard input is read with blocking calls.
    pub fn run(mut self, runtime: &Runtime) -> Result<()> {
        if let Some(warning) = self.input.check(!self.records.is_empty())? {
            note(&warning);
        }
        self.connection.take_security(&mut self.properties)?;
        let mut cluster = runtime.block_on(self.connection.connect())?;
        self.rules = runtime.block_on(TopicRules::ask(&mut cluster, &self.topic, self.input.has_timestamps()))?;
        drop(cluster);
        runtime.block_on(self.encoding.start(&self.connection, &self.topic))?;
        let context = Deliveries::new(self.verbose);
        let producer: ThreadedProducer<Deliveries> = self.connection.create(&self.config(), context)?;
        let sent = self.send_all(&producer, &Tombstones::new(runtime, &self.connection, &self.topic));
        producer.context().hide_errors();
        // Each record is acknowledged or fails within its timeout. The extra time lets the delivery callbacks finish.
        let patience = self.connection.timeout().saturating_mul(2) + Duration::from_secs(1);
        let flushed = flush(&producer, patience);
        let deliveries = producer.context();
        let (delivered, failed) = (deliveries.delivered(), deliveries.failed());
        // After a fatal error, such as a refused producer id, the records' errors are only its effects.
        let fatal = producer.client().fatal_error().map(|(code, _)| code);
        if failed > 0 {
            let code = deliveries.take_refusal().or(fatal).or(deliveries.first_error());
            bail!(
                "{failed} of {} records were not written to {}{}",
                failed + delivered,
                self.topic,
                runtime.block_on(self.explain_failure(code))
            );
        }
        flushed.with_context(|| {
            format!(
                "records to {} are still unacknowledged; they may have been written",
                self.topic
            )
        })?;
        sent.map_err(|error| {
            // librdkafka may refuse a record without sending it, for example if its partition is unknown. In that case,
            // look for the cause in the topic's state.
            let written = format!("records written to {} before this error: {delivered}", self.topic);
            match code_of(&error) {
                Some(code) => {
                    let cause = runtime.block_on(self.explain_failure(Some(fatal.unwrap_or(code))));
                    anyhow!("{error} ({written}){cause}")
                }
                None => anyhow!("{error:#} ({written})"),
            }
        })
    }

    /// Asks the cluster why the writes failed, because librdkafka reports only a code or a timeout.
    async fn explain_failure(&self, code: Option<RDKafkaErrorCode>) -> String {
        if code == Some(RDKafkaErrorCode::InvalidRecord)
            && let Some(misfit) = self.explain_misfit().await
        {
            return misfit;
        }
        if let Some(code) = code
            && let Some(cause) = self.rules.explain(&self.connection, &self.topic, code).await
        {
            return format!(": {cause}");
        }
        let health = TopicHealth::ask(&self.connection, &self.topic).await;
        let faults = health.map(|health| health.write_faults(self.partition, self.acks == Acks::All));
        let reported = code
            .map(|code| format!("\nlibrdkafka reports {code}"))
            .unwrap_or_default();
        format!("{}{reported}", explain_failed_write(&self.connection, faults))
    }

    /// Asks the brokers for the reason of a refusal by the topic's schema, because librdkafka drops it.
    async fn explain_misfit(&self) -> Option<String> {
        let mut brokers = Brokers::reach(&self.connection).await.ok()?;
        let (misfits, _) = recent_misfits(&mut brokers, &self.topic).await.ok()?;
        let newest = misfits.iter().find(|it| it.is_refused && it.client_id == CLIENT_ID)?;
        Some(format!(
            "\nthe topic's last refusal of this command: {}\n--schema and --key-schema write JSON with the topic's schemas",
            printable(&newest.reason)
        ))
    }

    /// Sends all records, and stops at the first one that can't be parsed.
    fn send_all(&self, producer: &ThreadedProducer<Deliveries>, tombstones: &Tombstones<'_>) -> Result<()> {
        // A pipe may stay open for days, so until it ends, its errors are printed as they come.
        let reads_lines = self.records.is_empty() && self.files.is_empty();
        if !reads_lines {
            producer.context().hide_errors();
        }
        // Returns false for a blank line, which has no record.
        let send = |given: Option<Record>| -> Result<bool> {
            let Some(given) = given else { return Ok(false) };
            let Some(record) = self.encoding.encoded(given)? else {
                return Ok(false);
            };
            self.send(producer, tombstones, &record).map(|()| true)
        };
        if let Some(record) = self.input.only_record() {
            return send(Some(record)).map(drop);
        }
        let send_line = |line| send(self.input.record(line)?);
        if reads_lines {
            let mut lines = InputLines::new(io::stdin().lock());
            let mut has_returns = false;
            while let Some((number, line)) = lines.next_line()? {
                has_returns = number == 1 && line.contains(&b'\r');
                send_line(line).with_context(|| format!("line {number}"))?;
            }
            if has_returns {
                note("standard input has carriage returns and no line feed: it was written as one record");
            }
        }
        for file in &self.files {
            let content = fs::read(file).with_context(|| format!("can't read {}", file.display()))?;
            let is_sent = send_line(content).with_context(|| file.display().to_string())?;
            ensure!(is_sent, "{} is blank, so it has no record", file.display());
        }
        for (at, record) in self.records.iter().enumerate() {
            send_line(record.clone().into_bytes()).with_context(|| format!("record {}", at + 1))?;
        }
        Ok(())
    }

    fn config(&self) -> ClientConfig {
        let mut config = ClientConfig::new();
        let acks = match self.acks {
            Acks::None => "0",
            Acks::Leader => "1",
            Acks::All => "all",
        };
        config
            .set("bootstrap.servers", self.connection.bootstrap())
            .set("client.id", CLIENT_ID)
            .set("acks", acks)
            // Kafka's idempotent producer needs acks=all.
            .set("enable.idempotence", (self.acks == Acks::All).to_string())
            .set("compression.codec", &self.compression)
            .set("partitioner", "murmur2_random")
            .set("message.timeout.ms", self.connection.timeout_ms().to_string())
            .set("socket.timeout.ms", self.connection.timeout_ms().max(1_000).to_string())
            .set(
                "topic.metadata.propagation.max.ms",
                (self.connection.timeout_ms() / 2).to_string(),
            )
            .set("retry.backoff.ms", "50")
            .set("linger.ms", "5");
        self.rules.configure(&mut config);
        for (key, value) in &self.properties {
            config.set(key, value);
        }
        config
    }

    fn send(&self, producer: &ThreadedProducer<Deliveries>, tombstones: &Tombstones<'_>, given: &Record) -> Result<()> {
        self.rules.check(given)?;
        let named = self.partition.or(given.partition);
        let is_placed = named.is_some() || self.properties.iter().any(|(name, _)| name.ends_with("partitioner"));
        let found = if is_placed || !self.rules.may_be_compacted() {
            Vec::new()
        } else {
            tombstones.partitions(given)?
        };
        if found.is_empty() {
            return self.send_to(producer, given, named);
        }
        found
            .into_iter()
            .try_for_each(|partition| self.send_to(producer, given, Some(partition)))
    }

    fn send_to(&self, producer: &ThreadedProducer<Deliveries>, given: &Record, partition: Option<i32>) -> Result<()> {
        let mut record: BaseRecord<'_, [u8], [u8]> = BaseRecord::to(&self.topic);
        record.key = given.key.as_deref();
        record.payload = given.value.as_deref();
        record.partition = partition;
        record.timestamp = given.timestamp.as_ref().map(|time| time.ms);
        if record.timestamp == Some(0) {
            static WARNING: Once = Once::new();
            WARNING.call_once(|| note("warning: librdkafka replaces the timestamp 0 with the current time"));
        }
        let own = given.headers.iter().map(|(key, value)| (key, value.as_deref()));
        let added = self.headers.iter().map(|(key, value)| (key, Some(value.as_bytes())));
        for (key, value) in own.chain(added) {
            let headers = record.headers.take().unwrap_or_default();
            record.headers = Some(headers.insert(Header { key, value }));
        }
        enqueue(producer, record).map_err(|error| match code_of(&error) {
            // librdkafka's text blames the broker.
            Some(RDKafkaErrorCode::MessageSizeTooLarge) => {
                let bytes = given.key.iter().chain(&given.value).map(Vec::len).sum();
                anyhow!(self.rules.too_large(&self.topic, bytes))
            }
            _ => error,
        })
    }
}

fn code_of(error: &anyhow::Error) -> Option<RDKafkaErrorCode> {
    error.downcast_ref::<KafkaError>()?.rdkafka_error_code()
}
