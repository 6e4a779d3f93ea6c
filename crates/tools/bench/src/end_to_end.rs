//! `klamm bench end-to-end`: writes a record and waits until a consumer has read it, then writes the next.

use std::time::{Duration, Instant};

use admin::words::thousands;
use anyhow::{Result, bail};
use clap::Args;
use rdkafka::consumer::BaseConsumer;
use rdkafka::message::Message as _;
use serde::Serialize;
use terminal::clients::Quiet;
use terminal::duration::parse_duration;
use terminal::size::parse_record_size;

use super::enough::{EndConditions, fraction};
use super::latencies::{Latencies, Percentiles, latency_table};
use super::payloads::Payloads;
use super::produce::SIZE;
use super::reader::{Begin, POLL, assign, reader};
use super::sender::Sender;
use super::target::{Session, Subject, Target};

/// The number of partitions of a new topic.
const PARTITIONS: u32 = 1;
/// The size of the sequence number at the start of each record's value.
const NUMBER_BYTES: usize = 8;
/// The benchmark fails if the consumer doesn't receive a sent record within this time.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);

/// `klamm bench end-to-end`.
#[derive(Debug, Args)]
pub struct EndToEndArgs {
    /// Size of a record in bytes
    #[arg(short, long, default_value_t = SIZE, value_parser = parse_record_size::<8, 1_000_000>)]
    size: u32,
    #[command(flatten)]
    enough: EndConditions,
    /// Duration of the warm-up, which runs the same load before the measurement starts
    #[arg(long, value_parser = parse_duration, default_value = "2s")]
    warm_up: Duration,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Measured {
    #[serde(flatten)]
    subject: Subject,
    record_bytes: u32,
    interrupted: bool,
    records: u64,
    seconds: f64,
    records_per_second: f64,
    /// The time from sending a record until the consumer receives it.
    latency_ms: Option<Percentiles>,
}

/// The producer, the consumer, and the number of the next record.
struct EndToEnd {
    sender: Sender,
    consumer: BaseConsumer<Quiet>,
    payloads: Payloads,
    next: u64,
}

impl EndToEndArgs {
    pub(super) fn run(self) -> Result<()> {
        let mut session = self.target.open_in_sync(PARTITIONS)?;
        let consumer = reader(&session)?;
        assign(&consumer, &session, Begin::Ends)?;
        let mut both = EndToEnd {
            sender: Sender::new(&session, &[("linger.ms", "0")])?,
            consumer,
            payloads: Payloads::new(self.size as usize),
            // Record numbers start at a random value, to distinguish this run's records from others in a shared topic.
            next: rand::random::<u64>() >> 1,
        };
        session.progress.say("warming up …");
        // The warm-up writes at least one record, so that the connections are open before the measurement starts.
        both.run(&mut session, &|sent, elapsed| {
            if sent == 0 {
                return 0.0;
            }
            fraction(elapsed, self.warm_up)
        })?;
        let began = both.sender.start_clock();
        let latencies = both.run(&mut session, &|sent, elapsed| self.enough.done(sent, elapsed))?;
        let seconds = began.elapsed().as_secs_f64();
        session.progress.clear();
        let result = Measured {
            subject: session.topic.subject("endToEnd"),
            record_bytes: self.size,
            interrupted: session.stop.requested(),
            records: latencies.count(),
            seconds,
            records_per_second: latencies.count() as f64 / seconds,
            latency_ms: latencies.percentiles(),
        };
        drop(both);
        self.target.output.write(&result, |result| {
            latency_table(result.records, result.records_per_second, result.latency_ms.as_ref())
        })
    }
}

impl EndToEnd {
    fn run(&mut self, session: &mut Session, done: &dyn Fn(u64, Duration) -> f64) -> Result<Latencies> {
        let mut turns = session.partitions()?.cycle();
        let mut latencies = Latencies::default();
        let began = Instant::now();
        session.progress.restart();
        let mut record = Vec::new();
        loop {
            let count = latencies.count();
            let part = done(count, began.elapsed());
            if part >= 1.0 || session.stop.requested() {
                return Ok(latencies);
            }
            session
                .progress
                .show(part, count, |rate| format!("{} read ({rate:.0}/s)", thousands(count)));
            let number = self.next.to_be_bytes();
            self.next += 1;
            record.clear();
            record.extend_from_slice(&number);
            record.extend(self.payloads.next().iter().skip(NUMBER_BYTES));
            let since = Instant::now();
            self.sender.send(&record, turns.next(), since, &session.stop, || {})?;
            if self.read(session, &number, since)? {
                latencies.add(since.elapsed());
            }
        }
    }

    /// Waits for the record with this number. Returns false after a stop signal.
    fn read(&self, session: &Session, number: &[u8], since: Instant) -> Result<bool> {
        loop {
            match self.consumer.poll(POLL) {
                Some(Ok(message)) if message.payload().is_some_and(|payload| payload.starts_with(number)) => {
                    return Ok(true);
                }
                // Keep polling after any other record, the end of a partition, or an error from which librdkafka
                // recovers.
                Some(_) => {}
                None if session.stop.requested() => return Ok(false),
                None => {}
            }
            if since.elapsed() > GIVE_UP_AFTER {
                self.sender.delivered(since).check(&session.topic.name)?;
                bail!(
                    "the consumer didn't receive a record sent to {} within {} s",
                    session.topic.name,
                    GIVE_UP_AFTER.as_secs()
                );
            }
        }
    }
}
