//! The producer of a benchmark, and its delivery reports.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::Thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, bail};
use parking_lot::Mutex;
use rdkafka::client::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::DeliveryResult;
use rdkafka::producer::{BaseRecord, NoCustomPartitioner, ProducerContext, ThreadedProducer};
use terminal::clients::UnreachableNote;
use terminal::relay::CreateClient as _;
use terminal::stop_signal::StopSignal;

use super::latencies::Latencies;
use super::target::Session;

/// The interval of progress updates while records are waiting for acknowledgements.
const CHECK_INTERVAL: Duration = Duration::from_millis(1);

/// The default properties of a producer. `acks=all` waits until all in-sync replicas have a record.
const SETTINGS: [(&str, &str); 4] = [
    ("acks", "all"),
    // A record counts as failed if it isn't acknowledged within this time.
    ("message.timeout.ms", "60000"),
    // The same queue length as in librdkafka's own benchmark, but with a lower memory limit.
    ("queue.buffering.max.messages", "200000"),
    ("queue.buffering.max.kbytes", "262144"),
];

/// A benchmark's librdkafka producer, which writes to one topic and collects the delivery reports.
pub(super) struct Sender {
    client: ThreadedProducer<Deliveries>,
    deliveries: Arc<State>,
    topic: String,
    keys: Option<NonZeroU64>,
    /// The number of records that have got a key.
    keyed: AtomicU64,
}

/// The delivery reports since the start of the measurement.
#[derive(Debug)]
pub(super) struct Delivered {
    pub(super) latencies: Latencies,
    pub(super) failed: u64,
    /// The time from the start of the measurement to the last acknowledgement.
    pub(super) took: Duration,
    first_error: Option<String>,
}

impl Delivered {
    /// Returns an error if any record failed.
    pub(super) fn check(&self, topic: &str) -> Result<()> {
        match &self.first_error {
            None => Ok(()),
            Some(error) => bail!(
                "{} of {} records were not written to {topic}. First error: {error}",
                self.failed,
                self.failed + self.latencies.count()
            ),
        }
    }
}

#[derive(Debug)]
struct State {
    /// The instant from which the sending time of each record is measured.
    origin: Instant,
    answers: Mutex<Answers>,
    acknowledged: AtomicU64,
    answered: AtomicU64,
    /// The thread to wake after each delivery report, if `wake` is set.
    waiter: Thread,
    wake: AtomicBool,
}

#[derive(Debug, Default)]
struct Answers {
    latencies: Latencies,
    failed: u64,
    first_error: Option<String>,
    last: Option<Instant>,
}

#[derive(Debug)]
struct Deliveries {
    state: Arc<State>,
    unreachable: UnreachableNote,
}

impl ClientContext for Deliveries {
    fn log(&self, _level: RDKafkaLogLevel, _facility: &str, _message: &str) {
        // librdkafka's log lines are dropped, because each failed record gets a delivery report with its error.
    }

    fn error(&self, error: KafkaError, reason: &str) {
        self.unreachable.on_error(&error, reason);
    }
}

impl ProducerContext<NoCustomPartitioner> for Deliveries {
    /// The sending time in nanoseconds since `origin`. It is a plain integer, because allocating a `Box` per record
    /// would cost more than sending the record.
    type DeliveryOpaque = usize;

    fn delivery(&self, result: &DeliveryResult<'_>, since: usize) {
        let state = &self.state;
        let now = Instant::now();
        let mut answers = state.answers.lock();
        match result {
            Ok(_) => {
                let took = (now - state.origin).saturating_sub(Duration::from_nanos(since as u64));
                answers.latencies.add(took);
                answers.last = Some(now);
                state.acknowledged.fetch_add(1, Ordering::Relaxed);
            }
            Err((error, _)) => {
                answers.failed += 1;
                answers.first_error.get_or_insert_with(|| error.to_string());
            }
        }
        drop(answers);
        // The waiter writes `wake` and then reads `answered`. Only with `SeqCst` does one side see the other's write.
        state.answered.fetch_add(1, Ordering::SeqCst);
        if state.wake.load(Ordering::SeqCst) {
            state.waiter.unpark();
        }
    }
}

impl Sender {
    /// Connects to the cluster. `settings` are librdkafka properties that override [`SETTINGS`]. The calling thread
    /// must be the one that waits for the delivery reports.
    pub(super) fn new(session: &Session, settings: &[(&str, &str)]) -> Result<Self> {
        let config = session.config(&[SETTINGS.as_slice(), settings].concat());
        let state = Arc::new(State {
            origin: Instant::now(),
            answers: Mutex::default(),
            acknowledged: AtomicU64::new(0),
            answered: AtomicU64::new(0),
            waiter: std::thread::current(),
            wake: AtomicBool::new(false),
        });
        let context = Deliveries {
            state: Arc::clone(&state),
            unreachable: UnreachableNote::default(),
        };
        Ok(Self {
            client: session.connection.create(&config, context)?,
            deliveries: state,
            topic: session.topic.name.clone(),
            keys: None,
            keyed: AtomicU64::new(0),
        })
    }

    /// Gives the records this many keys in turn. The first record has a key of its own, for `klamm bench queue --stuck`.
    pub(super) fn with_keys(self, keys: Option<NonZeroU64>) -> Self {
        Self { keys, ..self }
    }

    /// Writes a record to every partition and waits for the acknowledgements. Afterwards the client knows all leaders
    /// and is connected to them. During the wait, `after_each` is called regularly with the number of records
    /// acknowledged so far.
    pub(super) fn write_to_each(
        &self,
        partitions: std::ops::Range<i32>,
        payload: &[u8],
        stop: &StopSignal,
        mut after_each: impl FnMut(u64),
    ) -> Result<()> {
        let mut sent = 0;
        for partition in partitions {
            self.send(payload, Some(partition), Instant::now(), stop, || {})?;
            sent += 1;
        }
        while self.answered() < sent && !stop.requested() {
            after_each(self.acknowledged());
            stop.wait(CHECK_INTERVAL);
        }
        let answers = self.deliveries.answers.lock();
        match &answers.first_error {
            Some(error) => Err(anyhow!("writing to {} failed: {error}", self.topic)),
            None => Ok(()),
        }
    }

    /// Starts the measurement and discards the results of earlier records. Call it only when no record is in flight.
    pub(super) fn start_clock(&self) -> Instant {
        *self.deliveries.answers.lock() = Answers::default();
        self.deliveries.acknowledged.store(0, Ordering::Relaxed);
        self.deliveries.answered.store(0, Ordering::Release);
        Instant::now()
    }

    /// Sends a record. If librdkafka's queue is full, waits until there is room or a stop signal arrives, and calls
    /// `meanwhile` during the wait. The record's latency is measured from `since`.
    pub(super) fn send(
        &self,
        payload: &[u8],
        partition: Option<i32>,
        since: Instant,
        stop: &StopSignal,
        mut meanwhile: impl FnMut(),
    ) -> Result<()> {
        let since = since.saturating_duration_since(self.deliveries.origin).as_nanos();
        let opaque = usize::try_from(since).unwrap_or(usize::MAX);
        let key = self.keys.map(|keys| match self.keyed.fetch_add(1, Ordering::Relaxed) {
            0 => "first".to_owned(),
            number => (number % keys).to_string(),
        });
        loop {
            let mut record: BaseRecord<'_, str, [u8], usize> =
                BaseRecord::with_opaque_to(&self.topic, opaque).payload(payload);
            record.partition = partition;
            record.key = key.as_deref();
            match self.client.send(record) {
                Ok(()) => return Ok(()),
                Err((KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull), _)) if stop.requested() => {
                    return Ok(());
                }
                Err((KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull), _)) => {
                    meanwhile();
                    stop.wait(CHECK_INTERVAL);
                }
                Err((error, _)) => {
                    return Err(error).with_context(|| format!("librdkafka refused a record for topic {}", self.topic));
                }
            }
        }
    }

    /// The number of acknowledged records.
    pub(super) fn acknowledged(&self) -> u64 {
        self.deliveries.acknowledged.load(Ordering::Relaxed)
    }

    fn answered(&self) -> u64 {
        self.deliveries.answered.load(Ordering::SeqCst)
    }

    /// Waits until `sent` records have been acknowledged or have failed. The delivery timeout limits the wait, and a
    /// stop signal ends it early.
    pub(super) fn wait_for_answers(&self, sent: u64, stop: &StopSignal) {
        self.deliveries.wake.store(true, Ordering::SeqCst);
        while self.answered() < sent && !stop.requested() {
            stop.wait(Duration::from_millis(100));
        }
        self.deliveries.wake.store(false, Ordering::Relaxed);
    }

    /// Waits for the delivery reports of all sent records. librdkafka's own `flush` isn't used, because it ignores
    /// `linger.ms` and so changes the size of batches.
    pub(super) fn drain(&self, sent: u64, stop: &StopSignal) {
        while self.answered() < sent && !stop.requested() {
            stop.wait(CHECK_INTERVAL);
        }
    }

    /// Takes the results of the delivery reports since the measurement started at `began`.
    pub(super) fn delivered(&self, began: Instant) -> Delivered {
        let answers = std::mem::take(&mut *self.deliveries.answers.lock());
        Delivered {
            took: answers.last.map_or(Duration::ZERO, |last| last - began),
            failed: answers.failed,
            first_error: answers.first_error,
            latencies: answers.latencies,
        }
    }
}
