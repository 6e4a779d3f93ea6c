//! Idempotent producers with `acks=all`. They keep sending during faults.
//!
//! The producers differ in codec, linger time and batch size. Keys, partitions, record sizes and bursts are random.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow};
use history::{Event, Identity, Records};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use rdkafka::client::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{DeliveryResult, Message as _};
use rdkafka::producer::{BaseRecord, NoCustomPartitioner, Producer as _, ProducerContext, ThreadedProducer};
use terminal::relay::CreateClient as _;

use super::mirror::Mover;
use super::plan::{ANSWERS_WITHIN, Plan};
use super::recorder::Recorder;

/// The maximum number of unacknowledged records per producer and partition.
const IN_FLIGHT: usize = 1_000;
/// The limit of one producer's unacknowledged records in all partitions. It is just below librdkafka's queue size.
const IN_FLIGHT_OF_ALL: usize = 90_000;
/// A partition gets no new records while one has waited this long. On a slow cluster they would time out in the queue.
/// librdkafka then resends others with a new producer epoch, and no broker can recognise those duplicates.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// The pause between two rounds of a producer's send loop. Each round sends bursts of records.
const PAUSE: Duration = Duration::from_millis(4);
/// The most time that a delayed producer catches up on. Without this limit, it would send a flood of records after a
/// long delay.
const BACKLOG: Duration = Duration::from_millis(100);
/// The maximum number of records in a burst. All records of a burst are sent to the same partition.
const BURST_MAX: u32 = 50;
/// The number of records in each round of the send loop if there is no rate limit. Records for a partition with too
/// many unacknowledged records are skipped.
const UNLIMITED: f64 = 2_000.0;
/// Acknowledgements that arrive within this many microseconds are combined into one event of the run's history.
const ONE_EVENT_US: u64 = 200;
/// How long to wait for the remaining delivery reports of a client that had a fatal error.
const GIVE_UP_WITHIN: Duration = Duration::from_secs(10);

/// The running producers.
#[derive(Debug)]
pub(super) struct Producers {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Result<()>>>,
}

impl Producers {
    /// Starts the producers.
    pub(super) fn start(plan: &Plan, recorder: &Recorder, seed: u64) -> Result<Self> {
        let stop = Arc::<AtomicBool>::default();
        let mut threads = Vec::new();
        for number in 0..plan.producers {
            let answers = Arc::new(Answers::new(recorder.clone(), number, plan.partitions));
            let sending = Sending {
                number,
                plan: plan.clone(),
                recorder: recorder.clone(),
                client: client(plan, &answers)?,
                answers,
                next: vec![0; plan.partitions as usize],
                send_times: vec![SendTimes::default(); plan.partitions as usize],
                random: SmallRng::seed_from_u64(seed ^ u64::from(number)),
                value: Vec::new(),
            };
            let stop = Arc::clone(&stop);
            let builder = std::thread::Builder::new().name(format!("producer-{number}"));
            threads.push(builder.spawn(move || sending.run(&stop))?);
        }
        Ok(Self { stop, threads })
    }

    /// Whether a producer has stopped because of an error.
    pub(super) fn any_ended(&self) -> bool {
        self.threads.iter().any(JoinHandle::is_finished)
    }

    /// Stops sending and waits for the delivery reports of all records.
    pub(super) fn finish(self) -> Result<()> {
        self.stop.store(true, Ordering::Relaxed);
        for thread in self.threads {
            thread
                .join()
                .map_err(|_| anyhow!("the thread of a producer panicked"))??;
        }
        Ok(())
    }
}

fn client(plan: &Plan, answers: &Arc<Answers>) -> Result<ThreadedProducer<Context>> {
    let context = Context(Arc::clone(answers));
    plan.connection.create(&plan.producer(answers.producer), context)
}

/// Collects a producer's delivery reports and adds them to the history.
#[derive(Debug)]
struct Answers {
    recorder: Recorder,
    producer: u16,
    /// The number of records without a delivery report, by partition.
    waiting: Vec<AtomicUsize>,
    open: Mutex<Option<Open>>,
}

/// Consecutive acknowledgements that aren't in the history yet, because later acknowledgements may be merged into the
/// same event.
#[derive(Debug)]
struct Open {
    us: u64,
    offset: Option<u64>,
    records: Records,
}

impl Answers {
    fn new(recorder: Recorder, producer: u16, partitions: u32) -> Self {
        Self {
            recorder,
            producer,
            waiting: (0..partitions).map(|_| AtomicUsize::new(0)).collect(),
            open: Mutex::new(None),
        }
    }

    fn all_waiting(&self) -> usize {
        self.waiting.iter().map(|waiting| waiting.load(Ordering::Acquire)).sum()
    }

    fn waiting(&self, partition: u32) -> Option<&AtomicUsize> {
        self.waiting.get(partition as usize)
    }

    fn on_acked(&self, partition: u32, sequence: u64, offset: Option<u64>) {
        let us = self.recorder.us();
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(open) = open.as_mut() {
            let count = u64::from(open.records.count);
            let follows = open.records.partition == partition
                && open.records.sequence + count == sequence
                && open.offset.map(|first| first + count) == offset
                && us.saturating_sub(open.us) < ONE_EVENT_US;
            if follows {
                open.records.count += 1;
                return;
            }
        }
        let records = Records {
            producer: self.producer,
            partition,
            sequence,
            count: 1,
        };
        let before = open.replace(Open { us, offset, records });
        self.write(before);
    }

    /// Adds a failed write to the history. If `is_refusal` is true, the record is certainly not in the log. Otherwise
    /// its outcome is unknown.
    fn on_failed(&self, partition: u32, sequence: u64, error: &KafkaError, is_refusal: bool) {
        self.flush();
        let records = Records {
            producer: self.producer,
            partition,
            sequence,
            count: 1,
        };
        let code = error.rdkafka_error_code().unwrap_or(RDKafkaErrorCode::Unknown);
        let error = format!("{code:?}");
        self.recorder.record(if is_refusal {
            Event::Refused { records, error }
        } else {
            Event::Unknown { records, error }
        });
    }

    fn flush(&self) {
        let open = self.open.lock().unwrap_or_else(PoisonError::into_inner).take();
        self.write(open);
    }

    fn write(&self, open: Option<Open>) {
        if let Some(Open { us, offset, records }) = open {
            self.recorder.record_at(us, Event::Acked { records, offset });
        }
    }
}

/// Whether the error proves that a record isn't in the log. This is only true of errors that reject the request itself,
/// so that every attempt must have failed. After any other error, an earlier attempt may have been written and its
/// response lost.
fn is_refusal(error: &KafkaError) -> bool {
    matches!(
        error.rdkafka_error_code(),
        Some(
            RDKafkaErrorCode::MessageSizeTooLarge
                | RDKafkaErrorCode::InvalidRequiredAcks
                | RDKafkaErrorCode::TopicAuthorizationFailed
                | RDKafkaErrorCode::ClusterAuthorizationFailed
                | RDKafkaErrorCode::InvalidRecord
        )
    )
}

#[derive(Debug, Clone)]
struct Context(Arc<Answers>);

impl ClientContext for Context {
    /// librdkafka's log is off by default. With `-X log_level=7 -X debug=eos`, its lines become notes in the history.
    fn log(&self, _level: RDKafkaLogLevel, facility: &str, message: &str) {
        let text = format!("producer {}: {facility} {message}", self.0.producer);
        self.0.recorder.record(Event::Note { text });
    }

    fn error(&self, error: KafkaError, reason: &str) {
        if error.rdkafka_error_code() == Some(RDKafkaErrorCode::Fatal) {
            let text = format!("producer {}: {reason}", self.0.producer);
            self.0.recorder.record(Event::Note { text });
        }
    }
}

impl ProducerContext<NoCustomPartitioner> for Context {
    type DeliveryOpaque = Box<(u32, u64)>;

    fn delivery(&self, result: &DeliveryResult<'_>, record: Box<(u32, u64)>) {
        let (partition, sequence) = *record;
        match result {
            Ok(message) => self
                .0
                .on_acked(partition, sequence, u64::try_from(message.offset()).ok()),
            Err((error, _)) => self.0.on_failed(partition, sequence, error, is_refusal(error)),
        }
        if let Some(waiting) = self.0.waiting(partition) {
            waiting.fetch_sub(1, Ordering::Release);
        }
    }
}

/// When the unanswered records of one partition were sent, oldest first.
#[derive(Debug, Clone, Default)]
struct SendTimes(VecDeque<Instant>);

impl SendTimes {
    /// Notes `count` new records, unless one of the last `waiting` has waited too long.
    fn admit(&mut self, count: usize, waiting: usize, now: Instant) -> bool {
        self.0.drain(..self.0.len().saturating_sub(waiting));
        let keeps_up = self.0.front().is_none_or(|oldest| now - *oldest < WAIT_MAX);
        if keeps_up {
            self.0.extend(std::iter::repeat_n(now, count));
        }
        keeps_up
    }
}

struct Sending {
    number: u16,
    plan: Plan,
    recorder: Recorder,
    client: ThreadedProducer<Context>,
    answers: Arc<Answers>,
    /// The number of this producer's next record, by partition. It identifies the record in the history, and isn't
    /// Kafka's idempotence sequence number.
    next: Vec<u64>,
    send_times: Vec<SendTimes>,
    random: SmallRng,
    value: Vec<u8>,
}

impl Sending {
    fn run(mut self, stop: &AtomicBool) -> Result<()> {
        let rate = self.plan.rate.map(|rate| rate as f64 / f64::from(self.plan.producers));
        let mut last = Instant::now();
        let mut budget = 0.0;
        let mut burst = 1;
        while !stop.load(Ordering::Relaxed) {
            std::thread::park_timeout(PAUSE);
            self.answers.flush();
            if self.client.client().fatal_error().is_some() {
                self.replace_client()?;
            }
            if self.plan.must_move(Mover::Producer(self.number)) {
                self.flush()?;
                self.plan.move_over(Mover::Producer(self.number));
                self.client = client(&self.plan, &self.answers)?;
            }
            let now = Instant::now();
            budget = match rate {
                Some(rate) => {
                    let most = (rate * BACKLOG.as_secs_f64()).max(f64::from(BURST_MAX));
                    (budget + rate * (now - last).as_secs_f64()).min(most)
                }
                None => UNLIMITED,
            };
            last = now;
            while budget >= f64::from(burst) {
                budget -= f64::from(burst);
                self.burst(burst);
                burst = self.random.random_range(1..=BURST_MAX);
            }
        }
        self.flush()
    }

    /// Waits for the delivery reports of all sent records.
    fn flush(&self) -> Result<()> {
        let flushed = self.client.flush(ANSWERS_WITHIN);
        self.answers.flush();
        match flushed {
            Ok(()) | Err(KafkaError::Flush(_)) => Ok(()),
            Err(error) => Err(error).context("waiting for the last acknowledgements failed"),
        }
    }

    /// Sends `count` records to a random partition. The burst is skipped if that partition has too many unacknowledged
    /// records, so that an unavailable partition doesn't block the others.
    fn burst(&mut self, count: u32) {
        let partition = self.random.random_range(0..self.plan.partitions);
        let Some(waiting) = self.answers.waiting(partition) else {
            return;
        };
        let limit = IN_FLIGHT.min(IN_FLIGHT_OF_ALL / self.plan.partitions as usize).max(50);
        let (unanswered, times) = (
            waiting.load(Ordering::Relaxed),
            &mut self.send_times[partition as usize],
        );
        if unanswered + count as usize > limit || !times.admit(count as usize, unanswered, Instant::now()) {
            return;
        }
        waiting.fetch_add(count as usize, Ordering::Relaxed);
        let Some(next) = self.next.get_mut(partition as usize) else {
            return;
        };
        let first = *next;
        *next += u64::from(count);
        // Add the `Sent` event first, so that it is in the history before any consumer can read the records.
        self.recorder.record(Event::Sent(Records {
            producer: self.number,
            partition,
            sequence: first,
            count,
        }));
        for at in 0..u64::from(count) {
            self.send(partition, first + at);
        }
    }

    fn send(&mut self, partition: u32, sequence: u64) {
        let is_ordered = self.plan.queue.as_ref().is_some_and(|it| it.ordered_lock_ms.is_some());
        let key = match self.random.random_range(0..4) {
            0 => None,
            // One key with a quarter of the records would set the pace of an ordered queue.
            1 if is_ordered => Some("k".repeat(self.random.random_range(0..10))),
            1 => Some(String::new()),
            2 => Some(format!("key-{}", self.random.random_range(0..100))),
            _ => Some(format!("{}-{sequence}", self.number)),
        };
        let bytes = match self.random.random_range(0..200) {
            0 => 20_000,
            1..=20 => self.random.random_range(1_000..4_000),
            _ => self.random.random_range(30..400),
        };
        let identity = Identity {
            run: self.plan.run,
            producer: self.number,
            partition,
            sequence,
        };
        identity.write(key.as_deref().map(str::as_bytes), bytes, &mut self.value);
        let opaque = Box::new((partition, sequence));
        let mut record: BaseRecord<'_, str, [u8], _> =
            BaseRecord::with_opaque_to(&self.plan.topic, opaque).payload(&self.value);
        record = record.partition(i32::try_from(partition).unwrap_or(i32::MAX));
        record.key = key.as_deref();
        if let Err((error, _)) = self.client.send(record) {
            // The record was never queued, so it can't be in the log.
            self.answers.on_failed(partition, sequence, &error, true);
            if let Some(waiting) = self.answers.waiting(partition) {
                waiting.fetch_sub(1, Ordering::Release);
            }
        }
    }

    /// Replaces a client after a fatal error. librdkafka has reported the client's pending records as failed, or is
    /// about to.
    fn replace_client(&mut self) -> Result<()> {
        let deadline = Instant::now() + GIVE_UP_WITHIN;
        while self.answers.all_waiting() > 0 && Instant::now() < deadline {
            std::thread::park_timeout(PAUSE);
        }
        self.answers.flush();
        self.client = client(&self.plan, &self.answers)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_gets_no_records_until_its_old_ones_are_answered() {
        let (mut times, start) = (SendTimes::default(), Instant::now());
        assert!(times.admit(3, 0, start));
        assert!(times.admit(2, 3, start + WAIT_MAX / 2));
        assert!(!times.admit(1, 3, start + WAIT_MAX));
        assert!(times.admit(1, 2, start + WAIT_MAX));
        assert!(times.admit(1, 0, start + WAIT_MAX * 9));
    }
}
