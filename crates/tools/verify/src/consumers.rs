//! Consumers without a group. Each reads all partitions from offset 0 while the producers are writing.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use history::Event;
use rdkafka::client::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{BorrowedMessage, Message as _};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use terminal::relay::CreateClient as _;

use super::closing::{CloseWatch, close, close_and_check, watched};
use super::mirror::Mover;
use super::plan::Plan;
use super::read_runs::ReadRuns;
use super::recorder::Recorder;

/// The poll timeout. When a poll times out, the records consumed so far are written to the run's history.
const POLL: Duration = Duration::from_millis(50);
/// The time limit for clients to stop. It includes a last commit and the close, which has a shorter limit.
const END_WITHIN: Duration = Duration::from_secs(60);

/// The running consumers.
#[derive(Debug)]
pub(super) struct Consumers {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Result<()>>>,
    /// The next offset to read, by consumer and partition.
    positions: Vec<Arc<Vec<AtomicU64>>>,
}

impl Consumers {
    /// Starts `plan.consumers` consumers. The run's history identifies them by consecutive numbers, starting at 0.
    pub(super) fn start(plan: &Plan, recorder: &Recorder) -> Result<Self> {
        let stop = Arc::<AtomicBool>::default();
        let (mut threads, mut positions) = (Vec::new(), Vec::new());
        for reader in 0..plan.consumers {
            let consumer = assigned_consumer(plan)?;
            let own: Arc<Vec<AtomicU64>> = Arc::new((0..plan.partitions).map(|_| AtomicU64::new(0)).collect());
            positions.push(Arc::clone(&own));
            let (stop, plan, recorder) = (Arc::clone(&stop), plan.clone(), recorder.clone());
            let builder = std::thread::Builder::new().name(format!("consumer-{reader}"));
            threads.push(builder.spawn(move || consume(consumer, reader, &own, plan, &recorder, &stop))?);
        }
        Ok(Self {
            stop,
            threads,
            positions,
        })
    }

    /// Describes the first consumer that hasn't read a partition up to its offset in `ends`. Returns `None` if all
    /// consumers have caught up.
    pub(super) fn behind(&self, ends: &[u64]) -> Option<String> {
        self.positions.iter().enumerate().find_map(|(reader, positions)| {
            let (partition, position, end) = first_behind(positions, ends)?;
            Some(format!(
                "consumer {reader} is at offset {position} of {end} in partition {partition}"
            ))
        })
    }

    /// Stops the consumers.
    pub(super) fn finish(self, recorder: &Recorder) -> Result<()> {
        self.stop.store(true, Ordering::Relaxed);
        join("consumer", self.threads, recorder)?.into_iter().collect()
    }
}

/// Reads until `stop` is set. After a move it goes on at its `positions`, like an application that stores its offsets.
fn consume(
    mut consumer: BaseConsumer<CloseWatch>,
    reader: u16,
    positions: &[AtomicU64],
    mut plan: Plan,
    recorder: &Recorder,
    stop: &AtomicBool,
) -> Result<()> {
    let mut runs = ReadRuns::new(recorder.clone(), reader, plan.run);
    while !stop.load(Ordering::Relaxed) {
        if plan.must_move(Mover::Consumer(reader)) {
            let _ = close(consumer);
            plan.move_over(Mover::Consumer(reader));
            let offsets = positions.iter().map(|position| position.load(Ordering::Relaxed));
            consumer = consumer_at(&plan, &offset_list(&plan, offsets)?)?;
        }
        match consumer.poll(POLL) {
            Some(Ok(message)) => {
                runs.add(&message);
                let partition = usize::try_from(message.partition()).unwrap_or(usize::MAX);
                if let Some(place) = positions.get(partition) {
                    place.store(next_offset(&message), Ordering::Relaxed);
                }
            }
            Some(Err(error)) => note_refusal(recorder, reader, &error),
            None => runs.flush(),
        }
    }
    runs.flush();
    close_and_check(consumer, &format!("consumer {reader}"), recorder);
    Ok(())
}

/// The first partition whose offset is below its end offset. Returns the partition, the offset and the end offset.
pub(super) fn first_behind(offsets: &[AtomicU64], ends: &[u64]) -> Option<(usize, u64, u64)> {
    offsets
        .iter()
        .zip(ends)
        .enumerate()
        .find_map(|(partition, (offset, end))| {
            let offset = offset.load(Ordering::Relaxed);
            (offset < *end).then_some((partition, offset, *end))
        })
}

/// The offset after this record.
pub(super) fn next_offset(message: &BorrowedMessage<'_>) -> u64 {
    u64::try_from(message.offset()).map_or(0, |offset| offset + 1)
}

/// Waits for the threads' results, but at most [`END_WITHIN`], so that a stuck thread can't keep the test from
/// reporting its verdict. A thread that is still running violates LIVE-1.
pub(super) fn join<T>(what: &str, threads: Vec<JoinHandle<T>>, recorder: &Recorder) -> Result<Vec<T>> {
    let deadline = Instant::now() + END_WITHIN;
    let mut ended = Vec::new();
    for thread in threads {
        while !thread.is_finished() && Instant::now() < deadline {
            std::thread::park_timeout(POLL);
        }
        if thread.is_finished() {
            ended.push(thread.join().map_err(|_| anyhow!("the thread of a {what} panicked"))?);
        } else {
            let seconds = END_WITHIN.as_secs();
            let what = format!("a {what} hasn't stopped {seconds} s after the request to stop");
            recorder.record(Event::Stalled { what });
        }
    }
    Ok(ended)
}

/// A client context that discards librdkafka's log lines.
#[derive(Debug)]
pub(super) struct Quiet;

impl ClientContext for Quiet {
    fn log(&self, _level: RDKafkaLogLevel, _facility: &str, _message: &str) {}
}

impl ConsumerContext for Quiet {}

/// Notes in the history that a consumer's offset was out of range. With `auto.offset.reset=error`, librdkafka reports
/// this error once and then stops reading the partition. Other errors are ignored, because librdkafka recovers from
/// them by itself.
pub(super) fn note_refusal(recorder: &Recorder, reader: u16, error: &KafkaError) {
    if error.rdkafka_error_code() == Some(RDKafkaErrorCode::AutoOffsetReset) {
        let error = error.to_string();
        recorder.record(Event::OutOfRange { reader, error });
    }
}

/// Creates a consumer without a group, and assigns it every partition of the test topic at offset 0.
pub(super) fn assigned_consumer(plan: &Plan) -> Result<BaseConsumer<CloseWatch>> {
    consumer_at(plan, &beginnings(plan)?)
}

fn consumer_at(plan: &Plan, offsets: &TopicPartitionList) -> Result<BaseConsumer<CloseWatch>> {
    let mut config = plan.consumer("klamm-verify-without-group");
    config.set("auto.offset.reset", "error");
    let consumer: BaseConsumer<CloseWatch> = plan.connection.create(&watched(config), CloseWatch::default())?;
    consumer.assign(offsets)?;
    Ok(consumer)
}

/// Offset 0 of every partition of the run's topic.
pub(super) fn beginnings(plan: &Plan) -> Result<TopicPartitionList> {
    offset_list(plan, (0..plan.partitions).map(|_| 0))
}

fn offset_list(plan: &Plan, offsets: impl Iterator<Item = u64>) -> Result<TopicPartitionList> {
    let mut list = TopicPartitionList::new();
    for (partition, offset) in (0..).zip(offsets) {
        list.add_partition_offset(&plan.topic, partition, Offset::Offset(i64::try_from(offset)?))?;
    }
    Ok(list)
}
