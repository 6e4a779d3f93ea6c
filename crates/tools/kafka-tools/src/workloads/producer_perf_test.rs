//! `kafka-producer-perf-test` (`ProducerPerformance`).

use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use parking_lot::Mutex;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rdkafka::producer::BaseRecord;
use terminal::output::note;
use tokio::runtime::Runtime;

use super::client_config::{CLIENT_CONFIG, JavaProperties, deprecated};
use super::latencies::Latencies;
use super::payloads::{Keys, Payloads};
use super::sender::{Outcome, Sender, throttle};
use super::transactions::Transactions;
use crate::toolkit::connect::{BOOTSTRAP_SERVER, old_command_config};
use crate::toolkit::options::{OptionSpec, Options, flag, several, value};
use crate::toolkit::report::write_line;

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    CLIENT_CONFIG,
    value("topic", "topic", "The topic."),
    value("num-records", "count", "The number of records."),
    value("throughput", "rate", "Records per second, or -1 for no limit."),
    value("record-size", "bytes", "Send random letters of this size."),
    value("payload-file", "file", "Send random lines of this file."),
    value("payload-delimiter", "regex", "Split the file here, not at line ends."),
    flag("payload-monotonic", "Send increasing numbers."),
    value(
        "key-distribution",
        "kind",
        "none, the default, range for keys in turn, or random.",
    ),
    value("record-key-range", "count", "The number of different keys, from 0."),
    value(
        "random-seed",
        "number",
        "The seed of random keys and values. Default: 0.",
    ),
    value("warmup-records", "count", "Add a summary without these first records."),
    value("reporting-interval", "ms", "The time between reports. Default: 5000."),
    several("command-property", "key=value", "Properties of the producer."),
    several(
        "producer-props",
        "key=value",
        "(DEPRECATED) Same as --command-property.",
    ),
    old_command_config("producer.config", "file"),
    flag("print-metrics", "Not supported."),
    value("transactional-id", "id", "Send in transactions with this id."),
    value(
        "transaction-duration-ms",
        "ms",
        "Send in transactions of this length. Default: 3000.",
    ),
];

pub(crate) fn run(options: &Options, runtime: &Runtime) -> Result<ExitCode> {
    options.require(&["topic", "num-records", "throughput"])?;
    options.refuse(&["print-metrics"])?;
    let topic = options.value("topic")?.unwrap_or_default();
    let count: u64 = options.number("num-records")?.unwrap_or_default();
    let rate: f64 = options.number("throughput")?.unwrap_or_default();
    let warmup = options.limit::<i64>("warmup-records")?.unwrap_or(0);
    let interval = Duration::from_millis(options.number("reporting-interval")?.unwrap_or(5000));
    ensure!(count > 0, "--num-records should be greater than zero.");
    ensure!(
        rate.abs() > 0.0,
        "--throughput should be greater than zero, or -1 for no limit."
    );
    ensure!(warmup < count, "--warmup-records should be fewer than --num-records.");
    ensure!(!interval.is_zero(), "--reporting-interval should be greater than zero.");
    let keys = Keys::of(options)?;
    let mut random = StdRng::seed_from_u64(options.number("random-seed")?.map_or(0, i64::cast_unsigned));
    let mut payloads = Payloads::of(options)?;
    deprecated(options, "producer-props", "command-property")?;
    deprecated(options, "producer.config", "command-config")?;
    for property in options
        .values("producer-props")
        .chain(options.values("command-property"))
    {
        ensure!(property.contains('='), "Invalid property: {property}");
    }
    let mut properties = JavaProperties::producer()
        .with("client.id", "perf-producer-client")
        .with_given(options)?;
    let mut transactions = Transactions::of(options, &mut properties)?;
    let (connection, mut config) = properties.with_default_idempotence().reach(runtime)?;
    if let Some(transactions) = &transactions {
        transactions.configure(&mut config)?;
    }
    let stats = Arc::new(Mutex::new(Stats {
        interval,
        total: Period::new()?,
        steady: Period::new()?,
        window: Period::new()?,
        is_steady_announced: false,
        failed: 0,
    }));
    let reported = Arc::clone(&stats);
    let sender = Sender::with_config(&connection, &config, topic, move |sent, outcome| {
        reported.lock().add(&sent, outcome)
    })?;
    if warmup > 0 {
        write_line(&format!(
            "Warmup first {warmup} records. Steady state results will print after the complete test summary."
        ))?;
    }
    stats.lock().total.restart();
    stats.lock().window.restart();
    let began = Instant::now();
    for number in 0..count {
        throttle(began, number, rate, || false);
        if number == warmup {
            stats.lock().steady.restart();
        }
        if let Some(transactions) = &mut transactions {
            transactions.before_record(&sender)?;
        }
        let (payload, key) = (payloads.make(number, &mut random), keys.make(number, &mut random));
        let sent = Sent {
            at: Instant::now(),
            bytes: payload.len() as u64,
            is_steady: warmup > 0 && number >= warmup,
        };
        let mut record = BaseRecord::with_opaque_to(topic, Box::new(sent)).payload(payload);
        record.key = key.as_deref().map(str::as_bytes);
        sender.send(record);
    }
    if transactions.is_some() {
        sender.commit_transaction()?;
    }
    sender.flush();
    let stats = stats.lock();
    write_line(&stats.total.summary("records"))?;
    if warmup > 0 {
        write_line(&stats.steady.summary("steady state records"))?;
    }
    ensure!(
        stats.failed == 0,
        "{} of {count} records were not delivered",
        stats.failed
    );
    Ok(ExitCode::SUCCESS)
}

struct Sent {
    at: Instant,
    bytes: u64,
    is_steady: bool,
}

struct Stats {
    interval: Duration,
    total: Period,
    steady: Period,
    window: Period,
    is_steady_announced: bool,
    failed: u64,
}

impl Stats {
    fn add(&mut self, sent: &Sent, outcome: Outcome) {
        /// Only this many errors are printed, because more lines with the same error wouldn't help.
        const ERRORS_SHOWN: u64 = 5;
        if let Err(error) = outcome {
            self.failed += 1;
            if self.failed <= ERRORS_SHOWN {
                note(&format!("a record was not delivered: {error}"));
            }
            return;
        }
        let now = Instant::now();
        let periods = [&mut self.total, &mut self.window].into_iter();
        for period in periods.chain(sent.is_steady.then_some(&mut self.steady)) {
            period.bytes += sent.bytes;
            period.latencies.add(now - sent.at);
        }
        if now - self.window.began >= self.interval {
            // Write errors are ignored, so that the test keeps producing if standard output is closed.
            if sent.is_steady && !std::mem::replace(&mut self.is_steady_announced, true) {
                let _ = write_line("In steady state.");
            }
            let _ = write_line(&format!("{}.", self.window.rates("records", 1, 1)));
            self.window.restart();
        }
    }
}

/// Statistics of the records that were acknowledged since `began`.
struct Period {
    began: Instant,
    bytes: u64,
    latencies: Latencies,
}

impl Period {
    fn new() -> Result<Self> {
        Ok(Self {
            began: Instant::now(),
            bytes: 0,
            latencies: Latencies::new()?,
        })
    }

    fn restart(&mut self) {
        self.latencies.clear();
        self.bytes = 0;
        self.began = Instant::now();
    }

    fn rates(&self, records: &str, rate_digits: usize, digits: usize) -> String {
        let (count, seconds) = (self.latencies.count(), self.began.elapsed().as_secs_f64());
        format!(
            "{count} {records} sent, {:.rate_digits$} records/sec ({:.2} MB/sec), {:.digits$} ms avg latency, \
             {:.digits$} ms max latency",
            count as f64 / seconds,
            self.bytes as f64 / seconds / (1024.0 * 1024.0),
            self.latencies.mean_ms(),
            self.latencies.quantile_ms(1.0) as f64,
        )
    }

    fn summary(&self, records: &str) -> String {
        let [p50, p95, p99, p999] = [0.5, 0.95, 0.99, 0.999].map(|quantile| self.latencies.quantile_ms(quantile));
        let rates = self.rates(records, 6, 2);
        format!("{rates}, {p50} ms 50th, {p95} ms 95th, {p99} ms 99th, {p999} ms 99.9th.")
    }
}
