//! `klamm consume`: prints records, with or without a group, through librdkafka.
//!
//! Without a group, the consumer assigns the partitions to itself and commits nothing. With a group, it commits the
//! offsets of the printed records, so that the next run continues after them. `--share` uses Klamm's own share
//! consumer instead of librdkafka.

use std::ops::RangeInclusive;
use std::process::ExitCode;

use admin::connection::{CLIENT_ID, Cluster};
use admin::groups::TopicPartition;
use admin::message_fields::str_bytes;
use admin::topics::{TopicDescription, describe_topics};
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::Args;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{Consumer as _, StreamConsumer};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use terminal::clients::{FULL_QUEUE_PAUSE_MS, NO_GROUP, Quiet, RawHeaders, is_group_refused};
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note};
use terminal::pair::parse_pair;
use terminal::relay::CreateClient as _;
use terminal::stop_signal::StopSignal;
use tokio::runtime::Runtime;
use types::{ErrorCode, shell};
use wire::messages::FindCoordinatorRequest;

use super::advice::{note_older_records, with_group_type};
use super::decoding::Decoding;
use super::filter::Filter;
use super::last::print_last;
use super::queue::{Acknowledgement, take_from_queue};
use super::start::Start;
use super::stream::Stream;
use crate::partition_faults::missing_partition;
use crate::record_format::{RecordFormat, json_of, write_json};
use crate::record_time::RecordTime;

/// The broker decides which records a share group gets. A filter would accept records that nobody has seen.
const NOT_WITH_SHARE: [&str; 10] = [
    "offset",
    "since",
    "until",
    "last",
    "partition",
    "isolation_level",
    "filter",
    "filter_key",
    "filter_value",
    "filter_header",
];

/// `klamm consume`.
#[derive(Debug, Args)]
pub struct ConsumeArgs {
    /// The topics
    #[arg(required = true, value_name = "TOPIC")]
    pub(super) topics: Vec<String>,
    /// Start at the oldest record [default: only new records; a group continues at its committed offsets]
    #[arg(long, group = "start")]
    from_beginning: bool,
    /// Start at this offset in each partition; a negative one counts back from the end
    #[arg(long, group = "start", conflicts_with = "group", allow_negative_numbers = true)]
    offset: Option<i64>,
    /// Only records with this timestamp or a later one: an age as in 10m, 2026-01-31T12:00 (UTC, or add a zone), or milliseconds since 1970
    #[arg(long, value_name = "TIME", group = "start", conflicts_with = "group")]
    #[arg(allow_hyphen_values = true, value_parser = RecordTime::parse_start)]
    since: Option<RecordTime>,
    /// Only records with this timestamp or an earlier one. Reads to the end and stops, because a record may have arrived
    /// late. Without another start, reads from the beginning
    #[arg(long, value_name = "TIME", conflicts_with = "group")]
    #[arg(allow_hyphen_values = true, value_parser = RecordTime::parse)]
    until: Option<RecordTime>,
    /// Print the last N records, and stop. Within a partition the offsets decide, and between partitions the timestamps
    #[arg(long, value_name = "N", group = "start", conflicts_with = "group")]
    last: Option<u32>,
    /// Join this consumer group and commit offsets
    #[arg(short, long)]
    pub(super) group: Option<String>,
    /// Make --group a share group, which takes records as from a queue. A record is acknowledged after it was printed.
    /// The group's configuration sets the start and the isolation level. Not with filters
    #[arg(long, requires = "group", conflicts_with_all = NOT_WITH_SHARE)]
    share: bool,
    /// With --share: what happens to a printed record [default: accept]
    #[arg(long, value_enum, value_name = "HOW", requires = "share")]
    pub(super) acknowledge: Option<Acknowledgement>,
    /// Read only this partition; not with --group
    #[arg(short, long, conflicts_with = "group", value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Also print keys, with a tab between key and value
    #[arg(short, long, conflicts_with = "format")]
    key: bool,
    /// How to print a record: %k key, %v value, %t topic, %p partition, %o offset, %T timestamp, %h headers.
    /// A newline is added unless the format ends with one
    #[arg(short, long, value_parser = RecordFormat::parse)]
    format: Option<RecordFormat>,
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    decoding: Decoding,
    /// Stop after printing this many records
    #[arg(short = 'n', long)]
    pub(super) max_messages: Option<u64>,
    /// Stop at the end of all partitions; the topics are then read one after the other. With --share: stop when
    /// the group has finished every record
    #[arg(short, long)]
    pub(super) exit_at_end: bool,
    /// With read_uncommitted, also print the records of open and aborted transactions
    #[arg(long, value_name = "LEVEL", default_value = "read_committed", value_parser = ["read_committed", "read_uncommitted"])]
    isolation_level: String,
    /// A property of librdkafka, or one for TLS or SASL as in --command-config; may be given more than once
    #[arg(short = 'X', long = "property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    properties: Vec<(String, String)>,
    #[command(flatten)]
    pub(super) connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl ConsumeArgs {
    /// Reads records and prints them. Returns the exit code.
    pub fn run(mut self, runtime: &Runtime) -> Result<ExitCode> {
        self.connection.take_security(&mut self.properties)?;
        self.exit_at_end |= self.until.is_some();
        ensure!(!self.times().is_empty(), "--until is before --since");
        if let Some(group) = self.share_group() {
            ensure!(
                !self.from_beginning,
                "--from-beginning can't be used with --share, because the start belongs to the group\n\
                 `klamm group reset-offsets {} --share --topic TOPIC --to-earliest --execute` sets it",
                shell::name(group)
            );
            if let Some((key, _)) = self.properties.first() {
                bail!("-X {key} can't be used with --share, which takes only properties for TLS and SASL");
            }
        }
        runtime.block_on(self.consume())
    }

    pub(super) fn share_group(&self) -> Option<&str> {
        self.group.as_deref().filter(|_| self.share)
    }

    /// The timestamps to print. The offset for `--since` alone would also bring older records that arrived late.
    fn times(&self) -> RangeInclusive<i64> {
        let (since, until) = (self.since.as_ref(), self.until.as_ref());
        // 0 stands for the beginning, also of records without a timestamp.
        since.map(|it| it.ms).filter(|ms| *ms > 0).unwrap_or(i64::MIN)..=until.map_or(i64::MAX, |it| it.ms)
    }

    async fn consume(mut self) -> Result<ExitCode> {
        if self.max_messages == Some(0) || self.last == Some(0) {
            return Ok(ExitCode::SUCCESS);
        }
        // Connect with Klamm's own client first. It reports an unreachable cluster or a missing topic at once, while
        // librdkafka would keep retrying.
        let mut cluster = self.connection.connect().await?;
        let topics = describe_topics(&mut cluster, &self.topics).await?;
        let (places, leaderless) = self.partitions_of(&topics)?;
        if let Some(group) = &self.group {
            check_coordinator(&mut cluster, group).await?;
        }
        drop(cluster);
        for (option, time) in [("--since", &self.since), ("--until", &self.until)] {
            // Unlike a reset, reading other records does no harm.
            if let Some(time) = time
                && let Err(doubt) = time.check(option, &self.connection, &places).await
            {
                note(&format!("warning: {doubt:#}"));
            }
        }
        self.decoding.start(&self.connection).await?;
        if let Some(count) = self.last {
            print_last(&self, &places, count).await?;
            self.warn_of_unread();
            self.decoding.check()?;
            return Ok(ExitCode::SUCCESS);
        }
        let stop = StopSignal::listen_for_consumer()?;
        let advice = async {
            if self.start() == Start::End && self.properties.iter().all(|(key, _)| key != "auto.offset.reset") {
                note_older_records(&self, &places).await;
            }
        };
        let reading = Box::pin(async {
            match self.share_group() {
                Some(group) => take_from_queue(&self, group, &places, &stop).await,
                None => Stream::new(&self, &stop, leaderless).read(&places).await,
            }
        });
        // The advice must see a group before it has read. Without a group, it must not delay the start.
        let printed = if self.group.is_some() {
            advice.await;
            reading.await
        } else {
            tokio::join!(reading, advice).0
        };
        self.warn_of_unread();
        let printed = match printed {
            Err(error) if !stop.requested() => Err(with_group_type(&self, error).await),
            other => other,
        };
        // Ctrl-C is the usual way to end this command. After another signal, a script must see that it was cut short.
        match stop.exit_code() {
            Some(code) if !stop.is_interrupt() => Ok(ExitCode::from(code)),
            Some(_) | None => printed.and(self.decoding.check()).map(|()| ExitCode::SUCCESS),
        }
    }

    fn warn_of_unread(&self) {
        if let Some(warning) = self.filter.warning() {
            note(&warning);
        }
    }

    /// The partitions to read, sorted, and those among them that have no leader.
    fn partitions_of(&self, topics: &[TopicDescription]) -> Result<(Vec<TopicPartition>, Vec<TopicPartition>)> {
        let (mut places, mut leaderless) = (Vec::new(), Vec::new());
        let needs_offsets = self.offset.is_some() || self.since.is_some() || self.last.is_some();
        for topic in topics {
            if let Some(missing) = self.partition.and_then(|index| missing_partition(topic, index)) {
                bail!("{missing}");
            }
            for partition in &topic.partitions {
                let (name, index) = (&topic.topic, partition.partition);
                if self.partition.is_some_and(|wanted| wanted != index) {
                    continue;
                }
                if partition.leader.is_none() {
                    let fault = format!("{name}-{index} has no leader: it can't be read until it has one");
                    ensure!(!needs_offsets, fault);
                    note(&fault);
                    leaderless.push((name.clone(), index));
                }
                places.push((name.clone(), index));
            }
        }
        if let Some(name) = self
            .topics
            .iter()
            .find(|name| places.iter().all(|(topic, _)| topic != *name))
        {
            bail!("the response doesn't contain topic {name}; try again");
        }
        Ok((places, leaderless))
    }

    pub(super) fn start(&self) -> Start {
        match (self.offset, &self.since) {
            (Some(offset), _) => Start::Offset(offset),
            (None, Some(time)) => Start::Time(time.ms),
            (None, None) if self.from_beginning || self.last.is_some() || self.until.is_some() => Start::Beginning,
            (None, None) => Start::End,
        }
    }

    /// A consumer that knows the leaders of these partitions.
    pub(super) fn consumer(&self, places: &[TopicPartition]) -> Result<StreamConsumer<Quiet>> {
        let consumer: StreamConsumer<Quiet> = self.connection.create(&self.config(), Quiet::default())?;
        // Fetch metadata first, because librdkafka pauses for half a second when a partition is assigned before its
        // leader is known.
        for topic in topics_of(places) {
            consumer
                .fetch_metadata(Some(topic), self.connection.timeout())
                .with_context(|| format!("finding the leaders of {topic} failed"))?;
        }
        Ok(consumer)
    }

    /// An error of the consumer, with the missing ACL if that is the cause.
    pub(super) fn explain(&self, error: KafkaError) -> anyhow::Error {
        let failed = format!("reading {} failed", self.topics.join(", "));
        match &self.group {
            Some(group) if is_group_refused(&error) => missing_group_acl(group),
            _ if error.rdkafka_error_code() == Some(RDKafkaErrorCode::TopicAuthorizationFailed) => anyhow!(
                "{failed}: {error}\nthe user needs READ on the topic: `klamm acl allow USER read --topic TOPIC` allows it"
            ),
            _ => anyhow::Error::new(error).context(failed),
        }
    }

    pub(super) fn record_format(&self) -> RecordFormat {
        self.format.clone().unwrap_or_else(|| RecordFormat::plain(self.key))
    }

    fn config(&self) -> ClientConfig {
        let mut config = ClientConfig::new();
        config
            .set("bootstrap.servers", self.connection.bootstrap())
            .set("client.id", CLIENT_ID)
            .set("group.id", self.group.as_deref().unwrap_or(NO_GROUP))
            .set("enable.auto.commit", self.group.is_some().to_string())
            // Only the offsets of printed records are committed.
            .set("enable.auto.offset.store", "false")
            .set(
                "auto.offset.reset",
                if self.start() == Start::End {
                    "latest"
                } else {
                    "earliest"
                },
            )
            .set(
                "enable.partition.eof",
                (self.exit_at_end || self.last.is_some()).to_string(),
            )
            .set("isolation.level", &self.isolation_level)
            .set("allow.auto.create.topics", "false")
            .set("socket.timeout.ms", self.connection.timeout_ms().max(1_000).to_string())
            .set("fetch.queue.backoff.ms", FULL_QUEUE_PAUSE_MS)
            .set("fetch.wait.max.ms", "100");
        for (key, value) in &self.properties {
            config.set(key, value);
        }
        config
    }

    /// Appends the record if it passes the filters, and returns whether it has.
    pub(super) async fn append(
        &self,
        format: &RecordFormat,
        record: &impl RawHeaders,
        delivery_count: Option<i16>,
        buffer: &mut Vec<u8>,
    ) -> Result<bool> {
        if !self.times().contains(&record.timestamp().to_millis().unwrap_or(-1)) {
            return Ok(false);
        }
        let parts = self.decoding.parts(record).await;
        // A group would commit the record, and its next run wouldn't print it again.
        if self.group.is_some() {
            self.decoding.check()?;
        }
        if !self.filter.matches(record, &parts) {
            return Ok(false);
        }
        if self.output.is_json() {
            let mut json = json_of(record);
            if let Some((object, count)) = json.as_object_mut().zip(delivery_count) {
                object.insert("deliveryCount".to_owned(), count.into());
            }
            write_json(&json, &parts, buffer)?;
        } else {
            format.write(record, &parts, buffer);
        }
        Ok(true)
    }
}

/// The topics of sorted partitions.
pub(super) fn topics_of(places: &[TopicPartition]) -> Vec<&str> {
    let mut topics: Vec<&str> = places.iter().map(|(topic, _)| topic.as_str()).collect();
    topics.dedup();
    topics
}

/// Says why a group has no coordinator, because librdkafka retries without reporting the reason.
async fn check_coordinator(cluster: &mut Cluster, group: &str) -> Result<()> {
    let request = FindCoordinatorRequest::default().with_coordinator_keys(vec![str_bytes(group)]);
    let Ok(response) = cluster.call(&request).await else {
        return Ok(());
    };
    let refused = response.coordinators.iter().find(|found| found.error_code != 0);
    if refused.is_some_and(|found| found.error_code == ErrorCode::GroupAuthorizationFailed.code()) {
        return Err(missing_group_acl(group));
    }
    if let Some(reason) = refused.and_then(|found| found.error_message.as_deref()) {
        note(&format!("group {group} has no coordinator yet: {reason}"));
    }
    Ok(())
}

fn missing_group_acl(group: &str) -> anyhow::Error {
    anyhow!(
        "joining group {group} failed with GROUP_AUTHORIZATION_FAILED\n\
         the user needs READ on the group: `klamm acl allow USER read --group {}` allows it",
        shell::name(group)
    )
}
