//! `klamm bench fan-out`: writes at a fixed rate, with many consumers at the end of the topic.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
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

use super::batches::lanes;
use super::enough::EndConditions;
use super::latencies::{Latencies, Percentiles, latency_table};
use super::latency::wait_until;
use super::payloads::Payloads;
use super::produce::{PARTITIONS, SIZE};
use super::reader::{Begin, POLL, assign, reader};
use super::sender::Sender;
use super::session_reader::SessionReader;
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
    /// Write only to the first COUNT partitions; the consumers still read all [default: all]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i32).range(1..))]
    active: Option<i32>,
    /// Consume without librdkafka, in incremental fetch sessions as the Java consumer does, and count the fetches
    #[arg(long)]
    fetch_sessions: bool,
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
    /// The number of incremental fetches of all consumers, with `--fetch-sessions`.
    fetches: Option<u64>,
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

/// The client of one reading thread.
enum Reader {
    Librdkafka(BaseConsumer<Quiet>),
    /// A consumer has one of these for each leader.
    Session(Box<SessionReader>),
}

impl FanOutArgs {
    pub(super) fn run(self) -> Result<()> {
        raise_file_limit();
        let mut session = self.target.open_in_sync(PARTITIONS)?;
        let sender = Sender::new(&session, &[("linger.ms", "0")])?;
        let mut payloads = Payloads::new(self.size as usize);
        // The first records open the connections. In a new topic, they also prove that each leader has its log.
        let opened = match session.topic.created {
            Some(_) => session.partitions()?,
            None => self.active_partitions(&session)?,
        };
        sender.write_to_each(opened, payloads.next(), &session.stop, |_| {})?;
        let mut readers = self.readers(&session)?;
        let shared = Shared {
            origin: Instant::now(),
            read: AtomicU64::new(0),
            ended: AtomicBool::new(false),
        };
        let began = Instant::now();
        let (written, latencies) = std::thread::scope(|scope| {
            let threads: Vec<_> = readers
                .iter_mut()
                .map(|reader| scope.spawn(|| reader.read(&shared)))
                .collect();
            let written = self.write(&mut session, &sender, &mut payloads, &shared);
            shared.ended.store(true, Ordering::Release);
            let mut latencies = Latencies::default();
            for thread in threads {
                latencies.merge(
                    &thread
                        .join()
                        .map_err(|_| anyhow!("the thread of a consumer panicked"))??,
                );
            }
            written.map(|written| (written, latencies))
        })?;
        let seconds = began.elapsed().as_secs_f64();
        session.progress.clear();
        let mut fetches = None;
        for reader in readers {
            if let Reader::Session(reader) = reader {
                *fetches.get_or_insert(0) += reader.close()?;
            }
        }
        let read = latencies.count();
        let result = Measured {
            subject: session.topic.subject("fanOut"),
            record_bytes: self.size,
            consumers: self.consumers,
            rate: self.rate,
            interrupted: session.stop.requested(),
            written,
            read,
            fetches,
            seconds,
            read_per_second: read as f64 / seconds,
            latency_ms: latencies.percentiles(),
        };
        self.target.output.write(&result, |result| {
            latency_table(result.read, result.read_per_second, result.latency_ms.as_ref())
        })?;
        sender.delivered(began).check(&session.topic.name)
    }

    fn active_partitions(&self, session: &Session) -> Result<Range<i32>> {
        Ok(0..session.partitions()?.end.min(self.active.unwrap_or(i32::MAX)))
    }

    /// Starts the consumers at the end of the topic.
    fn readers(&self, session: &Session) -> Result<Vec<Reader>> {
        if self.fetch_sessions {
            let lanes = lanes(&session.topic.leaders()?, 1);
            let open = |lane| Ok(Reader::Session(Box::new(SessionReader::open(session, lane)?)));
            return (0..self.consumers).flat_map(|_| &lanes).map(open).collect();
        }
        let consumers = (0..self.consumers).map(|_| {
            let consumer = reader(session)?;
            assign(&consumer, session, Begin::Ends)?;
            Ok(Reader::Librdkafka(consumer))
        });
        consumers.collect()
    }

    /// Writes records, then waits until all consumers have read them.
    fn write(&self, session: &mut Session, sender: &Sender, payloads: &mut Payloads, shared: &Shared) -> Result<u64> {
        let interval = Duration::from_secs(1).div_f64(self.rate as f64);
        let stop = session.stop.clone();
        let mut turns = self.active_partitions(session)?.cycle();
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

impl Reader {
    /// Reads until the benchmark ends. Returns the latency of each record.
    fn read(&mut self, shared: &Shared) -> Result<Latencies> {
        let mut latencies = Latencies::default();
        let mut on_value = |value: &[u8]| {
            if let Some(time) = value.first_chunk::<TIME_BYTES>() {
                let now = nanos(shared.origin.elapsed());
                latencies.add(Duration::from_nanos(now.saturating_sub(u64::from_be_bytes(*time))));
                shared.read.fetch_add(1, Ordering::Release);
            }
        };
        while !shared.ended.load(Ordering::Acquire) {
            match self {
                // Poll again after a timeout, at the end of a partition, or after an error, from which librdkafka recovers.
                Self::Librdkafka(consumer) => {
                    if let Some(Ok(message)) = consumer.poll(POLL) {
                        on_value(message.payload().unwrap_or_default());
                    }
                }
                Self::Session(reader) => reader.poll(&mut on_value)?,
            }
        }
        Ok(latencies)
    }
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
