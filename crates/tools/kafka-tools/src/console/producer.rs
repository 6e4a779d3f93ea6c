//! `kafka-console-producer` (`ConsoleProducer`), through librdkafka's idempotent producer.

use std::io::{self, IsTerminal as _};
use std::process::ExitCode;
use std::time::Duration;

use admin::connection::Connection;
use anyhow::{Context as _, Result, bail};
use rdkafka::config::ClientConfig;
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, Producer as _, ThreadedProducer};
use terminal::clients::{Deliveries, InputLines, enqueue, flush};
use terminal::relay::CreateClient as _;
use tokio::runtime::Runtime;

use super::record_lines::{LineReader, LineRecord, line_properties};
use crate::toolkit::client_properties;
use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG, old_command_config};
use crate::toolkit::options::{OptionSpec, Options, UsageError, flag, optional, value};
use crate::toolkit::report::{write_bytes, write_line};

/// The default `delivery.timeout.ms` of Kafka's producer.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(120);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
const READER: &str = "org.apache.kafka.tools.LineMessageReader";

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    value("topic", "topic", "The topic."),
    flag(
        "sync",
        "Wait for the acknowledgement of each record before the next one.",
    ),
    optional(
        "compression-codec",
        "compression-codec",
        "none, gzip, snappy, lz4 or zstd; gzip without a value.",
    ),
    value("batch-size", "size", "The maximum size of a batch in bytes."),
    value(
        "max-partition-memory-bytes",
        "bytes",
        "(DEPRECATED) Same as --batch-size.",
    ),
    value(
        "message-send-max-retries",
        "count",
        "The maximum number of retries for a record.",
    ),
    value("retry-backoff-ms", "ms", "The pause between two attempts."),
    value("timeout", "ms", "How long a batch may wait for more records."),
    value("request-required-acks", "acks", "0, 1, -1 or all."),
    value("request-timeout-ms", "ms", "How long a request may take."),
    value("metadata-expiry-ms", "ms", "How old metadata may become."),
    value("max-block-ms", "ms", "How long to wait for a connection to a broker."),
    value(
        "max-memory-bytes",
        "bytes",
        "The maximum size of all records that wait to be sent.",
    ),
    value("socket-buffer-size", "size", "The socket's send buffer."),
    value("line-reader", "reader_class", "Only Kafka's own LineMessageReader."),
    value(
        "reader-property",
        "prop",
        "parse.key, key.separator, parse.headers, null.marker and others: key=value.",
    ),
    value("property", "prop", "(DEPRECATED) Same as --reader-property."),
    value("reader-config", "config file", "A file of such properties."),
    value(
        "command-property",
        "producer_prop",
        "A property of the producer: key=value.",
    ),
    value(
        "producer-property",
        "producer_prop",
        "(DEPRECATED) Same as --command-property.",
    ),
    old_command_config("producer.config", "config file"),
];

/// Maps each command-line option to the producer property that it sets.
const NAMED: [(&str, &str); 9] = [
    ("batch-size", "batch.size"),
    ("max-partition-memory-bytes", "batch.size"),
    ("message-send-max-retries", "retries"),
    ("retry-backoff-ms", "retry.backoff.ms"),
    ("timeout", "linger.ms"),
    ("request-required-acks", "acks"),
    ("request-timeout-ms", "request.timeout.ms"),
    ("metadata-expiry-ms", "metadata.max.age.ms"),
    ("socket-buffer-size", "socket.send.buffer.bytes"),
];

pub(crate) fn run(options: &Options, runtime: &Runtime) -> Result<ExitCode> {
    options.require(&["topic"])?;
    let renamed = [
        ("command-config", "producer.config"),
        ("command-property", "producer-property"),
        ("reader-property", "property"),
    ];
    for (new, old) in renamed {
        if options.has(new) && options.has(old) {
            return Err(UsageError::of(format!(
                "Options --{new} and --{old} cannot be specified together."
            )));
        }
        if options.has(old) {
            write_line(&format!(
                "Warning: --{old} is deprecated and will be removed in a future version. Use --{new} instead."
            ))?;
        }
    }
    if options.has("max-partition-memory-bytes") {
        write_line(
            "Warning: --max-partition-memory-bytes is deprecated and will be removed in Apache Kafka 5.0. Use --batch-size instead.",
        )?;
    }
    if options.value("line-reader")?.is_some_and(|class| class != READER) {
        bail!("--line-reader is not supported by klamm, except for {READER}");
    }
    options.require(&["bootstrap-server"])?;
    let bootstrap = options.value("bootstrap-server")?.unwrap_or_default();
    let reader = LineReader::new(&line_properties(options, "reader-config", "reader-property")?)?;
    // Connect with Klamm's own client first. It reports an unreachable cluster at once, while librdkafka would keep
    // retrying.
    let patience = options
        .number::<u64>("max-block-ms")?
        .map_or(CONNECT_TIMEOUT, Duration::from_millis);
    let properties = client_properties::read(options)?;
    let connection = client_properties::connection(bootstrap, patience, &properties)?;
    drop(runtime.block_on(connection.connect())?);
    let config = config(options, &connection, properties)?;
    let producer: ThreadedProducer<Deliveries> = connection.create(&config, Deliveries::new(false))?;
    let sent = send_all(options, &reader, &producer);
    // Flush before checking `sent`, so that the records before an invalid input line are still written.
    let flushed = flush(&producer, DELIVERY_TIMEOUT);
    sent?;
    flushed.context("records are still unacknowledged; they may have been written")?;
    match producer.context().failed() {
        0 => Ok(ExitCode::SUCCESS),
        failed => bail!("{failed} record(s) were not delivered"),
    }
}

fn config(options: &Options, connection: &Connection, mut properties: Vec<(String, String)>) -> Result<ClientConfig> {
    let mut config = ClientConfig::new();
    config
        .set("bootstrap.servers", connection.bootstrap())
        .set("client.id", "console-producer")
        .set("partitioner", "murmur2_random")
        .set("message.timeout.ms", DELIVERY_TIMEOUT.as_millis().to_string());
    for (option, property) in NAMED {
        if let Some(value) = options.value(option)? {
            properties.push((property.to_owned(), value.to_owned()));
        }
    }
    if let Some(bytes) = options.number::<u64>("max-memory-bytes")? {
        let kibibytes = (bytes / 1024).max(1);
        properties.push(("queue.buffering.max.kbytes".to_owned(), kibibytes.to_string()));
    }
    if options.has("compression-codec") {
        let codec = options.value("compression-codec")?.unwrap_or("gzip");
        properties.push(("compression.type".to_owned(), codec.to_owned()));
    }
    client_properties::apply(&mut config, &properties)?;
    // Like Kafka's Java producer, enable idempotence unless another property conflicts with it.
    if config.get("enable.idempotence").is_none() {
        let is_possible = client_properties::allow_idempotence(&properties);
        config.set("enable.idempotence", is_possible.to_string());
    }
    Ok(config)
}

fn send_all(options: &Options, reader: &LineReader, producer: &ThreadedProducer<Deliveries>) -> Result<()> {
    let topic = options.value("topic")?.unwrap_or_default();
    let sync = options.has("sync");
    let prompts = io::stdin().is_terminal() && io::stdout().is_terminal();
    let mut lines = InputLines::new(io::stdin().lock()).keeping_mark();
    let mut number = 0;
    loop {
        if prompts {
            write_bytes(">")?;
        }
        let Some((_, line)) = lines.next_line()? else {
            return Ok(());
        };
        // Like Kafka's tool, replace bytes that aren't UTF-8, and also treat a carriage return as the end of a line.
        for line in String::from_utf8_lossy(&line).split('\r') {
            number += 1;
            send(topic, &reader.read(line, number)?, producer)?;
        }
        if sync {
            flush(producer, DELIVERY_TIMEOUT).context("a record is still unacknowledged")?;
            if producer.context().failed() > 0 {
                bail!("a record was not written to {topic}");
            }
        }
    }
}

fn send(topic: &str, line: &LineRecord<'_>, producer: &ThreadedProducer<Deliveries>) -> Result<()> {
    let mut record: BaseRecord<'_, [u8], [u8]> = BaseRecord::to(topic);
    record.key = line.key.map(str::as_bytes);
    record.payload = line.value.map(str::as_bytes);
    if !line.headers.is_empty() {
        let headers = line.headers.iter().fold(OwnedHeaders::new(), |headers, (key, value)| {
            headers.insert(Header { key, value: *value })
        });
        record = record.headers(headers);
    }
    enqueue(producer, record)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idempotence_is_on_unless_an_option_conflicts_with_it() {
        let connection = Connection::to("127.0.0.1:1".to_owned(), Duration::from_secs(1));
        for (line, expected) in [
            ("", "true"),
            ("--message-send-max-retries 1", "true"),
            ("--message-send-max-retries 0", "false"),
            ("--request-required-acks 1", "false"),
        ] {
            let options = Options::parse(OPTIONS, line.split_whitespace().map(str::to_owned).collect()).unwrap();
            let config = config(&options, &connection, Vec::new()).unwrap();
            assert_eq!(config.get("enable.idempotence"), Some(expected), "{line}");
        }
    }
}
