//! Sends records with librdkafka's producer and counts the delivery reports.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Once, OnceLock};
use std::time::Duration;

use anyhow::{Context as _, Result};
use parking_lot::Mutex;
use rdkafka::bindings::rd_kafka_flush;
use rdkafka::client::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::message::{DeliveryResult, Message as _};
use rdkafka::producer::{BaseRecord, NoCustomPartitioner, Producer as _, ProducerContext, ThreadedProducer};

use super::unreachable_note::UnreachableNote;
use crate::output::{note, write_line};

/// The pause before a record is sent again after librdkafka's queue was full. It is too short for the queue to run
/// empty, which would leave the brokers idle.
const QUEUE_FULL_PAUSE: Duration = Duration::from_millis(10);
/// The wait for metadata that only hastens the producer id. librdkafka would soon ask for that id anyway.
const METADATA_WAIT: Duration = Duration::from_millis(250);

/// Counts delivery reports. librdkafka calls it from its own thread.
#[derive(Debug, Default)]
pub struct Deliveries {
    verbose: bool,
    hides_errors: AtomicBool,
    unreachable: UnreachableNote,
    delivered: AtomicU64,
    failed: AtomicU64,
    refusal: Mutex<Option<RDKafkaErrorCode>>,
    first_error: OnceLock<Option<RDKafkaErrorCode>>,
    first_topic: OnceLock<String>,
    producer_id_hastened: Once,
}

impl Deliveries {
    /// Starts to count from zero. With `verbose`, each delivered record is printed on standard output.
    pub fn new(verbose: bool) -> Self {
        Self {
            verbose,
            ..Self::default()
        }
    }

    /// Stops printing librdkafka's errors, for a caller that is about to give their cause.
    pub fn hide_errors(&self) {
        self.hides_errors.store(true, Ordering::Relaxed);
    }

    /// The number of delivered records.
    pub fn delivered(&self) -> u64 {
        self.delivered.load(Ordering::Relaxed)
    }

    /// The error with which a topic has refused a batch for its content, since the last call.
    pub fn take_refusal(&self) -> Option<RDKafkaErrorCode> {
        self.refusal.lock().take()
    }

    /// The error of the first failed record. Later errors are often only its effects.
    pub fn first_error(&self) -> Option<RDKafkaErrorCode> {
        self.first_error.get().copied().flatten()
    }

    /// The number of failed records.
    pub fn failed(&self) -> u64 {
        self.failed.load(Ordering::Acquire)
    }
}

impl ClientContext for Deliveries {
    fn log(&self, _level: RDKafkaLogLevel, _facility: &str, _message: &str) {
        // librdkafka's log lines are ignored, because each failed record gets a delivery report with its error.
    }

    fn error(&self, error: KafkaError, reason: &str) {
        self.unreachable.on_error(&error, reason);
    }
}

impl ProducerContext<NoCustomPartitioner> for Deliveries {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        match result {
            Ok(message) => {
                self.delivered.fetch_add(1, Ordering::Relaxed);
                if self.verbose {
                    let line = format!(
                        "{} partition {} offset {}",
                        message.topic(),
                        message.partition(),
                        message.offset()
                    );
                    // Ignore write errors, so that counting continues if standard output is closed.
                    let _ = write_line(&line);
                }
            }
            Err((error, _)) => {
                use RDKafkaErrorCode::{InvalidMessage, InvalidRecord, MessageBatchTooLarge, MessageSizeTooLarge};
                let code = error.rdkafka_error_code();
                self.first_error.get_or_init(|| code);
                if let Some(InvalidMessage | InvalidRecord | MessageBatchTooLarge | MessageSizeTooLarge) = code {
                    *self.refusal.lock() = code;
                }
                // Print only the first five errors, because later ones tend to repeat them.
                if self.failed.fetch_add(1, Ordering::Release) < 5 && !self.hides_errors.load(Ordering::Relaxed) {
                    note(&format!("a record was not delivered: {error}"));
                }
            }
        }
    }
}

/// Gives a record to librdkafka. Waits while its queue is full.
pub fn enqueue(producer: &ThreadedProducer<Deliveries>, mut record: BaseRecord<'_, [u8], [u8]>) -> Result<()> {
    producer.context().first_topic.get_or_init(|| record.topic.to_owned());
    loop {
        match producer.send(record) {
            Ok(()) => return Ok(()),
            Err((KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull), back)) => {
                record = back;
                // Wait for room in the queue. An error from `flush` only means that the queue isn't empty yet.
                let _ = flush(producer, QUEUE_FULL_PAUSE);
            }
            Err((error, record)) => {
                return Err(error).with_context(|| format!("librdkafka refused a record for topic {}", record.topic));
            }
        }
    }
}

/// Sends the queued records without waiting for `linger.ms`, and returns when the last one has its delivery report.
/// The `flush` of the `rdkafka` crate looks at the queue only every 100 ms, so it allows ten flushes in a second.
#[expect(unsafe_code, reason = "only librdkafka's C interface wakes the caller")]
pub fn flush(producer: &ThreadedProducer<Deliveries>, timeout: Duration) -> KafkaResult<()> {
    hasten_producer_id(producer);
    let timeout_ms = i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX);
    // SAFETY: `producer` keeps the client alive, and any thread may flush. The producer's own thread takes the reports.
    let code = unsafe { rd_kafka_flush(producer.client().native_ptr(), timeout_ms) };
    match RDKafkaErrorCode::from(code) {
        RDKafkaErrorCode::NoError => Ok(()),
        code => Err(KafkaError::Flush(code)),
    }
}

/// librdkafka asks for its producer id after each Metadata response. The first response closes the bootstrap
/// connection, so that attempt fails, and the records would wait 500 ms for the next one. A second response ends the
/// wait. A Metadata request may create its topic, so none is sent before the first record.
fn hasten_producer_id(producer: &ThreadedProducer<Deliveries>) {
    let deliveries = producer.context();
    if let Some(topic) = deliveries.first_topic.get().filter(|_| deliveries.delivered() == 0) {
        deliveries.producer_id_hastened.call_once(|| {
            let fetch = || producer.client().fetch_metadata(Some(topic), METADATA_WAIT);
            // The delivery reports have any lasting error.
            let _ = fetch().and_then(|_| fetch());
        });
    }
}

#[cfg(test)]
mod tests {
    use rdkafka::config::ClientConfig;

    use super::*;

    /// A producer with one queued record, which would linger for longer than any flush waits.
    fn lingering(config: &mut ClientConfig) -> ThreadedProducer<Deliveries> {
        let config = config.set("linger.ms", "200000");
        let producer = config.create_with_context(Deliveries::default()).unwrap();
        enqueue(&producer, BaseRecord::to("t").payload(&b"v"[..])).unwrap();
        producer
    }

    #[test]
    fn a_flush_sends_at_once_and_returns_after_the_report() {
        let producer = lingering(ClientConfig::new().set("test.mock.num.brokers", "1"));
        flush(&producer, Duration::from_secs(60)).unwrap();
        assert_eq!(producer.context().delivered(), 1);
    }

    #[test]
    fn a_flush_without_a_broker_times_out() {
        let producer = lingering(&mut ClientConfig::new());
        let error = flush(&producer, Duration::from_millis(1)).unwrap_err();
        assert_eq!(error.rdkafka_error_code(), Some(RDKafkaErrorCode::OperationTimedOut));
    }
}
