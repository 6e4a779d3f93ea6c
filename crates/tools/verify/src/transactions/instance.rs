//! One instance of a transactional producer. It writes its requests and their responses to the run's history.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use anyhow::{Result, ensure};
use history::{Decision, RecordId, TransactionEvent, TransactionId};
use rdkafka::client::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::DeliveryResult;
use rdkafka::producer::{BaseRecord, NoCustomPartitioner, Producer as _, ProducerContext, ThreadedProducer};
use terminal::relay::CreateClient as _;

use super::reader::Reader;
use super::setup::{self, TRANSACTION_TIMEOUT};
use super::value;
use crate::plan::Plan;
use crate::recorder::Recorder;

/// The timeout of each librdkafka transaction call, such as commit.
const CALL_TIMEOUT: Duration = TRANSACTION_TIMEOUT;
/// The wait for a first connection, and for a call that overruns its timeout.
const SLOW_CALL: Duration = Duration::from_secs(1);

/// One instance of a transactional producer, with its own producer epoch.
pub(super) struct Instance {
    producer: ThreadedProducer<Deliveries>,
    recorder: Recorder,
    run: u64,
    topic: String,
    /// The number of records in the current transaction.
    sent: u32,
    delivery_failed: Arc<AtomicBool>,
}

impl Instance {
    /// Creates the producer. Older instances aren't fenced until [`Self::initialize`] is called.
    pub(super) fn new(plan: &Plan, recorder: &Recorder, client: u16, timeout: Duration) -> Result<Self> {
        let delivery_failed = Arc::default();
        let deliveries = Deliveries {
            recorder: recorder.clone(),
            failed: Arc::clone(&delivery_failed),
        };
        Ok(Self {
            producer: plan
                .connection
                .create(&setup::producer(plan, client, timeout), deliveries)?,
            recorder: recorder.clone(),
            run: plan.run,
            topic: plan.transactions_topic(),
            sent: 0,
            delivery_failed,
        })
    }

    /// Initializes transactions. This bumps the producer epoch of the client's transactional id, which fences older
    /// instances.
    pub(super) fn initialize(&self, client: u16) -> Result<()> {
        // Open a connection first. Without one, librdkafka delays its search for the coordinator. A timeout is no
        // reason to start again: on a busy machine, each new producer's logins would take even longer.
        let _ = self.producer.client().fetch_metadata(Some(&self.topic), SLOW_CALL);
        self.producer.init_transactions(CALL_TIMEOUT)?;
        self.recorder.transaction(TransactionEvent::Initialized(client));
        Ok(())
    }

    pub(super) fn begin(&mut self, id: TransactionId) -> Result<()> {
        self.sent = 0;
        self.recorder.transaction(TransactionEvent::Began(id));
        Ok(self.producer.begin_transaction()?)
    }

    pub(super) fn send(&mut self, transaction: TransactionId, partition: u32, copy_of: Option<RecordId>) -> Result<()> {
        let record = RecordId {
            transaction,
            index: self.sent,
            partition,
        };
        self.sent += 1;
        self.recorder.transaction(TransactionEvent::Sent { record, copy_of });
        let value = value::encode(self.run, record);
        let message: BaseRecord<'_, [u8], [u8], _> = BaseRecord::with_opaque_to(&self.topic, Box::new(record));
        let message = message.payload(&value).partition(i32::try_from(partition)?);
        self.producer.send(message).map_err(|(error, _)| error.into())
    }

    /// Waits until all records are acknowledged.
    pub(super) fn flush(&self) -> Result<()> {
        self.producer.flush(CALL_TIMEOUT)?;
        ensure!(
            !self.delivery_failed.load(Ordering::Relaxed),
            "a record wasn't acknowledged"
        );
        Ok(())
    }

    /// Adds the reader's positions to the transaction, as the offsets to commit for the reader's group.
    pub(super) fn send_offsets(&self, id: TransactionId, reader: &Reader) -> Result<()> {
        let (offsets, group) = (reader.offsets()?, reader.group()?);
        self.recorder
            .transaction(TransactionEvent::OffsetsSent(id, reader.positions()));
        // librdkafka 2.12 doesn't apply the timeout while it waits for the group's coordinator, and can wait for ever.
        let (producer, (answer, answered)) = (self.producer.clone(), mpsc::channel());
        std::thread::Builder::new()
            .spawn(move || answer.send(producer.send_offsets_to_transaction(&offsets, &group, CALL_TIMEOUT)))?;
        let timed_out = KafkaError::Global(RDKafkaErrorCode::OperationTimedOut);
        let answer = answered.recv_timeout(CALL_TIMEOUT + SLOW_CALL);
        Ok(answer.unwrap_or(Err(timed_out))?)
    }

    pub(super) fn end(&self, id: TransactionId, decision: Decision) -> Result<()> {
        self.recorder.transaction(TransactionEvent::Ending(id, decision));
        match decision {
            Decision::Commit => self.producer.commit_transaction(CALL_TIMEOUT)?,
            Decision::Abort => self.producer.abort_transaction(CALL_TIMEOUT)?,
        }
        self.recorder.transaction(TransactionEvent::Ended(id));
        Ok(())
    }

    /// Simulates a crash: closes the connections and leaves the transaction open. The producer is closed on another
    /// thread, because librdkafka may block on a frozen broker while it closes.
    pub(super) fn kill(self) {
        // If the thread can't be spawned, the producer is dropped on this thread instead.
        let _ = std::thread::Builder::new().spawn(move || drop(self));
    }
}

/// The librdkafka context of a transactional producer. It writes acknowledgements to the history.
struct Deliveries {
    recorder: Recorder,
    failed: Arc<AtomicBool>,
}

impl ClientContext for Deliveries {
    /// librdkafka's errors become notes in the history. `-X log_level=7 -X debug=eos` adds its other lines.
    fn log(&self, _level: RDKafkaLogLevel, facility: &str, message: &str) {
        let text = format!("transactional producer: {facility} {message}");
        self.recorder.record(history::Event::Note { text });
    }
}

impl ProducerContext<NoCustomPartitioner> for Deliveries {
    type DeliveryOpaque = Box<RecordId>;

    fn delivery(&self, result: &DeliveryResult<'_>, record: Box<RecordId>) {
        match result {
            Ok(_) => self.recorder.transaction(TransactionEvent::Acked(*record)),
            Err(_) => self.failed.store(true, Ordering::Relaxed),
        }
    }
}
