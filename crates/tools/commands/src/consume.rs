//! `klamm consume`: prints records, with or without a group, through librdkafka.
//!
//! Without a group, the consumer assigns the partitions to itself and commits nothing. With a group, it commits the
//! offsets of the printed records, so that the next run continues after them.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::time::Duration;

use admin::clients::{NO_GROUP, Printed, Quiet, is_group_refused, is_passing};
use admin::connection::{CLIENT_ID, Cluster, Connection};
use admin::message_fields::str_bytes;
use admin::output::{Output, note};
use admin::pair::parse_pair;
use admin::stop_signal::StopSignal;
use admin::topics::describe_topics;
use anyhow::{Context as _, Result, anyhow, bail};
use clap::Args;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{CommitMode, Consumer as _, StreamConsumer};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{BorrowedMessage, Message as _};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use tokio::runtime::Runtime;
use wire::messages::FindCoordinatorRequest;

use crate::partition_faults::{TopicHealth, missing_partition};
use crate::record_format::{RecordFormat, json_of};

/// Shortest pause between two checks of partitions that can't be read.
const CHECK_PAUSE_MIN: Duration = Duration::from_millis(100);

/// `klamm consume`.
#[derive(Debug, Args)]
pub struct ConsumeArgs {
    /// The topic
    topic: String,
    /// Start at the oldest record [default: only new records; a group continues at its committed offsets]
    #[arg(long)]
    from_beginning: bool,
    /// Join this consumer group and commit offsets
    #[arg(short, long)]
    group: Option<String>,
    /// Read only this partition; not with --group
    #[arg(short, long, conflicts_with = "group", value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Also print keys, with a tab between key and value
    #[arg(short, long, conflicts_with = "format")]
    key: bool,
    /// How to print a record: %k key, %v value, %t topic, %p partition, %o offset, %T timestamp, %h headers
    #[arg(short, long, value_parser = RecordFormat::parse)]
    format: Option<RecordFormat>,
    /// Stop after this many records
    #[arg(short = 'n', long)]
    max_messages: Option<u64>,
    /// Stop at the end of all partitions
    #[arg(short, long)]
    exit_at_end: bool,
    /// With read_uncommitted, also print the records of open and aborted transactions
    #[arg(long, value_name = "LEVEL", default_value = "read_committed", value_parser = ["read_committed", "read_uncommitted"])]
    isolation_level: String,
    /// Any property of librdkafka; may be given more than once
    #[arg(short = 'X', long = "property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    properties: Vec<(String, String)>,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

impl ConsumeArgs {
    /// Reads records and prints them. Returns the exit code.
    pub fn run(self, runtime: &Runtime) -> Result<ExitCode> {
        runtime.block_on(self.consume())
    }

    async fn consume(self) -> Result<ExitCode> {
        if self.max_messages == Some(0) {
            return Ok(ExitCode::SUCCESS);
        }
        // Connect with Klamm's own client first. It reports an unreachable cluster or a missing topic at once, while
        // librdkafka would keep retrying.
        let mut cluster = self.connection.connect().await?;
        let topic = describe_topics(&mut cluster, std::slice::from_ref(&self.topic)).await?;
        let topic = topic
            .first()
            .ok_or_else(|| anyhow!("the response doesn't contain topic {}; try again", self.topic))?;
        let partitions: Vec<i32> = topic.partitions.iter().map(|partition| partition.partition).collect();
        let leaderless = topic.partitions.iter().filter(|partition| partition.leader.is_none());
        let leaderless: BTreeSet<i32> = leaderless.map(|partition| partition.partition).collect();
        if let Some(missing) = self.partition.and_then(|index| missing_partition(topic, index)) {
            bail!("{missing}");
        }
        for partition in &leaderless {
            if self.partition.is_none_or(|wanted| wanted == *partition) {
                note(&format!(
                    "{}-{partition} has no leader: it can't be read until it has one",
                    self.topic
                ));
            }
        }
        if let Some(group) = &self.group {
            note_missing_coordinator(&mut cluster, group).await;
        }
        drop(cluster);
        let consumer: StreamConsumer<Quiet> = self.connection.create(&self.config(), Quiet::default())?;
        // Fetch metadata first, because librdkafka pauses for half a second when a partition is assigned before its
        // leader is known.
        consumer
            .fetch_metadata(Some(&self.topic), self.connection.timeout())
            .with_context(|| format!("finding the leaders of {} failed", self.topic))?;
        let stop = StopSignal::listen_for_consumer()?;
        self.start(&consumer, &partitions)?;
        let printed = self.print(&consumer, leaderless, &stop).await;
        if self.group.is_some() {
            match consumer.commit_consumer_state(CommitMode::Sync) {
                Ok(()) | Err(KafkaError::ConsumerCommit(RDKafkaErrorCode::NoOffset)) => {}
                Err(error) => note(&format!("warning: the offsets were not committed: {error}")),
            }
        }
        // Ctrl-C is the usual way to end this command. After another signal, a script must see that it was cut short.
        match stop.exit_code() {
            Some(code) if !stop.is_interrupt() => Ok(ExitCode::from(code)),
            Some(_) | None => printed.map(|()| ExitCode::SUCCESS),
        }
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
                if self.from_beginning { "earliest" } else { "latest" },
            )
            .set("enable.partition.eof", self.exit_at_end.to_string())
            .set("isolation.level", &self.isolation_level)
            .set("allow.auto.create.topics", "false")
            .set("socket.timeout.ms", self.connection.timeout_ms().max(1_000).to_string())
            .set("fetch.wait.max.ms", "100");
        for (key, value) in &self.properties {
            config.set(key, value);
        }
        config
    }

    fn start(&self, consumer: &StreamConsumer<Quiet>, partitions: &[i32]) -> Result<()> {
        if self.group.is_some() {
            consumer
                .subscribe(&[&self.topic])
                .with_context(|| format!("can't subscribe to topic {}", self.topic))?;
            return Ok(());
        }
        let wanted: Vec<i32> = match self.partition {
            Some(partition) => vec![partition],
            None => partitions.to_vec(),
        };
        let offset = if self.from_beginning {
            Offset::Beginning
        } else {
            Offset::End
        };
        let mut assignment = TopicPartitionList::with_capacity(wanted.len());
        for partition in wanted {
            assignment
                .add_partition_offset(&self.topic, partition, offset)
                .context("assigning partitions failed")?;
        }
        consumer.assign(&assignment).context("assigning partitions failed")
    }

    /// Prints records until the requested end, or until a stop signal arrives.
    async fn print(
        &self,
        consumer: &StreamConsumer<Quiet>,
        leaderless: BTreeSet<i32>,
        stop: &StopSignal,
    ) -> Result<()> {
        let format = self.format.clone().unwrap_or_else(|| RecordFormat::plain(self.key));
        let mut ended: BTreeSet<i32> = BTreeSet::new();
        let mut gathered = Printed::default();
        let mut printed = 0_u64;
        let mut stuck = std::pin::pin!(self.wait_for_unreadable(consumer, leaderless));
        loop {
            let received = tokio::select! {
                biased;
                // The signal branch must come first. While records keep arriving, later branches are never polled.
                _ = stop.received() => return gathered.flush(consumer),
                received = consumer.recv() => received,
                // No record is waiting, so print the buffered ones before sleeping.
                () = std::future::ready(()), if !gathered.is_empty() => {
                    gathered.flush(consumer)?;
                    continue;
                }
                // librdkafka would wait forever for a missing leader, without an error. So with `--exit-at-end`, this
                // command looks for unreadable partitions itself.
                mut unreadable = &mut stuck, if self.exit_at_end => {
                    let checked = unreadable.keys().copied().collect();
                    unreadable.retain(|partition, _| !ended.contains(partition));
                    if unreadable.is_empty() {
                        stuck.set(self.wait_for_unreadable(consumer, checked));
                        continue;
                    }
                    let faults: Vec<String> = unreadable.into_values().collect();
                    bail!(
                        "{} was not read to its end: {}\n`klamm cluster describe -b {}` shows the state of the cluster",
                        self.topic,
                        faults.join("; "),
                        self.connection.bootstrap()
                    );
                }
            };
            match received {
                Ok(record) => {
                    ended.remove(&record.partition());
                    self.append(&format, &record, gathered.bytes())?;
                    gathered.add(&record, self.group.is_some());
                    printed += 1;
                    if self.max_messages.is_some_and(|limit| printed >= limit) {
                        return gathered.flush(consumer);
                    }
                    if gathered.is_full() {
                        gathered.flush(consumer)?;
                    }
                }
                Err(KafkaError::PartitionEOF(partition)) => {
                    ended.insert(partition);
                    let assigned = consumer.assignment().map_or(0, |assignment| assignment.count());
                    if self.exit_at_end && ended.len() >= assigned {
                        return gathered.flush(consumer);
                    }
                }
                Err(error) if is_passing(&error) => {}
                Err(error) if self.group.is_none() && is_group_refused(&error) => {}
                Err(error) => {
                    gathered.flush(consumer)?;
                    return Err(error).with_context(|| format!("reading {} failed", self.topic));
                }
            }
        }
    }

    /// Waits until assigned partitions are unreadable at two checks in a row, and returns them with the reasons.
    /// `before` has the partitions that were unreadable at the previous check. The checks are one `--timeout` apart.
    async fn wait_for_unreadable(
        &self,
        consumer: &StreamConsumer<Quiet>,
        mut before: BTreeSet<i32>,
    ) -> BTreeMap<i32, String> {
        loop {
            tokio::time::sleep(self.connection.timeout().max(CHECK_PAUSE_MIN)).await;
            // If the request fails, try again at the next check. librdkafka reports unreachable brokers itself.
            let Ok(health) = TopicHealth::ask(&self.connection, &self.topic).await else {
                continue;
            };
            let mut unreadable = health.unreadable();
            let checked = unreadable.keys().copied().collect();
            let assigned = consumer.assignment().unwrap_or_default();
            unreadable.retain(|partition, _| {
                before.contains(partition) && assigned.find_partition(&self.topic, *partition).is_some()
            });
            if !unreadable.is_empty() {
                return unreadable;
            }
            before = checked;
        }
    }

    fn append(&self, format: &RecordFormat, record: &BorrowedMessage<'_>, buffer: &mut Vec<u8>) -> Result<()> {
        if self.output.is_json() {
            serde_json::to_writer(&mut *buffer, &json_of(record))?;
            buffer.push(b'\n');
        } else {
            format.write(record, buffer);
        }
        Ok(())
    }
}

/// Prints why a group has no coordinator, because librdkafka retries without reporting the reason.
async fn note_missing_coordinator(cluster: &mut Cluster, group: &str) {
    let key = str_bytes(group);
    let request = FindCoordinatorRequest::default().with_coordinator_keys(vec![key]);
    let Ok(response) = cluster.call(&request).await else {
        return;
    };
    let refused = response.coordinators.iter().find(|found| found.error_code != 0);
    if let Some(reason) = refused.and_then(|found| found.error_message.as_deref()) {
        note(&format!("group {group} has no coordinator yet: {reason}"));
    }
}
