//! A producer that reports each record's result to a callback, and a throttle for the rate of records.

use std::thread::park_timeout;
use std::time::{Duration, Instant};

use admin::connection::Connection;
use anyhow::Result;
use rdkafka::client::ClientContext;
use rdkafka::config::ClientConfig;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{DeliveryResult, Message as _};
use rdkafka::producer::{BaseRecord, Producer as _, ProducerContext, ThreadedProducer};
use terminal::clients::UnreachableNote;
use terminal::relay::CreateClient as _;
use tokio::runtime::Runtime;

use super::client_config::{JavaProperties, PATIENCE};

/// The polling interval while waiting for room in the queue, for outstanding delivery reports, or for the throttle.
const PAUSE: Duration = Duration::from_millis(1);

/// The partition and offset of an acknowledged record, or the error.
pub(super) type Outcome = Result<(i32, i64), KafkaError>;

struct Reports<T> {
    report: Box<dyn Fn(T, Outcome) + Send + Sync>,
    unreachable: UnreachableNote,
}

impl<T> ClientContext for Reports<T> {
    fn error(&self, error: KafkaError, reason: &str) {
        self.unreachable.on_error(&error, reason);
    }
}

impl<T: Send + Sync> ProducerContext for Reports<T> {
    type DeliveryOpaque = Box<T>;

    fn delivery(&self, result: &DeliveryResult<'_>, tag: Box<T>) {
        let outcome = match result {
            // With acks=0 the offset is unknown. Report it as -1, as Java's client does.
            Ok(record) => Ok((record.partition(), record.offset().max(-1))),
            Err((error, _)) => Err(error.clone()),
        };
        (self.report)(*tag, outcome);
    }
}

/// A producer in which each record carries a tag of type `T`. The callback receives each tag exactly once, with the
/// record's result.
pub(super) struct Sender<T: Send + Sync + 'static>(ThreadedProducer<Reports<T>>);

impl<T: Send + Sync> Sender<T> {
    /// Connects, and requests the topic's metadata so that the first record doesn't wait for it.
    pub(super) fn new(
        properties: JavaProperties,
        topic: &str,
        runtime: &Runtime,
        report: impl Fn(T, Outcome) + Send + Sync + 'static,
    ) -> Result<Self> {
        let (connection, config) = properties.with_default_idempotence().reach(runtime)?;
        Self::with_config(&connection, &config, topic, report)
    }

    /// Like [`Self::new`], but takes a librdkafka configuration. If `config` has a transactional id, this function also
    /// initializes transactions.
    pub(super) fn with_config(
        connection: &Connection,
        config: &ClientConfig,
        topic: &str,
        report: impl Fn(T, Outcome) + Send + Sync + 'static,
    ) -> Result<Self> {
        let reports = Reports {
            report: Box::new(report),
            unreachable: UnreachableNote::default(),
        };
        let sender = Self(connection.create(config, reports)?);
        // Fetch metadata twice, because librdkafka closes its bootstrap connection after the first response. The second
        // response makes librdkafka request a producer id at once. Otherwise the first records would wait up to 500 ms
        // for that id.
        for _ in 0..2 {
            sender.0.client().fetch_metadata(Some(topic), PATIENCE)?;
        }
        if config.get("transactional.id").is_some() {
            sender.0.init_transactions(PATIENCE)?;
        }
        Ok(sender)
    }

    pub(super) fn begin_transaction(&self) -> Result<()> {
        Ok(self.0.begin_transaction()?)
    }

    pub(super) fn commit_transaction(&self) -> Result<()> {
        self.flush();
        Ok(self.0.commit_transaction(PATIENCE)?)
    }

    /// Queues a record. Waits while the queue is full, unless the record doesn't even fit into an empty queue.
    pub(super) fn send(&self, mut record: BaseRecord<'_, [u8], [u8], Box<T>>) {
        let mut was_empty = false;
        while let Err((error, back)) = self.0.send(record) {
            if was_empty || error.rdkafka_error_code() != Some(RDKafkaErrorCode::QueueFull) {
                return (self.0.context().report)(*back.delivery_opaque, Err(error));
            }
            record = back;
            park_timeout(PAUSE);
            was_empty = self.0.in_flight_count() == 0;
        }
    }

    /// Waits until every queued record has been acknowledged or has failed, which takes `delivery.timeout.ms` at most.
    pub(super) fn flush(&self) {
        // Flush with a zero timeout. A blocking flush would run delivery callbacks on this thread as well as on the
        // producer's thread, so results could be reported out of order.
        while self.0.flush(Duration::ZERO).is_err() {
            park_timeout(PAUSE);
        }
    }
}

/// Waits until the average send rate since `began` is at most `per_second`. A negative rate means no limit.
pub(super) fn throttle(began: Instant, sent: u64, per_second: f64, is_stopped: impl Fn() -> bool) {
    while per_second >= 0.0 && sent as f64 > began.elapsed().as_secs_f64() * per_second && !is_stopped() {
        park_timeout(PAUSE);
    }
}
