//! `kafka-verifiable-consumer` (`VerifiableConsumer`).

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use admin::json_text::object;
use anyhow::{Result, bail};
use parking_lot::Mutex;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer as _, Rebalance};
use rdkafka::message::{BorrowedMessage, Message as _};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use terminal::output::note;
use terminal::stop_signal::StopSignal;
use tokio::runtime::Runtime;

use super::client_config::{CLIENT_CONFIG, JavaProperties, deprecated};
use super::events::{event, print};
use super::group_member::{Listener, POLL, poll, subscribe};
use crate::toolkit::connect::{BOOTSTRAP_SERVER, old_command_config};
use crate::toolkit::options::{OptionSpec, Options, flag, value};

/// The default `max.poll.records` of Kafka's consumer.
const MAX_POLL_RECORDS: u64 = 500;

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    CLIENT_CONFIG,
    value("topic", "topic", "The topic."),
    value("group-id", "id", "The group."),
    value("group-instance-id", "id", "Join as a static member."),
    value("group-protocol", "protocol", "classic, the default, or consumer."),
    value("group-remote-assignor", "name", "The assignor of a consumer group."),
    value("assignment-strategy", "class", "The assignor of a classic group."),
    value("session-timeout", "ms", "The session timeout in a classic group."),
    value("max-messages", "count", "The number of records. Default: no limit."),
    value("reset-policy", "policy", "earliest, the default, latest or none."),
    flag("enable-autocommit", "Commit in the background, without events."),
    value(
        "close-timeout",
        "ms",
        "How long leaving the group may take. Default: 30000.",
    ),
    flag("verbose", "Print each record."),
    old_command_config("consumer.config", "file"),
];

pub(crate) fn run(options: &Options, runtime: &Runtime) -> Result<ExitCode> {
    options.require(&["bootstrap-server", "topic", "group-id"])?;
    let topic = options.value("topic")?.unwrap_or_default();
    let mut left = options.limit::<i32>("max-messages")?.unwrap_or(u64::MAX);
    let close_timeout = Duration::from_millis(options.number("close-timeout")?.unwrap_or(30_000));
    deprecated(options, "consumer.config", "command-config")?;
    let (connection, config) = properties(options)?.reach(runtime)?;
    let signal = StopSignal::listen()?;
    let pending = Arc::new(Mutex::new(Pending {
        topic: topic.to_owned(),
        commits: !options.has("enable-autocommit"),
        is_verbose: options.has("verbose"),
        partitions: BTreeMap::new(),
    }));
    let reported = Arc::clone(&pending);
    let consumer = subscribe(&connection, &config, topic, move |consumer, rebalance| {
        // Commit the pending offsets before the rebalance revokes their partitions. An error from a closed standard
        // output is ignored here, because printing the next record fails with the same error.
        let _ = reported
            .lock()
            .flush(consumer)
            .and_then(|()| print_rebalance(rebalance));
    })?;
    print(event("startup_complete"))?;
    while left > 0 && !signal.requested() {
        for index in 0..left.min(MAX_POLL_RECORDS) {
            let Some(record) = poll(&consumer, if index == 0 { POLL } else { Duration::ZERO })? else {
                break;
            };
            pending.lock().add(&record)?;
            left -= 1;
        }
        pending.lock().flush(&consumer)?;
    }
    // Kafka's tool prints `shutdown_requested` when the JVM begins to exit. After a signal, that event comes before
    // `shutdown_complete`. Without a signal, it comes last.
    let code = signal.exit_code();
    if code.is_some() {
        print(event("shutdown_requested"))?;
    }
    // Dropping a consumer waits without a limit, and the channel closes after it.
    let (closing, closed) = mpsc::channel::<()>();
    std::thread::spawn(move || drop((consumer, closing)));
    if closed.recv_timeout(close_timeout) == Err(mpsc::RecvTimeoutError::Timeout) {
        note("warning: the consumer hasn't left its group within --close-timeout");
    }
    print(event("shutdown_complete"))?;
    if code.is_none() {
        print(event("shutdown_requested"))?;
    }
    Ok(code.map_or(ExitCode::SUCCESS, ExitCode::from))
}

fn properties(options: &Options) -> Result<JavaProperties> {
    let protocol = options.value("group-protocol")?.unwrap_or("classic").to_lowercase();
    let (key, assignor) = match protocol.as_str() {
        "classic" => (
            "partition.assignment.strategy",
            options.value("assignment-strategy")?.or(Some("range")),
        ),
        "consumer" => ("group.remote.assignor", options.value("group-remote-assignor")?),
        _ => bail!("--group-protocol should be classic or consumer."),
    };
    Ok(JavaProperties::consumer()
        .with("check.crcs", "true")
        .with_given(options)?
        .with("group.protocol", protocol.as_str())
        .with(key, assignor)
        .with("group.id", options.value("group-id")?)
        .with("group.instance.id", options.value("group-instance-id")?)
        .with("session.timeout.ms", options.value("session-timeout")?)
        .with(
            "enable.auto.commit",
            options.has("enable-autocommit").to_string().as_str(),
        )
        .with(
            "auto.offset.reset",
            options.value("reset-policy")?.unwrap_or("earliest"),
        ))
}

fn print_rebalance(rebalance: &Rebalance<'_>) -> Result<()> {
    let (name, list) = match rebalance {
        Rebalance::Assign(list) => ("partitions_assigned", list),
        Rebalance::Revoke(list) if list.count() > 0 => ("partitions_revoked", list),
        Rebalance::Revoke(_) | Rebalance::Error(_) => return Ok(()),
    };
    let partitions = list.elements().into_iter();
    print(event(name).with_list(
        "partitions",
        partitions.map(|one| object("topic", one.topic()).with("partition", one.partition())),
    ))
}

/// A summary of the records that were consumed since the last `records_consumed` event.
struct Pending {
    topic: String,
    commits: bool,
    is_verbose: bool,
    partitions: BTreeMap<i32, Consumed>,
}

struct Consumed {
    count: u64,
    first: i64,
    last: i64,
}

impl Pending {
    fn add(&mut self, record: &BorrowedMessage<'_>) -> Result<()> {
        let offset = record.offset();
        if self.is_verbose {
            print(
                event("record_data")
                    .with("key", record.key().map(String::from_utf8_lossy))
                    .with("value", record.payload().map(String::from_utf8_lossy))
                    .with("topic", record.topic())
                    .with("partition", record.partition())
                    .with("offset", offset),
            )?;
        }
        let consumed = self.partitions.entry(record.partition()).or_insert(Consumed {
            count: 0,
            first: offset,
            last: offset,
        });
        consumed.count += 1;
        consumed.last = offset;
        Ok(())
    }

    /// Prints a `records_consumed` event for the pending records. Also commits their offsets if `commits` is set.
    fn flush(&mut self, consumer: &BaseConsumer<Listener>) -> Result<()> {
        let partitions = std::mem::take(&mut self.partitions);
        if partitions.is_empty() {
            return Ok(());
        }
        let named = |partition: &i32| object("topic", self.topic.as_str()).with("partition", *partition);
        let summaries = partitions.iter().map(|(partition, consumed)| {
            named(partition)
                .with("count", consumed.count)
                .with("minOffset", consumed.first)
                .with("maxOffset", consumed.last)
        });
        let count: u64 = partitions.values().map(|consumed| consumed.count).sum();
        print(
            event("records_consumed")
                .with("count", count)
                .with_list("partitions", summaries),
        )?;
        if !self.commits {
            return Ok(());
        }
        let mut list = TopicPartitionList::new();
        let mut offsets = Vec::new();
        for (partition, consumed) in &partitions {
            list.add_partition_offset(&self.topic, *partition, Offset::Offset(consumed.last + 1))?;
            offsets.push(named(partition).with("offset", consumed.last + 1));
        }
        let error = consumer
            .commit(&list, CommitMode::Sync)
            .err()
            .map(|error| error.to_string());
        print(
            event("offsets_committed")
                .with_list("offsets", offsets)
                .with_if(error.is_some(), "error", error.as_deref())
                .with("success", error.is_none()),
        )
    }
}
