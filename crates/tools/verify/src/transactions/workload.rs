//! Starts the transactional clients, lets them finish, and reads their topic back with both isolation levels.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::Result;
use history::{Event, Isolation, TransactionEvent};
use rdkafka::producer::{BaseProducer, BaseRecord, DefaultProducerContext, Producer as _};
use terminal::relay::CreateClient as _;

use super::client::{Client, Signals};
use super::reader::Reader;
use super::setup::{COPY_JOBS, INPUTS, OUTPUTS, PARTITIONS, WRITERS};
use super::value;
use crate::consumers::join;
use crate::plan::Plan;
use crate::recorder::Recorder;

/// The time limit for writing the `END` records, and for receiving the next record when the topic is read back. It is
/// well above the transaction timeout.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);

/// The running clients.
#[derive(Debug)]
pub(crate) struct Workload {
    signals: Arc<Signals>,
    writers: Vec<JoinHandle<Result<()>>>,
    copy_jobs: Vec<JoinHandle<Result<()>>>,
}

impl Workload {
    /// Starts the writers and the copy jobs.
    pub(crate) fn start(plan: &Plan, recorder: &Recorder, seed: u64) -> Result<Self> {
        let signals = Arc::<Signals>::default();
        let start = |number| {
            let client = Client::new(number, plan, recorder, Arc::clone(&signals), seed)?;
            let builder = std::thread::Builder::new().name(format!("transactions-{number}"));
            Ok(builder.spawn(move || client.run())?)
        };
        Ok(Self {
            writers: WRITERS.map(start).collect::<Result<_>>()?,
            copy_jobs: COPY_JOBS.map(start).collect::<Result<_>>()?,
            signals,
        })
    }

    /// Tells the writers to commit one last transaction. It doesn't wait for them.
    pub(crate) fn wind_down(&self) {
        self.signals.finish.store(true, Ordering::Relaxed);
    }

    /// Waits for the writers, then for the copy jobs, and reads all records.
    pub(crate) fn finish(self, plan: &Plan, recorder: &Recorder) -> Result<()> {
        self.wind_down();
        let producer: BaseProducer = plan.connection.create(&plan.producer(0), DefaultProducerContext)?;
        let stages = [
            ("transactional writer", self.writers, INPUTS),
            ("copy job", self.copy_jobs, OUTPUTS),
        ];
        let mut all_stopped = true;
        for (what, threads, partitions) in stages {
            let count = threads.len();
            let results = join(what, threads, recorder)?;
            all_stopped &= results.len() == count;
            results.into_iter().collect::<Result<()>>()?;
            if let Err(error) = write_ends(plan, &producer, partitions) {
                let what = format!("writing the last records after the transactions: {error}");
                recorder.record(Event::Stalled { what });
            }
            self.signals.give_up.store(!all_stopped, Ordering::Relaxed);
        }
        // Create both readers before reading from either, so that they connect and fetch at the same time.
        let readers = [Isolation::ReadCommitted, Isolation::ReadUncommitted].map(|isolation| {
            (
                isolation,
                Reader::new(plan, recorder, "klamm-verify-without-group", isolation, PARTITIONS),
            )
        });
        for (isolation, reader) in readers {
            let mut reader = reader?;
            while let Some(received) = reader.next(Instant::now() + GIVE_UP_AFTER) {
                recorder.transaction(TransactionEvent::ReadBack(isolation, received.offset, received.record));
            }
            recorder.transaction(TransactionEvent::ReadBackEnded(isolation, reader.unfinished()));
            reader.close("the final reader of the transactions");
        }
        Ok(())
    }
}

/// Writes the final record, which marks the end for readers, to each of these partitions.
fn write_ends(plan: &Plan, producer: &BaseProducer, partitions: Range<u32>) -> Result<()> {
    let topic = plan.transactions_topic();
    for partition in partitions {
        let record: BaseRecord<'_, [u8], [u8]> = BaseRecord::to(&topic).payload(value::END);
        producer
            .send(record.partition(i32::try_from(partition)?))
            .map_err(|(error, _)| error)?;
    }
    Ok(producer.flush(GIVE_UP_AFTER)?)
}
