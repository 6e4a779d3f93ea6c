//! A producer of librdkafka that notes its records, their acknowledgements and its commits in the history.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use history::Identity;
use history::restore::{GroupOffsets, RestoreEvent};
use rdkafka::ClientConfig;
use rdkafka::client::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::message::{DeliveryResult, Message as _};
use rdkafka::producer::{BaseRecord, Producer as _, ProducerContext, ThreadedProducer};
use terminal::relay::CreateClient as _;

use super::notes::Notes;
use crate::plan::Plan;

/// The time limit of a transactional call.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest that brokers allow by default. So only the restore can end the transactions that the wipe leaves open.
pub(super) const TRANSACTION_TIMEOUT_MS: i32 = 900_000;
/// The size limit of a record's value.
const VALUE_BYTES_MAX: u64 = 500;

pub(super) struct Writer<'a> {
    plan: &'a Plan,
    number: u16,
    producer: ThreadedProducer<Deliveries>,
    transaction: Option<u64>,
}

impl<'a> Writer<'a> {
    pub(super) fn idempotent(plan: &'a Plan, notes: &Arc<Notes>, number: u16) -> Result<Self> {
        Self::new(plan, notes, number, &plan.producer(number))
    }

    /// Fences the earlier writer with this number.
    pub(super) fn transactional(plan: &'a Plan, notes: &Arc<Notes>, number: u16) -> Result<Self> {
        let mut config = plan.producer(number);
        config
            .set("transactional.id", plan.group(number))
            .set("transaction.timeout.ms", TRANSACTION_TIMEOUT_MS.to_string());
        let writer = Self::new(plan, notes, number, &config)?;
        // Without a connection, librdkafka delays its search for the coordinator.
        writer
            .producer
            .client()
            .fetch_metadata(Some(&plan.topic), CALL_TIMEOUT)?;
        writer.producer.init_transactions(CALL_TIMEOUT)?;
        Ok(writer)
    }

    fn new(plan: &'a Plan, notes: &Arc<Notes>, number: u16, config: &ClientConfig) -> Result<Self> {
        let deliveries = Deliveries {
            notes: Arc::clone(notes),
            has_succeeded: AtomicBool::new(false),
        };
        Ok(Self {
            plan,
            number,
            producer: plan.connection.create(config, deliveries)?,
            transaction: None,
        })
    }

    pub(super) fn send(&self, partition: u32) -> Result<()> {
        let (serial, key, value) = new_record(self.plan, self.notes(), self.number, partition, self.transaction);
        let record: BaseRecord<'_, [u8], [u8], _> = BaseRecord::with_opaque_to(&self.plan.topic, Box::new(serial));
        let record = record.key(&key).payload(&value).partition(i32::try_from(partition)?);
        self.producer.send(record).map_err(|(error, _)| error.into())
    }

    pub(super) fn unanswered(&self) -> i32 {
        self.producer.in_flight_count()
    }

    pub(super) fn has_succeeded(&self) -> bool {
        self.producer.context().has_succeeded.load(Ordering::Acquire)
    }

    /// Waits until all records have an answer. The `flush` of `rdkafka` would take 100 ms.
    pub(super) fn flush(&self, within: Duration) -> Result<()> {
        let began = Instant::now();
        while self.unanswered() > 0 {
            ensure!(began.elapsed() < within, "a record has no answer");
            std::thread::park_timeout(Duration::from_millis(1));
        }
        Ok(())
    }

    pub(super) fn begin(&mut self) -> Result<()> {
        self.transaction = Some(self.notes().serial());
        Ok(self.producer.begin_transaction()?)
    }

    pub(super) fn commit(&mut self) -> Result<()> {
        if let Some(id) = self.transaction.take() {
            self.notes()
                .record(RestoreEvent::Committing(id, self.number, GroupOffsets::new()));
            self.producer.commit_transaction(CALL_TIMEOUT)?;
            self.notes().record(RestoreEvent::Committed(id));
        }
        Ok(())
    }

    fn notes(&self) -> &Notes {
        &self.producer.context().notes
    }
}

/// Notes a record as sent. Returns its serial, key and value. Keys differ, so that compaction removes no record.
pub(super) fn new_record(
    plan: &Plan,
    notes: &Notes,
    producer: u16,
    partition: u32,
    transaction: Option<u64>,
) -> (u64, Vec<u8>, Vec<u8>) {
    let serial = notes.serial();
    let (key, mut value) = (serial.to_be_bytes(), Vec::new());
    let identity = Identity {
        run: plan.run,
        producer,
        partition,
        sequence: serial,
    };
    identity.write(Some(&key), (serial % VALUE_BYTES_MAX) as usize, &mut value);
    notes.record(RestoreEvent::Sent {
        serial,
        producer,
        partition,
        transaction,
    });
    (serial, key.to_vec(), value)
}

struct Deliveries {
    notes: Arc<Notes>,
    has_succeeded: AtomicBool,
}

impl ClientContext for Deliveries {
    fn log(&self, _level: RDKafkaLogLevel, _facility: &str, _message: &str) {}
}

impl ProducerContext for Deliveries {
    type DeliveryOpaque = Box<u64>;

    fn delivery(&self, result: &DeliveryResult<'_>, serial: Box<u64>) {
        if let Ok(message) = result {
            self.notes.record(RestoreEvent::Acked(*serial, message.offset()));
            self.has_succeeded.store(true, Ordering::Release);
        }
    }
}
