//! `klamm bench produce`: writes as many records as the cluster accepts.

use std::num::NonZeroU64;
use std::time::{Duration, Instant};

use admin::words::thousands;
use anyhow::Result;
use clap::Args;
use serde::Serialize;
use terminal::clients::CODECS;
use terminal::output::table;
use terminal::size::parse_record_size;

use super::batches::{PreparedBatch, send_prepared};
use super::enough::EndConditions;
use super::latencies::{Latencies, Percentiles};
use super::payloads::Payloads;
use super::sender::Sender;
use super::target::{Session, Subject, Target};
use super::throughput::Throughput;

/// The number of partitions of a new topic.
pub(super) const PARTITIONS: u32 = 12;
/// The default size of a record.
pub(super) const SIZE: u32 = 1024;
/// The default size of a prepared batch.
pub(super) const BATCH_SIZE: &str = "256KB";
/// The number of records between two progress updates.
const SHOW_EVERY: u64 = 1_024;
/// The number of records between two reads of the clock. Reading the clock for each record would take a tenth of the
/// client's time.
const CLOCK_EVERY: u64 = 16;

/// `klamm bench produce`.
#[derive(Debug, Args)]
pub struct ProduceArgs {
    /// Size of a record in bytes
    #[arg(short, long, default_value_t = SIZE, value_parser = parse_record_size::<1, 1_000_000>)]
    size: u32,
    /// Number of keys that the records get in turn. The first record has a key of its own [default: no keys]
    #[arg(long, value_name = "COUNT", conflicts_with = "prepared")]
    keys: Option<NonZeroU64>,
    #[command(flatten)]
    enough: EndConditions,
    /// Compression codec
    #[arg(short = 'z', long, value_parser = CODECS, default_value = "none")]
    codec: String,
    /// Time in milliseconds that a batch waits for more records
    #[arg(long, value_name = "MS", default_value_t = 10)]
    linger: u32,
    /// Use the idempotent producer, so that no record is written twice. This limits the requests in flight to five per
    /// broker
    #[arg(long)]
    idempotence: bool,
    /// Find the brokers' limit: encode and compress one batch, and send it again and again without librdkafka. Each
    /// connection has five requests in flight, and --count is rounded up to whole batches
    #[arg(long, conflicts_with_all = ["linger", "idempotence"])]
    prepared: bool,
    /// Size of the prepared batch before compression
    #[arg(long, value_name = "SIZE", requires = "prepared", default_value = BATCH_SIZE)]
    #[arg(value_parser = parse_record_size::<1, 1_000_000>)]
    batch_size: u32,
    /// Number of connections to each leader for prepared batches; at most one for each partition
    #[arg(long, requires = "prepared", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
    connections: u8,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Produced {
    #[serde(flatten)]
    subject: Subject,
    record_bytes: u32,
    codec: String,
    linger_ms: u32,
    idempotence: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    prepared_batch: Option<BatchSize>,
    interrupted: bool,
    failed: u64,
    #[serde(flatten)]
    throughput: Throughput,
    /// The time from sending a record to its acknowledgement, including the wait in the client's queue.
    latency_ms: Option<Percentiles>,
}

#[derive(Debug, Serialize)]
struct BatchSize {
    records: u64,
    /// The size after compression.
    bytes: usize,
}

impl ProduceArgs {
    pub(super) fn run(self) -> Result<()> {
        let mut session = self.target.open_in_sync(PARTITIONS)?;
        let linger = self.linger.to_string();
        let settings = [
            ("linger.ms", linger.as_str()),
            ("compression.codec", self.codec.as_str()),
            ("enable.idempotence", if self.idempotence { "true" } else { "false" }),
        ];
        let sender = Sender::new(&session, &settings)?.with_keys(self.keys);
        let mut payloads = Payloads::new(self.size as usize);
        sender.write_to_each(session.partitions()?, payloads.next(), &session.stop, |_| {})?;
        if self.prepared {
            drop(sender);
            return self.run_prepared(&mut session);
        }
        let began = sender.start_clock();
        fill(&mut session, &sender, &mut payloads, began, |sent, elapsed| {
            self.enough.done(sent, elapsed)
        })?;
        let delivered = sender.delivered(began);
        let result = Produced {
            failed: delivered.failed,
            ..self.result(
                &session,
                delivered.latencies.count(),
                &delivered.latencies,
                delivered.took,
            )
        };
        self.target.output.write(&result, render)?;
        delivered.check(&session.topic.name)
    }

    fn run_prepared(&self, session: &mut Session) -> Result<()> {
        let batch = PreparedBatch::new(self.batch_size, self.size, &self.codec)?;
        let size = BatchSize {
            records: batch.records,
            bytes: batch.bytes.len(),
        };
        let (latencies, took) = send_prepared(session, batch, self.connections.into(), self.enough)?;
        let records = latencies.count() * size.records;
        let result = Produced {
            prepared_batch: Some(size),
            linger_ms: 0,
            ..self.result(session, records, &latencies, took)
        };
        self.target.output.write(&result, render)
    }

    fn result(&self, session: &Session, records: u64, latencies: &Latencies, took: Duration) -> Produced {
        Produced {
            subject: session.topic.subject("produce"),
            record_bytes: self.size,
            codec: self.codec.clone(),
            linger_ms: self.linger,
            idempotence: self.idempotence,
            prepared_batch: None,
            interrupted: session.stop.requested(),
            failed: 0,
            throughput: Throughput::of(records, records * u64::from(self.size), took),
            latency_ms: latencies.percentiles(),
        }
    }
}

/// Fills the topic for a benchmark that reads it. `settings` are librdkafka properties.
pub(super) fn write_records(
    session: &mut Session,
    count: u64,
    size: u32,
    keys: Option<NonZeroU64>,
    settings: &[(&str, &str)],
) -> Result<()> {
    session.progress.say(&format!("writing {} records …", thousands(count)));
    let sender = Sender::new(session, &[&[("linger.ms", "10")], settings].concat())?.with_keys(keys);
    let began = sender.start_clock();
    let mut payloads = Payloads::new(size as usize);
    let all = EndConditions::count(count);
    fill(session, &sender, &mut payloads, began, |sent, elapsed| {
        all.done(sent, elapsed)
    })?;
    sender.delivered(began).check(&session.topic.name)?;
    session.progress.say("reading the records …");
    Ok(())
}

/// Sends records until the run is complete, then waits for the acknowledgements. `done` computes the completed fraction
/// from the number of sent records and the elapsed time.
fn fill(
    session: &mut Session,
    sender: &Sender,
    payloads: &mut Payloads,
    began: Instant,
    done: impl Fn(u64, Duration) -> f64,
) -> Result<()> {
    let mut sent = 0;
    let stop = session.stop.clone();
    session.progress.restart();
    let (mut now, mut waited) = (Instant::now(), false);
    loop {
        if sent % CLOCK_EVERY == 0 || waited {
            (now, waited) = (Instant::now(), false);
        }
        let part = done(sent, now - began);
        if part >= 1.0 || stop.requested() {
            break;
        }
        if sent % SHOW_EVERY == 0 {
            show(session, sender, part);
        }
        sender.send(payloads.next(), None, now, &stop, || {
            waited = true;
            show(session, sender, part);
        })?;
        sent += 1;
    }
    sender.drain(sent, &stop);
    session.progress.clear();
    Ok(())
}

fn show(session: &mut Session, sender: &Sender, part: f64) {
    let acknowledged = sender.acknowledged();
    session.progress.show(part, acknowledged, |rate| {
        format!("{} acknowledged ({rate:.0}/s)", thousands(acknowledged))
    });
}

fn render(result: &Produced) -> String {
    let header = [Throughput::HEADINGS.as_slice(), &Percentiles::HEADINGS].concat();
    let row = result.throughput.cells().into_iter();
    table(&header, [row.chain(Percentiles::cells(result.latency_ms.as_ref()))])
}
