//! `kafka-console-share-consumer` (`ConsoleShareConsumer`).
//!
//! PRINT-1 holds here, too: a record is acknowledged only after it was printed.

use std::process::ExitCode;
use std::time::Instant;

use admin::share_consumer::{Ack, ShareConsumer, ShareRecord};
use anyhow::Result;
use rdkafka::Timestamp;
use rdkafka::message::{Header, OwnedHeaders, OwnedMessage};
use records::TimestampType;
use terminal::clients::RecordOutput;
use terminal::output::note;
use terminal::stop_signal::StopSignal;

use super::consumer_options::{self as shared, check_names, named_group, note_timeout, patience};
use super::message_formatter::MessageFormatter;
use crate::toolkit::client_properties;
use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG, old_command_config};
use crate::toolkit::options::{OptionSpec, Options, UsageError, flag, value};
use crate::toolkit::share_member::{note_failures, settings};

/// The default group id and client id.
const NAME: &str = "console-share-consumer";
const OLD_CONFIG: &str = "consumer-config";

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    value("topic", "topic", "The topic."),
    value("group", "share group id", "The group. Default: console-share-consumer."),
    flag("reject", "Reject each record instead of accepting it."),
    flag("release", "Release each record instead of accepting it."),
    flag(
        "reject-message-on-error",
        "Reject a record that the formatter can't read.",
    ),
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
    if !options.has("topic") {
        return Err(UsageError::of("--topic is a required argument"));
    }
    options.require(&["bootstrap-server"])?;
    if options.has("reject") && options.has("release") {
        return Err(UsageError::of(
            "At most one of --reject and --release may be specified.",
        ));
    }
    check_names(options, OLD_CONFIG)?;
    let formatter = MessageFormatter::of(options)?;
    let properties = client_properties::read(options)?;
    let group = named_group(options, &properties, OLD_CONFIG)?.unwrap_or(NAME);
    let (connection, member) = settings(options, &properties, group, NAME)?;
    let mut consumer = ShareConsumer::join(&connection, member).await?;
    let mut count = 0;
    let read = read(options, &formatter, &mut consumer, &mut count).await;
    let outcomes = consumer.close().await;
    note_failures(&outcomes);
    note(&format!("Processed a total of {count} messages"));
    // Records whose last acknowledgement has failed are delivered again.
    let has_failed = outcomes.iter().any(|outcome| outcome.error().is_some());
    read.map(|code| if has_failed { ExitCode::FAILURE } else { code })
}

/// Prints records until `--max-messages` is reached, `--timeout-ms` expires, or a signal arrives.
async fn read(
    options: &Options,
    formatter: &MessageFormatter,
    consumer: &mut ShareConsumer,
    count: &mut u64,
) -> Result<ExitCode> {
    let (limit, patience) = (options.limit::<i64>("max-messages")?, patience(options)?);
    let stop = StopSignal::listen_for_consumer()?;
    let (mut output, mut last_record) = (RecordOutput::of_member(&stop), Instant::now());
    while limit.is_none_or(|limit| *count < limit) {
        let left = limit.map_or(u64::MAX, |limit| limit - *count);
        if let Ok(left) = i32::try_from(left) {
            consumer.limit_records(left);
        }
        let mut polled = tokio::select! {
            biased;
            code = stop.received() => return Ok(ExitCode::from(code)),
            polled = consumer.poll(patience.saturating_sub(last_record.elapsed())) => polled?,
        };
        note_failures(&polled.outcomes);
        if polled.records.is_empty() && polled.outcomes.is_empty() {
            note_timeout();
            break;
        }
        // A broker without KIP-1206 hands out whole batches. The rest is released at the end.
        polled.records.truncate(usize::try_from(left).unwrap_or(usize::MAX));
        if !polled.records.is_empty() {
            if let Err(error) = print(options, formatter, &polled.records, consumer, &mut output, count) {
                return stop.exit_code().map(ExitCode::from).ok_or(error);
            }
            last_record = Instant::now();
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Prints and acknowledges records, up to the first one that can't be formatted.
fn print(
    options: &Options,
    formatter: &MessageFormatter,
    records: &[ShareRecord],
    consumer: &mut ShareConsumer,
    output: &mut RecordOutput,
    count: &mut u64,
) -> Result<()> {
    let usual = match (options.has("reject"), options.has("release")) {
        (true, _) => Ack::Reject,
        (_, true) => Ack::Release,
        _ => Ack::Accept,
    };
    let (mut texts, mut acks) = (Vec::new(), Vec::new());
    let formatted = records.iter().try_for_each(|record| {
        let mut text = Vec::new();
        acks.push(
            match formatter.write(&message(record), Some(record.delivery_count), &mut text) {
                Ok(()) => usual,
                Err(error) if options.has("reject-message-on-error") => {
                    note(&format!("Error processing message, rejecting this message: {error:#}"));
                    Ack::Reject
                }
                Err(error) => return Err(error),
            },
        );
        texts.push(text);
        Ok(())
    });
    let (printed, written) = output.print_each(&texts);
    for (record, ack) in records.iter().zip(acks).take(printed) {
        consumer.acknowledge(record, ack);
        *count += 1;
    }
    written?;
    formatted
}

/// The record in the form that the formatters take.
fn message(acquired: &ShareRecord) -> OwnedMessage {
    let record = &acquired.record;
    let timestamp = match acquired.timestamp_type {
        TimestampType::CreateTime => Timestamp::CreateTime(record.timestamp.0),
        TimestampType::LogAppendTime => Timestamp::LogAppendTime(record.timestamp.0),
    };
    let headers = record.headers.iter().fold(None, |all: Option<OwnedHeaders>, header| {
        Some(all.unwrap_or_default().insert(Header {
            key: &String::from_utf8_lossy(&header.key),
            value: header.value.as_deref(),
        }))
    });
    OwnedMessage::new(
        record.value.as_deref().map(Vec::from),
        record.key.as_deref().map(Vec::from),
        acquired.topic.to_string(),
        timestamp,
        acquired.partition,
        acquired.offset(),
        headers,
    )
}
