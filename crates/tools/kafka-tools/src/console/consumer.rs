//! `kafka-console-consumer` (`ConsoleConsumer`), through librdkafka.
//!
//! Without a group, the consumer is assigned all partitions of the topic and commits nothing.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use admin::brokers::metadata_request;
use admin::connection::Connection;
use admin::error_advice::is_refused_with;
use admin::topics::describe_topics;
use anyhow::{Context as _, Result, bail};
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{CommitMode, Consumer as _, StreamConsumer};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use terminal::clients::{FULL_QUEUE_PAUSE_MS, NO_GROUP, Printed, Quiet, is_group_refused, is_passing};
use terminal::output::note;
use terminal::relay::CreateClient as _;
use terminal::stop_signal::StopSignal;
use types::ErrorCode;

use super::consumer_options::{self as shared, check_names, named_group, note_timeout, patience};
use super::message_formatter::MessageFormatter;
use crate::toolkit::client_properties;
use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG, old_command_config};
use crate::toolkit::options::{OptionSpec, Options, UsageError, flag, value};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
const OLD_CONFIG: &str = "consumer.config";

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    value("topic", "topic", "The topic."),
    value("include", "regex", "A regular expression of topics."),
    value("partition", "partition", "Read only this partition."),
    value(
        "offset",
        "consume offset",
        "The first offset in the partition: a number, earliest or latest.",
    ),
    flag(
        "from-beginning",
        "Start at the oldest record if the group has no committed offset.",
    ),
    flag("skip-message-on-error", "Skip a record that the formatter can't read."),
    value(
        "group",
        "consumer group id",
        "The group to join and to commit offsets for.",
    ),
    value("isolation-level", "level", "read_committed or read_uncommitted."),
    shared::MAX_MESSAGES,
    shared::TIMEOUT_MS,
    shared::FORMATTER,
    shared::FORMATTER_PROPERTY,
    shared::PROPERTY,
    shared::FORMATTER_CONFIG,
    shared::KEY_DESERIALIZER,
    shared::VALUE_DESERIALIZER,
    shared::COMMAND_PROPERTY,
    shared::CONSUMER_PROPERTY,
    shared::SYSTEST_EVENTS,
    old_command_config(OLD_CONFIG, "config file"),
];

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    check(options)?;
    let start = start(options)?;
    let formatter = MessageFormatter::of(options)?;
    let properties = client_properties::read(options)?;
    let group = group(options, &properties)?;
    let bootstrap = options.value("bootstrap-server")?.unwrap_or_default();
    let connection = client_properties::connection(bootstrap, CONNECT_TIMEOUT, &properties)?;
    let mut config = config(options, &properties, group.as_deref())?;
    config.set("bootstrap.servers", connection.bootstrap());
    let consumer: StreamConsumer<Quiet> = connection.create(&config, Quiet::default())?;
    match (options.value("topic")?, options.value("include")?) {
        (Some(topic), _) if group.is_none() => {
            if !assign(options, topic, start, &connection, &consumer).await? {
                note_timeout();
                return Ok(ExitCode::SUCCESS);
            }
        }
        (Some(topic), _) => consumer
            .subscribe(&[topic])
            .with_context(|| format!("subscribing to {topic} failed"))?,
        (None, include) => {
            // librdkafka reads `--include` as a POSIX extended regular expression. Java's syntax isn't translated.
            let pattern = format!("^({})$", include.unwrap_or_default());
            consumer
                .subscribe(&[&pattern])
                .with_context(|| format!("subscribing to the pattern {pattern} failed"))?;
        }
    }
    let mut count = 0;
    let mut read = read(options, &formatter, &consumer, group.is_some(), &mut count).await;
    if group.is_some() {
        match consumer.commit_consumer_state(CommitMode::Sync) {
            Ok(()) | Err(KafkaError::ConsumerCommit(RDKafkaErrorCode::NoOffset)) => {}
            Err(error) => {
                note(&format!("the offsets were not committed: {error}"));
                read = read.map(|_| ExitCode::FAILURE);
            }
        }
    }
    note(&format!("Processed a total of {count} messages"));
    read
}

fn check(options: &Options) -> Result<()> {
    options.one_of(&["topic", "include"])?;
    if options.has("partition") {
        if !options.has("topic") {
            return Err(UsageError::of("The topic is required when partition is specified."));
        }
        if options.has("from-beginning") && options.has("offset") {
            return Err(UsageError::of(
                "Options from-beginning and offset cannot be specified together.",
            ));
        }
    } else if options.has("offset") {
        return Err(UsageError::of("The partition is required when offset is specified."));
    }
    options.require(&["bootstrap-server"])?;
    check_names(options, OLD_CONFIG)
}

fn start(options: &Options) -> Result<Offset> {
    let without = if options.has("from-beginning") {
        Offset::Beginning
    } else {
        Offset::End
    };
    let Some(text) = options.value("offset")? else {
        return Ok(without);
    };
    match text.to_lowercase().as_str() {
        "earliest" => Ok(Offset::Beginning),
        "latest" => Ok(Offset::End),
        number => match number.parse::<i64>() {
            Ok(offset) if offset >= 0 => Ok(Offset::Offset(offset)),
            Ok(_) | Err(_) => Err(UsageError::of(format!(
                "The provided offset value '{text}' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long."
            ))),
        },
    }
}

/// The group from `--group` or the properties.
fn group(options: &Options, properties: &[(String, String)]) -> Result<Option<String>> {
    let named = named_group(options, properties, OLD_CONFIG)?;
    if named.is_some() && options.has("partition") {
        return Err(UsageError::of(
            "Options group and partition cannot be specified together.",
        ));
    }
    let group = named.map(str::to_owned);
    // Subscribing to a pattern needs a group. If none is given, generate a group id, as Kafka's tool does.
    let of_pattern = || format!("console-consumer-{}", rand::random::<u32>() % 100_000);
    Ok(group.or_else(|| options.has("include").then(of_pattern)))
}

fn config(options: &Options, properties: &[(String, String)], group: Option<&str>) -> Result<ClientConfig> {
    let mut config = ClientConfig::new();
    let reset = client_properties::value_of(properties, "auto.offset.reset");
    let from_beginning = options.has("from-beginning");
    if let Some(reset) = reset.filter(|reset| from_beginning && *reset != "earliest") {
        bail!(
            "Can't simultaneously specify --from-beginning and 'auto.offset.reset={reset}', please remove one option"
        );
    }
    config
        .set("client.id", "console-consumer")
        .set("enable.auto.commit", if group.is_some() { "true" } else { "false" })
        .set("isolation.level", "read_uncommitted")
        .set("allow.auto.create.topics", "true")
        .set("fetch.wait.max.ms", "100")
        .set("fetch.queue.backoff.ms", FULL_QUEUE_PAUSE_MS)
        .set("auto.offset.reset", if from_beginning { "earliest" } else { "latest" });
    client_properties::apply(&mut config, properties)?;
    config
        .set("group.id", group.unwrap_or(NO_GROUP))
        // Only the offsets of printed records are committed.
        .set("enable.auto.offset.store", "false");
    if let Some(level) = options.value("isolation-level")? {
        config.set("isolation.level", level);
    }
    Ok(config)
}

async fn assign(
    options: &Options,
    topic: &str,
    start: Offset,
    connection: &Connection,
    consumer: &StreamConsumer<Quiet>,
) -> Result<bool> {
    let partitions: Vec<i32> = match options.number("partition")? {
        Some(partition) => vec![partition],
        None => match partitions_of(topic, patience(options)?, connection).await? {
            Some(partitions) => partitions,
            None => return Ok(false),
        },
    };
    // Fetch the leaders first, because librdkafka pauses for half a second when a partition is assigned before its
    // leader is known.
    consumer
        .fetch_metadata(Some(topic), connection.timeout())
        .with_context(|| format!("finding the leaders of {topic} failed"))?;
    let mut assignment = TopicPartitionList::with_capacity(partitions.len());
    for partition in partitions {
        // `add_partition_offset` would search the whole list for each partition.
        assignment.add_partition(topic, partition).set_offset(start)?;
    }
    consumer.assign(&assignment).context("assigning partitions failed")?;
    Ok(true)
}

/// Returns the topic's partitions. If the topic is missing, asks the cluster to auto-create it, and waits. Returns
/// `None` if the topic is still missing after `patience`.
pub(crate) async fn partitions_of(
    topic: &str,
    patience: Duration,
    connection: &Connection,
) -> Result<Option<Vec<i32>>> {
    /// The pause between two checks of whether the topic exists.
    const PAUSE: Duration = Duration::from_millis(300);
    let began = Instant::now();
    let mut cluster = connection.connect().await?;
    let creating = metadata_request(Some(&[topic])).with_allow_auto_topic_creation(true);
    loop {
        match describe_topics(&mut cluster, &[topic.to_owned()]).await {
            Ok(described) => {
                let partitions = described.iter().flat_map(|topic| &topic.partitions);
                return Ok(Some(partitions.map(|partition| partition.partition).collect()));
            }
            Err(error) if is_refused_with(&error, ErrorCode::UnknownTopicOrPartition) => {}
            Err(error) => return Err(error),
        }
        if began.elapsed() > patience {
            return Ok(None);
        }
        cluster.call(&creating).await?;
        tokio::time::sleep(PAUSE).await;
    }
}

/// Prints records until `--max-messages` is reached, `--timeout-ms` expires, or a signal arrives. Returns the tool's
/// exit code.
async fn read(
    options: &Options,
    formatter: &MessageFormatter,
    consumer: &StreamConsumer<Quiet>,
    in_group: bool,
    count: &mut u64,
) -> Result<ExitCode> {
    let limit = options.limit::<i64>("max-messages")?;
    let patience = patience(options)?;
    let stop = StopSignal::listen_for_consumer()?;
    let mut gathered = Printed::new(in_group, &stop);
    let ended = loop {
        if limit.is_some_and(|limit| *count >= limit) {
            break Ok(ExitCode::SUCCESS);
        }
        let received = tokio::select! {
            biased;
            // The signal branch must come first. While records keep arriving, later branches are never polled.
            code = stop.received() => break Ok(ExitCode::from(code)),
            received = consumer.recv() => received,
            // No record is waiting, so print the buffered ones before sleeping.
            () = std::future::ready(()), if !gathered.is_empty() => {
                gathered.flush(consumer)?;
                continue;
            }
            () = tokio::time::sleep(patience) => {
                note_timeout();
                return Ok(ExitCode::SUCCESS);
            }
        };
        match received {
            Ok(record) => {
                if let Err(error) = formatter.write(&record, None, gathered.bytes()) {
                    if !options.has("skip-message-on-error") {
                        break Err(error);
                    }
                    note(&format!("Error processing message, skipping this message: {error:#}"));
                }
                gathered.add(&record, in_group);
                *count += 1;
                if gathered.is_full()
                    && let Err(error) = gathered.flush(consumer)
                {
                    return stop.exit_code().map(ExitCode::from).ok_or(error);
                }
            }
            Err(error) if is_passing(&error) || is_missing(&error) => {}
            Err(error) if !in_group && is_group_refused(&error) => {}
            Err(error) => break Err(error).context("reading records failed"),
        }
    };
    gathered.flush(consumer)?;
    ended
}

/// Whether the error means that the topic doesn't exist. Such errors stop once the topic is created.
pub(crate) fn is_missing(error: &KafkaError) -> bool {
    matches!(
        error.rdkafka_error_code(),
        Some(RDKafkaErrorCode::UnknownTopicOrPartition | RDKafkaErrorCode::UnknownTopic)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Options {
        let line = format!("--bootstrap-server a:1 {line}");
        Options::parse(OPTIONS, line.split_whitespace().map(str::to_owned).collect()).unwrap()
    }

    #[test]
    fn a_topic_or_a_pattern_is_required_and_an_offset_needs_a_partition() {
        let refused = |line: &str| {
            check(&parse(line))
                .err()
                .map(|error| error.to_string())
                .unwrap_or_default()
        };
        assert_eq!(refused("--topic t --from-beginning"), "");
        assert_eq!(refused("--include a.*"), "");
        assert!(refused("--topic t --include a").starts_with("Exactly one of the following"));
        assert!(refused("--topic t --offset 5").starts_with("The partition is required"));
        assert!(
            refused("--topic t --partition 0 --offset 5 --from-beginning").contains("cannot be specified together")
        );
        assert!(refused("--topic t --enable-systest-events").contains("not supported"));
    }

    #[test]
    fn offsets_are_words_or_numbers_and_all_group_names_must_agree() {
        assert_eq!(start(&parse("--topic t")).unwrap(), Offset::End);
        assert_eq!(start(&parse("--topic t --from-beginning")).unwrap(), Offset::Beginning);
        assert_eq!(
            start(&parse("--topic t --partition 0 --offset 7")).unwrap(),
            Offset::Offset(7)
        );
        start(&parse("--topic t --partition 0 --offset -7")).unwrap_err();
        let of_file = [("group.id".to_owned(), "g".to_owned())];
        assert_eq!(
            group(&parse("--topic t --group g"), &of_file).unwrap().as_deref(),
            Some("g")
        );
        group(&parse("--topic t --group h"), &of_file).unwrap_err();
        group(&parse("--topic t --partition 0"), &of_file).unwrap_err();
        assert_eq!(group(&parse("--topic t"), &[]).unwrap(), None);
        assert!(group(&parse("--include t"), &[]).unwrap().is_some());
    }
}
