//! Sends records with librdkafka's producer and counts the delivery reports.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use parking_lot::Mutex;
use rdkafka::client::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{DeliveryResult, Message as _};
use rdkafka::producer::{BaseRecord, NoCustomPartitioner, Producer as _, ProducerContext, ThreadedProducer};

use super::unreachable_note::UnreachableNote;
use crate::output::{note, write_line};

/// The pause before a record is sent again after librdkafka's queue was full.
const QUEUE_FULL_PAUSE: Duration = Duration::from_millis(100);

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
    loop {
        match producer.send(record) {
            Ok(()) => return Ok(()),
            Err((KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull), back)) => {
                record = back;
                // Wait for room in the queue. An error from `flush` only means that the queue isn't empty yet.
                let _ = producer.flush(QUEUE_FULL_PAUSE);
            }
            Err((error, record)) => {
                return Err(error).with_context(|| format!("librdkafka refused a record for topic {}", record.topic));
            }
        }
    }
}
