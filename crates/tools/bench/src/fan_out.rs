//! `klamm bench fan-out`: writes at a fixed rate, with many consumers at the end of the topic.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{Scope, ScopedJoinHandle};
use std::time::{Duration, Instant};

use admin::words::thousands;
use anyhow::{Result, anyhow, bail};
use clap::Args;
use rdkafka::consumer::BaseConsumer;
use rdkafka::message::Message as _;
use serde::Serialize;
use terminal::clients::Quiet;
use terminal::file_limit::raise_file_limit;
use terminal::size::parse_record_size;

use super::enough::EndConditions;
use super::latencies::{Latencies, Percentiles, latency_table};
use super::latency::wait_until;
use super::payloads::Payloads;
use super::produce::{PARTITIONS, SIZE};
use super::reader::{Begin, POLL, assign, reader};
use super::sender::Sender;
use super::target::{Session, Subject, Target};

/// The size of the timestamp at the start of each record.
const TIME_BYTES: usize = 8;
/// After the last write, the benchmark fails if records are still missing and no consumer receives one for this long.
const GIVE_UP_AFTER: Duration = Duration::from_secs(30);

/// `klamm bench fan-out`.
#[derive(Debug, Args)]
pub struct FanOutArgs {
    /// Number of consumers; each reads all records
    #[arg(short, long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    consumers: u32,
    /// Records per second
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    rate: u64,
    /// Size of a record in bytes
    #[arg(short, long, default_value_t = SIZE, value_parser = parse_record_size::<8, 1_000_000>)]
    size: u32,
    #[command(flatten)]
    enough: EndConditions,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Measured {
    #[serde(flatten)]
    subject: Subject,
    record_bytes: u32,
    consumers: u32,
    rate: u64,
    interrupted: bool,
    written: u64,
    /// The number of records that all consumers together have read.
    read: u64,
    seconds: f64,
    read_per_second: f64,
    /// The time from sending a record until a consumer receives it.
    latency_ms: Option<Percentiles>,
}

/// State that the producer shares with the consumers.
struct Shared {
    /// The zero point of the timestamps in records.
    origin: Instant,
    read: AtomicU64,
    ended: AtomicBool,
}

impl FanOutArgs {
    pub(super) fn run(self) -> Result<()> {
        raise_file_limit();
        let mut session = self.target.open_in_sync(PARTITIONS)?;
        let sender = Sender::new(&session, &[("linger.ms", "0")])?;
        let mut payloads = Payloads::new(self.size as usize);
        sender.write_to_each(session.partitions()?, payloads.next(), &session.stop, |_| {})?;
        let consumers = (0..self.consumers).map(|_| {
            let consumer = reader(&session)?;
            assign(&consumer, &session, Begin::Ends)?;
            Ok(consumer)
        });
        let consumers: Vec<BaseConsumer<Quiet>> = consumers.collect::<Result<_>>()?;
        let shared = Shared {
            origin: Instant::now(),
            read: AtomicU64::new(0),
            ended: AtomicBool::new(false),
        };
        let began = Instant::now();
        let (written, latencies) = std::thread::scope(|scope| {
            let readers: Vec<_> = consumers
                .iter()
                .map(|consumer| spawn_reader(scope, consumer, &shared))
                .collect();
            let written = self.write(&mut session, &sender, &mut payloads, &shared);
            shared.ended.store(true, Ordering::Release);
            let mut latencies = Latencies::default();
            for reader in readers {
                latencies.merge(
                    &reader
                        .join()
                        .map_err(|_| anyhow!("the thread of a consumer panicked"))?,
                );
            }
            written.map(|written| (written, latencies))
        })?;
        let seconds = began.elapsed().as_secs_f64();
        session.progress.clear();
        let read = latencies.count();
        let result = Measured {
            subject: session.topic.subject("fanOut"),
            record_bytes: self.size,
            consumers: self.consumers,
            rate: self.rate,
            interrupted: session.stop.requested(),
            written,
            read,
            seconds,
            read_per_second: read as f64 / seconds,
            latency_ms: latencies.percentiles(),
        };
        self.target.output.write(&result, |result| {
            latency_table(result.read, result.read_per_second, result.latency_ms.as_ref())
        })?;
        sender.delivered(began).check(&session.topic.name)
    }

    /// Writes records, then waits until all consumers have read them.
    fn write(&self, session: &mut Session, sender: &Sender, payloads: &mut Payloads, shared: &Shared) -> Result<u64> {
        let interval = Duration::from_secs(1).div_f64(self.rate as f64);
        let stop = session.stop.clone();
        let mut turns = session.partitions()?.cycle();
        let mut record = Vec::new();
        let mut written = 0_u64;
        let began = sender.start_clock();
        session.progress.restart();
        while !stop.requested() {
            let part = self.enough.done(written, began.elapsed());
            if part >= 1.0 {
                break;
            }
            let due = began + interval.mul_f64(written as f64);
            wait_until(due);
            record.clear();
            record.extend_from_slice(&nanos(shared.origin.elapsed()).to_be_bytes());
            record.extend(payloads.next().iter().skip(TIME_BYTES));
            sender.send(&record, turns.next(), due, &stop, || {})?;
            written += 1;
            let read = shared.read.load(Ordering::Relaxed);
            session.progress.show(part, written, |rate| {
                format!("{} written ({rate:.0}/s), {} read", thousands(written), thousands(read))
            });
        }
        sender.drain(written, &stop);
        let wanted = sender.acknowledged() * u64::from(self.consumers);
        let mut progress = (shared.read.load(Ordering::Acquire), Instant::now());
        while progress.0 < wanted && !stop.requested() {
            stop.wait(Duration::from_millis(1));
            let read = shared.read.load(Ordering::Acquire);
            if read > progress.0 {
                progress = (read, Instant::now());
            } else if progress.1.elapsed() > GIVE_UP_AFTER {
                bail!(
                    "the consumers read {} of {} expected records from {}, then received nothing for {} s",
                    thousands(read),
                    thousands(wanted),
                    session.topic.name,
                    GIVE_UP_AFTER.as_secs()
                );
            }
        }
        Ok(written)
    }
}

fn spawn_reader<'scope>(
    scope: &'scope Scope<'scope, '_>,
    consumer: &'scope BaseConsumer<Quiet>,
    shared: &'scope Shared,
) -> ScopedJoinHandle<'scope, Latencies> {
    scope.spawn(move || {
        let mut latencies = Latencies::default();
        while !shared.ended.load(Ordering::Acquire) {
            // Poll again after a timeout, at the end of a partition, or after an error, from which librdkafka recovers.
            let Some(Ok(message)) = consumer.poll(POLL) else {
                continue;
            };
            let time = message
                .payload()
                .and_then(|payload| payload.first_chunk::<TIME_BYTES>());
            let Some(time) = time else { continue };
            let now = nanos(shared.origin.elapsed());
            latencies.add(Duration::from_nanos(now.saturating_sub(u64::from_be_bytes(*time))));
            shared.read.fetch_add(1, Ordering::Release);
        }
        latencies
    })
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
