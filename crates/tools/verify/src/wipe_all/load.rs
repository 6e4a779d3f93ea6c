//! The clients between two wipes. Each has a thread and a number: first the groups' members, then the transactional
//! writers, the survivor of `rounds`, and the idempotent producers. The first two kinds have a group of that number.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};
use history::restore::{GroupOffsets, RestoreEvent};
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::message::Message as _;
use rdkafka::{Offset, TopicPartitionList};
use terminal::relay::CreateClient as _;

use super::member::Member;
use super::notes::Notes;
use super::transactor::Transactor;
use super::writer::Writer;
use crate::closing::{CloseWatch, close, watched};
use crate::plan::Plan;
use crate::probe::until;

/// The number of transactional writers.
const WRITERS: u16 = 3;
/// Transactions use only the first partitions. In the others, the groups follow the high watermark closely.
const TRANSACTION_PARTITIONS: u32 = 3;
const TRANSACTION_RECORDS: usize = 3;
/// The most records of an idempotent producer that wait for an answer.
const UNANSWERED_MAX: i32 = 2_000;
/// A member commits this often, and a producer sends the records that are due.
const TICK: Duration = Duration::from_millis(10);
/// The pause after an error.
const BACKOFF: Duration = Duration::from_millis(100);
/// The time limit for the clients to stop.
const END_WITHIN: Duration = Duration::from_secs(60);

/// The number of the producer whose transaction spans the wipe.
pub(super) fn survivor(plan: &Plan) -> u16 {
    plan.groups + WRITERS
}

/// The topic's last partition has only the survivor's transactions, because they hold back the last stable offset.
pub(super) fn survivor_partition(plan: &Plan) -> u32 {
    plan.partitions - 1
}

/// The running clients. Dropping this asks them to stop.
pub(super) struct Load(Vec<(Arc<Client>, JoinHandle<()>)>);

struct Client {
    number: u16,
    plan: Plan,
    notes: Arc<Notes>,
    must_stop: AtomicBool,
    has_succeeded: AtomicBool,
    last_error: Mutex<String>,
}

impl Load {
    pub(super) fn start(plan: &Plan, notes: &Arc<Notes>) -> Result<Self> {
        let mut load = Self(Vec::new());
        for number in (0..=survivor(plan) + plan.producers).filter(|number| *number != survivor(plan)) {
            let client = Arc::new(Client {
                number,
                plan: plan.clone(),
                notes: Arc::clone(notes),
                must_stop: AtomicBool::new(false),
                has_succeeded: AtomicBool::new(false),
                last_error: Mutex::new("none".to_owned()),
            });
            load.0.push((
                Arc::clone(&client),
                std::thread::Builder::new().spawn(move || client.run())?,
            ));
        }
        Ok(load)
    }

    /// Fails until each client has had a record or a commit acknowledged.
    pub(super) fn ensure_all_work(&self) -> Result<()> {
        for (client, _) in &self.0 {
            ensure!(
                client.has_succeeded.load(Ordering::Acquire),
                "client {} has no acknowledgement. Its last error: {}",
                client.number,
                client.last_error.lock().unwrap_or_else(PoisonError::into_inner)
            );
        }
        Ok(())
    }

    /// Stops the clients, so that none of their requests can reach the restored cluster.
    pub(super) fn finish(mut self) -> Result<()> {
        self.ask_to_stop();
        for (client, thread) in self.0.drain(..) {
            let ended = || {
                thread
                    .is_finished()
                    .then_some(())
                    .with_context(|| format!("client {} hasn't stopped", client.number))
            };
            until(END_WITHIN, || false, ended)?;
            thread
                .join()
                .map_err(|_| anyhow!("client {} has panicked", client.number))?;
        }
        Ok(())
    }

    fn ask_to_stop(&self) {
        for (client, _) in &self.0 {
            client.must_stop.store(true, Ordering::Relaxed);
        }
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.ask_to_stop();
    }
}

impl Client {
    /// After an error, the client starts anew, like an application.
    fn run(&self) {
        while self.goes_on() {
            let result = if self.number < self.plan.groups {
                self.consume()
            } else if self.number < survivor(&self.plan) {
                self.transact()
            } else {
                self.produce()
            };
            if let Err(error) = result {
                *self.last_error.lock().unwrap_or_else(PoisonError::into_inner) = format!("{error:#}");
                std::thread::park_timeout(BACKOFF);
            }
        }
    }

    fn goes_on(&self) -> bool {
        !self.must_stop.load(Ordering::Relaxed)
    }

    fn consume(&self) -> Result<()> {
        let mut config = self.plan.consumer(&self.plan.group(self.number));
        config
            .set("isolation.level", "read_committed")
            .set("auto.offset.reset", "error");
        let consumer = self.plan.connection.create(&watched(config), CloseWatch::default())?;
        let result = self.follow(&consumer);
        close(consumer)?;
        result
    }

    fn follow(&self, consumer: &BaseConsumer<CloseWatch>) -> Result<()> {
        let mut member = Member::new(&self.plan, self.number)?;
        consumer.assign(&offset_list(&self.plan, &member.positions()?)?)?;
        while self.goes_on() {
            member.heartbeat()?;
            let (began, mut offsets) = (Instant::now(), GroupOffsets::new());
            while began.elapsed() < TICK {
                if let Some(Ok(message)) = consumer.poll(TICK) {
                    offsets.insert(message.partition().unsigned_abs(), message.offset() + 1);
                }
            }
            if !offsets.is_empty() {
                member.commit(&offsets)?;
                self.notes.record(RestoreEvent::OffsetsCommitted(self.number, offsets));
                self.has_succeeded.store(true, Ordering::Release);
            }
        }
        Ok(())
    }

    fn transact(&self) -> Result<()> {
        let mut transactor = Transactor::new(&self.plan, &self.notes, self.number)?;
        let count = survivor_partition(&self.plan).min(TRANSACTION_PARTITIONS);
        while self.goes_on() {
            let partitions = [(); TRANSACTION_RECORDS].map(|()| rand::random_range(0..count));
            let commits = rand::random_ratio(5, 6);
            transactor.run(&partitions, commits)?;
            self.has_succeeded.fetch_or(commits, Ordering::Release);
        }
        Ok(())
    }

    fn produce(&self) -> Result<()> {
        let writer = Writer::idempotent(&self.plan, &self.notes, self.number)?;
        let rate = self.plan.rate.map(|all| all as f64 / f64::from(self.plan.producers));
        let (began, mut sent) = (Instant::now(), 0.0);
        while self.goes_on() {
            let is_due = rate.is_none_or(|rate| sent <= began.elapsed().as_secs_f64() * rate);
            if is_due && writer.unanswered() < UNANSWERED_MAX {
                writer.send(rand::random_range(0..survivor_partition(&self.plan)))?;
                sent += 1.0;
            } else {
                std::thread::park_timeout(TICK);
            }
            self.has_succeeded.fetch_or(writer.has_succeeded(), Ordering::Release);
        }
        Ok(())
    }
}

fn offset_list(plan: &Plan, offsets: &GroupOffsets) -> Result<TopicPartitionList> {
    let mut list = TopicPartitionList::new();
    for (partition, offset) in offsets {
        list.add_partition_offset(&plan.topic, i32::try_from(*partition)?, Offset::Offset(*offset))?;
    }
    Ok(list)
}
