//! `klamm bench connections`: measures produce latency with many clients. Each client has its own connection and writes
//! a small batch from time to time.
//!
//! The benchmark doesn't use librdkafka, which starts several threads for each client. With a thousand clients, it
//! would measure the client machine instead of the cluster. One thread drives all connections through Klamm's own Kafka
//! client.

use std::sync::Arc;
use std::time::{Duration, Instant};

use admin::connection::CLIENT_ID;
use admin::words::thousands;
use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use client::{Client, PRODUCE_WITH_NAMES, produce_request};
use parking_lot::Mutex;
use records::{BatchBuilder, NewRecord};
use serde::Serialize;
use terminal::duration::parse_duration;
use terminal::file_limit::raise_file_limit;
use terminal::program::runtime;
use tokio::task::JoinSet;
use types::{ErrorCode, TimestampMs};
use wire::messages::ProduceRequest;

use super::enough::fraction;
use super::latencies::{Latencies, Percentiles, latency_table};
use super::payloads::Payloads;
use super::produce::PARTITIONS;
use super::sender::Sender;
use super::target::{Session, Subject, Target};

/// The number of connections that are opened at the same time. It is low, because a broker's TCP listen backlog is
/// small.
const OPENING: usize = 32;
/// The time limit for a connection or a response.
const GIVE_UP_AFTER: Duration = Duration::from_secs(30);
/// The interval of progress updates.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// `klamm bench connections`.
#[derive(Debug, Args)]
pub struct ConnectionsArgs {
    /// Number of clients; each connects to one broker
    #[arg(short, long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=50_000))]
    connections: u32,
    /// Time between two batches of a client, as in 100ms
    #[arg(long, value_parser = parse_duration, default_value = "100ms")]
    every: Duration,
    /// Number of records in a batch
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    records: u32,
    /// Size of a record in bytes
    #[arg(short, long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    size: u32,
    /// Duration of the measurement, after all clients are connected
    #[arg(short, long, value_parser = parse_duration, default_value = "10s")]
    duration: Duration,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Measured {
    #[serde(flatten)]
    subject: Subject,
    connections: u32,
    every_ms: f64,
    batch_records: u32,
    record_bytes: u32,
    interrupted: bool,
    connect_seconds: f64,
    batches: u64,
    seconds: f64,
    batches_per_second: f64,
    /// The time from a batch's planned sending time to its acknowledgement.
    latency_ms: Option<Percentiles>,
}

/// One of the benchmark's clients: its connection and the Produce request that it sends repeatedly.
struct LoadClient {
    client: Client,
    request: ProduceRequest,
    /// When this client sends its first batch. The clients' start times are spread evenly over the `--every` interval.
    first: Duration,
}

impl ConnectionsArgs {
    pub(super) fn run(self) -> Result<()> {
        ensure!(!self.every.is_zero(), "--every must be longer than 0");
        raise_file_limit();
        let mut session = self.target.open_in_sync(PARTITIONS)?;
        self.begin_partitions(&session)?;
        let leaders = session.topic.leaders()?;
        let runtime = runtime()?;
        let opening = Instant::now();
        session.progress.say(&format!(
            "opening {} connections …",
            thousands(u64::from(self.connections))
        ));
        let clients = runtime.block_on(self.connect(&session, &leaders))?;
        let connect_seconds = opening.elapsed().as_secs_f64();
        let began = Instant::now();
        let latencies = runtime.block_on(self.send(&mut session, clients, began))?;
        let seconds = began.elapsed().as_secs_f64();
        session.progress.clear();
        let batches = latencies.count();
        let result = Measured {
            subject: session.topic.subject("connections"),
            connections: self.connections,
            every_ms: self.every.as_secs_f64() * 1e3,
            batch_records: self.records,
            record_bytes: self.size,
            interrupted: session.stop.requested(),
            connect_seconds,
            batches,
            seconds,
            batches_per_second: batches as f64 / seconds,
            latency_ms: latencies.percentiles(),
        };
        self.target.output.write(&result, |result| {
            latency_table(result.batches, result.batches_per_second, result.latency_ms.as_ref())
        })
    }

    /// Writes a first record to each partition. Right after a topic's creation, an Apache Kafka broker may not know yet
    /// that it leads a partition. librdkafka is used here, because it retries in that case.
    fn begin_partitions(&self, session: &Session) -> Result<()> {
        let mut payloads = Payloads::new(self.size as usize);
        Sender::new(session, &[])?.write_to_each(session.partitions()?, payloads.next(), &session.stop, |_| {})
    }

    /// Connects each client to the leader of its partition.
    async fn connect(&self, session: &Session, leaders: &[String]) -> Result<Vec<LoadClient>> {
        let batch = self.batch()?;
        let mut opening: JoinSet<Result<LoadClient>> = JoinSet::new();
        let mut clients = Vec::new();
        for (number, (partition, leader)) in (0..self.connections).zip(leaders.iter().enumerate().cycle()) {
            if session.stop.requested() {
                break;
            }
            if opening.len() >= OPENING
                && let Some(client) = opening.join_next().await
            {
                clients.push(client??);
            }
            let (partition, timeout_ms) = (i32::try_from(partition)?, i32::try_from(GIVE_UP_AFTER.as_millis())?);
            let request = produce_request(&session.topic.name, partition, batch.clone(), timeout_ms);
            let first = self.every.mul_f64(f64::from(number) / f64::from(self.connections));
            let (leader, connector) = (leader.clone(), session.connection.connector());
            opening.spawn(async move {
                let client = Client::connect_with(&connector, &leader, CLIENT_ID, GIVE_UP_AFTER).await?;
                Ok(LoadClient { client, request, first })
            });
        }
        while let Some(client) = opening.join_next().await {
            clients.push(client??);
        }
        Ok(clients)
    }

    fn batch(&self) -> Result<bytes::Bytes> {
        let mut payloads = Payloads::new(self.size as usize);
        let now = TimestampMs(std::time::UNIX_EPOCH.elapsed()?.as_millis() as i64);
        let mut batch = BatchBuilder::new();
        for _ in 0..self.records {
            batch.append(NewRecord::new(now, Vec::new(), payloads.next().to_vec()));
        }
        batch.finish().context("can't encode a batch")
    }

    async fn send(&self, session: &mut Session, clients: Vec<LoadClient>, began: Instant) -> Result<Latencies> {
        let latencies = Arc::new(Mutex::new(Latencies::default()));
        let end = began.checked_add(self.duration);
        let mut sending: JoinSet<Result<()>> = JoinSet::new();
        for LoadClient {
            mut client,
            request,
            first,
        } in clients
        {
            let (latencies, every, stop) = (Arc::clone(&latencies), self.every, session.stop.clone());
            sending.spawn(async move {
                let mut due = began + first;
                while end.is_none_or(|end| due < end) && !stop.requested() {
                    tokio::time::sleep_until(due.into()).await;
                    let response = client.call_up_to(&request, PRODUCE_WITH_NAMES, GIVE_UP_AFTER).await?;
                    let partitions = response.responses.iter().flat_map(|topic| &topic.partition_responses);
                    if let Some(refused) = partitions.map(|partition| partition.error_code).find(|code| *code != 0) {
                        bail!(
                            "the broker refused a Produce request: {}",
                            ErrorCode::from_code(refused)
                        );
                    }
                    latencies.lock().add(due.elapsed());
                    due += every;
                }
                Ok(())
            });
        }
        session.progress.restart();
        let mut look = tokio::time::interval(CHECK_INTERVAL);
        loop {
            tokio::select! {
                ended = sending.join_next() => match ended {
                    Some(ended) => ended??,
                    None => break,
                },
                _ = look.tick() => {
                    let count = latencies.lock().count();
                    let part = fraction(began.elapsed(), self.duration);
                    session.progress.show(part, count, |rate| {
                        format!("{} batches acknowledged ({rate:.0}/s)", thousands(count))
                    });
                }
            }
        }
        Ok(latencies.lock().clone())
    }
}
