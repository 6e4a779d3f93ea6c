//! `klamm bench latency`: measures the time until a record is acknowledged, at a rate far below the cluster's limit.
//!
//! Latency is measured from a record's planned sending time. So it includes any delay in the client, because a slow
//! cluster may have caused that delay. The client's delay is also reported separately.

use std::time::{Duration, Instant};

use admin::words::thousands;
use anyhow::Result;
use clap::Args;
use serde::Serialize;
use terminal::duration::parse_duration;
use terminal::size::parse_record_size;

use super::enough::{EndConditions, fraction};
use super::latencies::{Latencies, Percentiles, latency_table};
use super::payloads::Payloads;
use super::produce::{PARTITIONS, SIZE};
use super::sender::Sender;
use super::target::{Session, Subject, Target};

/// The limit of requests in flight, as in Kafka's own producer. librdkafka has no such limit by default. Without a
/// limit, many single-record requests would queue up at a broker that handles requests one by one.
const IN_FLIGHT: &str = "5";
/// How long records without a key keep going to the same partition, as with Kafka's own producer. With 0, librdkafka
/// would choose a random partition for each record, and no two records would share a request.
const STICKY_MS: &str = "10";

/// `klamm bench latency`.
#[derive(Debug, Args)]
pub struct LatencyArgs {
    /// Records per second
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    rate: u64,
    /// Send records in groups at this interval, as in 2ms, for fewer and larger requests [default: each record by
    /// itself]
    #[arg(long, value_parser = parse_duration, default_value = "0s", hide_default_value = true)]
    every: Duration,
    /// Send the next record when the previous one is acknowledged; measures requests per second
    #[arg(long, conflicts_with_all = ["rate", "every"])]
    one_at_a_time: bool,
    /// Size of a record in bytes
    #[arg(short, long, default_value_t = SIZE, value_parser = parse_record_size::<1, 1_000_000>)]
    size: u32,
    #[command(flatten)]
    enough: EndConditions,
    /// Duration of the warm-up, which runs the same load before the measurement starts
    #[arg(long, value_parser = parse_duration, default_value = "2s")]
    warm_up: Duration,
    /// Use the idempotent producer, so that no record is written twice
    #[arg(long)]
    idempotence: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Measured {
    #[serde(flatten)]
    subject: Subject,
    record_bytes: u32,
    one_at_a_time: bool,
    /// The requested number of records per second.
    rate: Option<u64>,
    every_ms: f64,
    idempotence: bool,
    interrupted: bool,
    records: u64,
    failed: u64,
    seconds: f64,
    /// The rate that the benchmark achieved, which can be below the requested one.
    records_per_second: f64,
    /// The time from a record's planned sending time to its acknowledgement.
    latency_ms: Option<Percentiles>,
    /// The delay between a record's planned and actual sending time. It is part of the latency.
    client_late_ms: Option<Percentiles>,
}

impl LatencyArgs {
    pub(super) fn run(self) -> Result<()> {
        platform::sharpen_timers();
        let mut session = self.target.open_in_sync(PARTITIONS)?;
        let settings = [
            ("linger.ms", "0"),
            ("sticky.partitioning.linger.ms", STICKY_MS),
            ("max.in.flight.requests.per.connection", IN_FLIGHT),
            ("enable.idempotence", if self.idempotence { "true" } else { "false" }),
        ];
        let sender = Sender::new(&session, &settings)?;
        let mut payloads = Payloads::new(self.size as usize);
        sender.write_to_each(session.partitions()?, payloads.next(), &session.stop, |_| {})?;
        session.progress.say("warming up …");
        let warm = |_, elapsed| fraction(elapsed, self.warm_up);
        self.send(&mut session, &sender, &mut payloads, &warm)?;
        let (began, late) = self.send(&mut session, &sender, &mut payloads, &|sent, elapsed| {
            self.enough.done(sent, elapsed)
        })?;
        session.progress.clear();
        let delivered = sender.delivered(began);
        let records = delivered.latencies.count();
        let seconds = delivered.took.as_secs_f64();
        let result = Measured {
            subject: session.topic.subject("latency"),
            record_bytes: self.size,
            one_at_a_time: self.one_at_a_time,
            rate: (!self.one_at_a_time).then_some(self.rate),
            every_ms: self.every.as_secs_f64() * 1e3,
            idempotence: self.idempotence,
            interrupted: session.stop.requested(),
            records,
            failed: delivered.failed,
            seconds,
            records_per_second: if seconds > 0.0 { records as f64 / seconds } else { 0.0 },
            latency_ms: delivered.latencies.percentiles(),
            client_late_ms: late.percentiles(),
        };
        self.target.output.write(&result, |result| {
            latency_table(result.records, result.records_per_second, result.latency_ms.as_ref())
        })?;
        delivered.check(&session.topic.name)
    }

    /// Sends the records at their planned times and waits for the acknowledgements.
    fn send(
        &self,
        session: &mut Session,
        sender: &Sender,
        payloads: &mut Payloads,
        done: &dyn Fn(u64, Duration) -> f64,
    ) -> Result<(Instant, Latencies)> {
        let interval = Duration::from_secs(1).div_f64(self.rate as f64);
        let (mut sent, mut late) = (0_u64, Latencies::default());
        let stop = session.stop.clone();
        let began = sender.start_clock();
        session.progress.restart();
        while !stop.requested() {
            let due = if self.one_at_a_time {
                sender.wait_for_answers(sent, &stop);
                Instant::now()
            } else {
                let due = began + due_after(sent, interval, self.every);
                wait_until(due);
                due
            };
            let part = done(sent, began.elapsed());
            if part >= 1.0 {
                break;
            }
            late.add(due.elapsed());
            sender.send(payloads.next(), None, due, &stop, || {})?;
            sent += 1;
            session
                .progress
                .show(part, sent, |rate| format!("{} sent ({rate:.0}/s)", thousands(sent)));
        }
        sender.drain(sent, &stop);
        Ok((began, late))
    }
}

/// The planned sending time of record number `sent`. A non-zero `every` rounds it down to a multiple of `every`, so
/// that records are sent in groups.
fn due_after(sent: u64, interval: Duration, every: Duration) -> Duration {
    let due = interval.mul_f64(sent as f64);
    if every.is_zero() {
        return due;
    }
    every.mul_f64((due.as_secs_f64() / every.as_secs_f64()).floor())
}

/// Waits until `due`. It sleeps instead of spinning, to leave the CPU to brokers on the same machine.
pub(super) fn wait_until(due: Instant) {
    loop {
        let left = due.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return;
        }
        std::thread::park_timeout(left);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_due_one_by_one_or_by_the_tick() {
        let ms = Duration::from_millis;
        let half = Duration::from_micros(500);
        let dues = |every| [0, 1, 3, 4, 9].map(|sent| due_after(sent, half, every));
        assert_eq!(dues(Duration::ZERO), [ms(0), half, 3 * half, ms(2), 9 * half]);
        assert_eq!(dues(ms(2)), [ms(0), ms(0), ms(0), ms(2), ms(4)]);
    }
}
