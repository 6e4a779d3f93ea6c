//! `klamm bench queue --consumer-group`: a consumer group does the work of a queue, with a thread for each member.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use parking_lot::Mutex;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::message::Message as _;
use terminal::clients::Quiet;
use terminal::relay::CreateClient as _;
use terminal::stop_signal::StopSignal;

use super::consume::stored;
use super::enough::EndConditions;
use super::queue::GIVE_UP_AFTER;
use super::reader::{POLL, reader};
use super::target::Session;
use super::throughput::Throughput;

/// What the members share.
pub(super) struct ConsumerGroup {
    work: Duration,
    enough: EndConditions,
    stop: StopSignal,
    /// The number of offsets in the topic.
    stored: u64,
    records: AtomicU64,
    bytes: AtomicU64,
    /// The clock starts with the first record, so that the first rebalance isn't measured.
    began: OnceLock<Instant>,
    /// When a member has last received a record.
    last: Mutex<Instant>,
    /// The result, or `None` if the members have given up.
    end: OnceLock<Option<Throughput>>,
}

impl ConsumerGroup {
    pub(super) fn new(session: &Session, work: Duration, enough: EndConditions) -> Result<Self> {
        Ok(Self {
            work,
            enough,
            stop: session.stop.clone(),
            stored: stored(&reader(session)?, session)?,
            records: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
            began: OnceLock::new(),
            last: Mutex::new(Instant::now()),
            end: OnceLock::new(),
        })
    }

    /// Runs the members from the start of the topic. They have left the group when this returns.
    pub(super) fn measure(self, session: &Session, group: &str, members: u32) -> Result<Throughput> {
        let config = session.config(&[
            ("group.id", group),
            ("auto.offset.reset", "earliest"),
            ("fetch.queue.backoff.ms", "2"),
        ]);
        let mut consumers = Vec::new();
        for _ in 0..members {
            let consumer: BaseConsumer<Quiet> = session.connection.create(&config, Quiet::default())?;
            consumer.subscribe(&[session.topic.name.as_str()])?;
            consumers.push(consumer);
        }
        let shared = &self;
        std::thread::scope(|scope| {
            for consumer in consumers {
                scope.spawn(move || shared.take(&consumer));
            }
        });
        let Some(throughput) = self.end.into_inner().flatten() else {
            bail!(
                "the consumer group received no record for {} s",
                GIVE_UP_AFTER.as_secs()
            );
        };
        Ok(throughput)
    }

    fn take(&self, consumer: &BaseConsumer<Quiet>) {
        while self.end.get().is_none() {
            if let Some(Ok(message)) = consumer.poll(POLL) {
                let received = Instant::now();
                self.began.get_or_init(|| received);
                *self.last.lock() = received;
                while received.elapsed() < self.work && !self.stop.requested() {
                    self.stop.wait(self.work.saturating_sub(received.elapsed()).min(POLL));
                }
                let bytes = message.key().map_or(0, <[u8]>::len) + message.payload().map_or(0, <[u8]>::len);
                self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
                self.records.fetch_add(1, Ordering::Relaxed);
            }
            let records = self.records.load(Ordering::Relaxed);
            let took = self.began.get().map_or(Duration::ZERO, Instant::elapsed);
            if records >= self.stored || self.enough.done(records, took) >= 1.0 || self.stop.requested() {
                self.end
                    .get_or_init(|| Some(Throughput::of(records, self.bytes.load(Ordering::Relaxed), took)));
            } else if self.last.lock().elapsed() > GIVE_UP_AFTER {
                self.end.get_or_init(|| None);
            }
        }
    }
}
