//! `klamm bench consume`: reads a topic from start to end.

use std::time::{Duration, Instant};

use admin::words::thousands;
use anyhow::{Result, bail};
use clap::Args;
use rdkafka::consumer::BaseConsumer;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::Message as _;
use serde::Serialize;
use terminal::clients::{CODECS, Quiet};
use terminal::output::table;
use terminal::size::parse_record_size;

use super::batches::fetch_and_discard;
use super::produce::{PARTITIONS, SIZE, write_records};
use super::reader::{Begin, POLL, assign, limits, reader};
use super::target::{Session, Subject, Target};
use super::throughput::Throughput;

/// The benchmark fails after this time without a record.
const GIVE_UP_AFTER: Duration = Duration::from_secs(30);
/// The number of records between two progress updates.
const SHOW_EVERY: u64 = 1_024;
/// The default number of records to write before the measurement, if `--topic` isn't given.
const RECORDS: u64 = 1_000_000;

/// `klamm bench consume`.
#[derive(Debug, Args)]
pub struct ConsumeArgs {
    /// Number of records to write before the measurement, if --topic isn't given
    #[arg(long, value_name = "COUNT", default_value_t = RECORDS, value_parser = clap::value_parser!(u64).range(1..))]
    records: u64,
    /// Size in bytes of each record that is written before the measurement
    #[arg(short, long, default_value_t = SIZE, value_parser = parse_record_size::<1, 1_000_000>)]
    size: u32,
    /// Compression codec of the records that are written before the measurement
    #[arg(short = 'z', long, value_parser = CODECS, default_value = "none")]
    codec: String,
    /// End after this number of consumed records [default: at the end of the topic]
    #[arg(short = 'n', long, value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
    /// Find the brokers' limit: discard fetched batches without decoding their records. Whole batches are counted, also
    /// aborted ones, and with their compressed size
    #[arg(long)]
    discard: bool,
    /// Number of consumers for --discard; each reads all records, and the result and --count are their sum
    #[arg(short, long, requires = "discard", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=100))]
    consumers: u32,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Consumed {
    #[serde(flatten)]
    subject: Subject,
    discard: bool,
    consumers: u32,
    interrupted: bool,
    /// The total size of the consumed keys and values in bytes, or with `--discard` of the batches.
    bytes: u64,
    #[serde(flatten)]
    throughput: Throughput,
}

impl ConsumeArgs {
    pub(super) fn run(self) -> Result<()> {
        let mut session = self.target.open_in_sync(PARTITIONS)?;
        if session.topic.created.is_some() {
            let settings = [("compression.codec", self.codec.as_str())];
            write_records(&mut session, self.records, self.size, None, &settings)?;
        }
        let consumer = reader(&session)?;
        let (bytes, throughput) = if self.discard {
            let limits = limits(&consumer, &session)?;
            fetch_and_discard(&mut session, limits, self.consumers, self.count)?
        } else {
            self.read(&mut session, &consumer)?
        };
        drop(consumer);
        let result = Consumed {
            subject: session.topic.subject("consume"),
            discard: self.discard,
            consumers: self.consumers,
            interrupted: session.stop.requested(),
            bytes,
            throughput,
        };
        self.target.output.write(&result, |result| {
            table(&Throughput::HEADINGS, [result.throughput.cells()])
        })
    }

    fn read(&self, session: &mut Session, consumer: &BaseConsumer<Quiet>) -> Result<(u64, Throughput)> {
        let mut ended = vec![false; session.topic.partitions as usize];
        // `wanted` is computed from offsets, so a topic with offset gaps may have fewer records. In that case the
        // benchmark stops when it reaches the end offsets of all partitions.
        let wanted = stored(consumer, session)?.min(self.count.unwrap_or(u64::MAX));
        let (mut records, mut bytes) = (0, 0);
        let stop = session.stop.clone();
        let began = Instant::now();
        let (mut timed, mut last) = (0, began);
        session.progress.restart();
        assign(consumer, session, Begin::Beginning)?;
        while records < wanted && ended.contains(&false) && !stop.requested() {
            match consumer.poll(POLL) {
                Some(Ok(message)) => {
                    records += 1;
                    bytes += (message.payload().map_or(0, <[u8]>::len) + message.key().map_or(0, <[u8]>::len)) as u64;
                    if records % SHOW_EVERY != 0 && records != wanted {
                        continue;
                    }
                    (timed, last) = (records, Instant::now());
                    let done = records as f64 / wanted as f64;
                    session.progress.show(done, records, |rate| {
                        format!("{} read ({rate:.0}/s)", thousands(records))
                    });
                }
                Some(Err(KafkaError::PartitionEOF(partition))) => {
                    let at = usize::try_from(partition).unwrap_or(usize::MAX);
                    ended.get_mut(at).into_iter().for_each(|ended| *ended = true);
                }
                Some(Err(error)) if is_fatal(&error) => return Err(error.into()),
                Some(Err(_)) | None if last.elapsed() > GIVE_UP_AFTER => {
                    bail!(
                        "no record was received from topic {} for {} s",
                        session.topic.name,
                        GIVE_UP_AFTER.as_secs()
                    );
                }
                Some(Err(_)) | None => {}
            }
        }
        if timed < records {
            last = Instant::now();
        }
        session.progress.clear();
        Ok((bytes, Throughput::of(records, bytes, last - began)))
    }
}

/// An upper bound for the number of records in the topic, computed from the partitions' start and end offsets.
pub(super) fn stored(consumer: &BaseConsumer<Quiet>, session: &Session) -> Result<u64> {
    let mut all = 0;
    for (begin, end) in limits(consumer, session)? {
        all += u64::try_from(end - begin).unwrap_or(0);
    }
    Ok(all)
}

/// Errors from which librdkafka doesn't recover by itself.
fn is_fatal(error: &KafkaError) -> bool {
    matches!(
        error.rdkafka_error_code(),
        Some(
            RDKafkaErrorCode::UnknownTopic
                | RDKafkaErrorCode::UnknownTopicOrPartition
                | RDKafkaErrorCode::TopicAuthorizationFailed
                | RDKafkaErrorCode::Fatal
        )
    )
}
