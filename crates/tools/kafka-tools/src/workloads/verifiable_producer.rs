//! `kafka-verifiable-producer` (`VerifiableProducer`).

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use anyhow::{Result, ensure};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::producer::BaseRecord;
use terminal::stop_signal::StopSignal;
use tokio::runtime::Runtime;

use super::client_config::{CLIENT_CONFIG, JavaProperties, deprecated};
use super::events::{event, print};
use super::sender::{Outcome, Sender, throttle};
use crate::toolkit::connect::{BOOTSTRAP_SERVER, old_command_config};
use crate::toolkit::kafka_words::exception_name;
use crate::toolkit::options::{OptionSpec, Options, value};

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    CLIENT_CONFIG,
    value("topic", "topic", "The topic."),
    value("max-messages", "count", "The number of records. Default: no limit."),
    value("throughput", "rate", "Records per second. Default: no limit."),
    value("acks", "acks", "0, 1 or -1, which is the default."),
    value("message-create-time", "ms", "The timestamp of the first record."),
    value("value-prefix", "number", "Start each value with this number and a dot."),
    value("repeating-keys", "count", "Use this many keys in turn, from 0."),
    old_command_config("producer.config", "file"),
];

pub(crate) fn run(options: &Options, runtime: &Runtime) -> Result<ExitCode> {
    options.require(&["topic", "bootstrap-server"])?;
    let topic = options.value("topic")?.unwrap_or_default();
    let limit = options.limit::<i32>("max-messages")?.unwrap_or(u64::MAX);
    let rate: i32 = options.number("throughput")?.unwrap_or(-1);
    let prefix = options
        .number::<i32>("value-prefix")?
        .map_or_else(String::new, |prefix| format!("{prefix}."));
    let keys: Option<u64> = options.number("repeating-keys")?;
    let first_time = options.number::<i64>("message-create-time")?.filter(|time| *time != -1);
    // Refuse the timestamp 0, because librdkafka would replace it with the current time.
    ensure!(
        first_time.is_none_or(|time| time > 0),
        "--message-create-time should be greater than zero."
    );
    let acks = options.value("acks")?.unwrap_or("-1");
    ensure!(matches!(acks, "0" | "1" | "-1"), "--acks should be 0, 1 or -1.");
    deprecated(options, "producer.config", "command-config")?;
    let properties = JavaProperties::producer()
        .with("acks", acks)
        .with("retries", "0")
        .with_given(options)?;
    let results = Arc::new(Results {
        topic: topic.to_owned(),
        ..Results::default()
    });
    let reported = Arc::clone(&results);
    let sender = Sender::new(properties, topic, runtime, move |(key, value), outcome| {
        reported.add(key, value, outcome)
    })?;
    let signal = StopSignal::listen()?;
    let is_stopped = || signal.requested() || results.is_output_closed.load(Ordering::Relaxed);
    print(event("startup_complete"))?;
    let began = Instant::now();
    let mut sent = 0;
    while sent < limit {
        throttle(began, sent, rate.into(), is_stopped);
        if is_stopped() {
            break;
        }
        let key = keys.map(|keys| sent.checked_rem(keys).unwrap_or(sent).to_string());
        let value = format!("{prefix}{sent}");
        let mut record = BaseRecord::with_opaque_to(topic, Box::new((key.clone(), value.clone())));
        record.key = key.as_deref().map(str::as_bytes);
        record.timestamp = first_time.map(|time| time.saturating_add(began.elapsed().as_millis() as i64));
        sender.send(record.payload(value.as_bytes()));
        sent += 1;
    }
    sender.flush();
    let acked = results.acked.load(Ordering::SeqCst);
    print(event("shutdown_complete"))?;
    print(
        event("tool_data")
            .with("sent", sent)
            .with("acked", acked)
            .with("target_throughput", rate)
            .with("avg_throughput", acked as f64 / began.elapsed().as_secs_f64()),
    )?;
    Ok(ExitCode::from(signal.exit_code().unwrap_or(u8::from(acked < sent))))
}

#[derive(Default)]
struct Results {
    topic: String,
    acked: AtomicU64,
    is_output_closed: AtomicBool,
}

impl Results {
    fn add(&self, key: Option<String>, value: String, outcome: Outcome) {
        let named = |name| {
            event(name)
                .with("key", key)
                .with("value", value)
                .with("topic", self.topic.as_str())
        };
        let line = match outcome {
            Ok((partition, offset)) => {
                self.acked.fetch_add(1, Ordering::SeqCst);
                named("producer_send_success")
                    .with("partition", partition)
                    .with("offset", offset)
            }
            Err(error) => named("producer_send_error")
                .with("exception", format!("class {}", exception(&error)))
                .with("message", error.to_string()),
        };
        self.is_output_closed.fetch_or(print(line).is_err(), Ordering::Relaxed);
    }
}

/// The name of Java's exception for an error. librdkafka's positive error codes are those of Kafka's protocol.
fn exception(error: &KafkaError) -> String {
    let name = match error.rdkafka_error_code() {
        Some(
            RDKafkaErrorCode::MessageTimedOut | RDKafkaErrorCode::OperationTimedOut | RDKafkaErrorCode::UnknownTopic,
        ) => "Timeout",
        Some(RDKafkaErrorCode::BrokerTransportFailure) => "Network",
        Some(RDKafkaErrorCode::MessageSizeTooLarge) => "RecordTooLarge",
        Some(RDKafkaErrorCode::NotEnoughReplicas) => "NotEnoughReplicas",
        Some(RDKafkaErrorCode::NotEnoughReplicasAfterAppend) => "NotEnoughReplicasAfterAppend",
        Some(RDKafkaErrorCode::InvalidTimestamp) => "InvalidTimestamp",
        Some(RDKafkaErrorCode::InvalidRecord) => return "org.apache.kafka.common.InvalidRecordException".to_owned(),
        Some(code) if code as i16 > 0 => return exception_name(code as i16),
        _ => return "org.apache.kafka.common.KafkaException".to_owned(),
    };
    format!("org.apache.kafka.common.errors.{name}Exception")
}
