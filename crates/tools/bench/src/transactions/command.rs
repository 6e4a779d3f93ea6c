//! The options of `klamm bench transactions`, the measurement and its result.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use admin::connection::CLIENT_ID;
use admin::message_fields::topic_name;
use admin::words::thousands;
use anyhow::{Context as _, Result, ensure};
use clap::Args;
use client::Client;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde::Serialize;
use terminal::file_limit::raise_file_limit;
use terminal::output::table;
use terminal::program::runtime;
use terminal::size::parse_record_size;
use types::TransactionVersion;
use wire::messages::ApiVersionsRequest;
use wire::protocol::StrBytes;

use super::batches::templates;
use super::producer::{Load, Producer};
use crate::enough::EndConditions;
use crate::latencies::{Latencies, Percentiles};
use crate::produce::PARTITIONS;
use crate::retry::GIVE_UP_AFTER;
use crate::target::{Session, Subject, Target};
use crate::throughput::Throughput;

/// The number of producers that start at the same time. It is low, because a broker's TCP listen backlog is small.
const STARTING: usize = 32;

/// `klamm bench transactions`.
#[derive(Debug, Args)]
pub struct TransactionsArgs {
    /// Number of producers, each with its own transactional id
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    producers: u32,

    /// Number of records in a transaction. They are sent in batches of 100 kB, to the partitions in turn
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    records: u32,

    /// Size of a record in bytes
    #[arg(short, long, default_value_t = 100, value_parser = parse_record_size::<1, 1_000_000>)]
    size: u32,

    /// Commit a group's offset in each transaction, as a consume-transform-produce job does
    #[arg(long)]
    offsets: bool,

    /// Transaction protocol: 1 for KIP-98, which librdkafka uses, or 2 for KIP-890, which Java 4.x uses [default: the
    /// newest that the cluster supports]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=2))]
    protocol: Option<u8>,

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
    producers: u32,
    transaction_records: u32,
    record_bytes: u32,
    offsets: bool,
    protocol: &'static str,
    interrupted: bool,
    /// The number of measured transactions. It excludes each producer's first transaction, which runs as a warm-up.
    transactions: u64,
    transactions_per_second: f64,
    #[serde(flatten)]
    throughput: Throughput,
    /// The time from a transaction's first request until the response to its EndTxn request.
    latency_ms: Option<Percentiles>,
    /// The latency of the EndTxn request alone.
    commit_ms: Option<Percentiles>,
}

#[derive(Default)]
struct Tally {
    records_begun: u64,
    transactions: Latencies,
    commits: Latencies,
}

impl TransactionsArgs {
    pub(crate) fn run(self) -> Result<()> {
        raise_file_limit();
        let mut session = self.target.open_in_sync(PARTITIONS)?;
        let runtime = runtime()?;
        let leaders = session.topic.leaders()?;
        let load = Load {
            name: StrBytes::from_string(format!("klamm-bench-{:x}", rand::random::<u64>() >> 16)),
            topic: topic_name(&session.topic.name),
            version: runtime
                .block_on(self.version(&session, leaders.first().context("the topic has no partitions")?))?,
            leaders,
            batches: templates(self.records, self.size)?,
            with_offsets: self.offsets,
            connector: session.connection.connector(),
        };
        let (tally, took) = runtime.block_on(self.measure(&mut session, &load))?;
        session.progress.clear();

        let transactions = tally.transactions.count();
        let records = transactions * u64::from(self.records);
        let throughput = Throughput::of(records, records * u64::from(self.size), took);
        let result = Measured {
            subject: session.topic.subject("transactions"),
            producers: self.producers,
            transaction_records: self.records,
            record_bytes: self.size,
            offsets: self.offsets,
            protocol: match load.version {
                TransactionVersion::V1 => "KIP-98",
                TransactionVersion::V2 => "KIP-890",
            },
            interrupted: session.stop.requested(),
            transactions,
            transactions_per_second: throughput.records_per_second / f64::from(self.records),
            throughput,
            latency_ms: tally.transactions.percentiles(),
            commit_ms: tally.commits.percentiles(),
        };
        self.target.output.write(&result, render)
    }

    /// Chooses the protocol by the feature `transaction.version`, as Kafka's Java client does.
    async fn version(&self, session: &Session, broker: &str) -> Result<TransactionVersion> {
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str("klamm"))
            .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
        let mut client =
            Client::connect_with(&session.connection.connector(), broker, CLIENT_ID, GIVE_UP_AFTER).await?;
        let features = client.call(&request, GIVE_UP_AFTER).await?.finalized_features;
        let has_v2 = features
            .iter()
            .any(|feature| feature.name.as_str() == "transaction.version" && feature.max_version_level >= 2);
        ensure!(
            has_v2 || self.protocol != Some(2),
            "--protocol 2 needs transaction.version 2, which the cluster lacks: see `klamm kafka-features describe`"
        );
        Ok(TransactionVersion::v2_if(has_v2 && self.protocol != Some(1)))
    }

    async fn measure(&self, session: &mut Session, load: &Load) -> Result<(Tally, Duration)> {
        let starts = stream::iter(0..self.producers as usize).map(|number| async move {
            let mut producer = Producer::start(load, number).await?;
            producer.transact().await.map(|_| producer)
        });
        let producers: Vec<Producer<'_>> = starts.buffer_unordered(STARTING).try_collect().await?;

        session.progress.restart();
        let (session, tally) = (RefCell::new(session), RefCell::new(Tally::default()));
        let began = Instant::now();
        stream::iter(producers)
            .map(Ok)
            .try_for_each_concurrent(None, |producer| self.repeat(producer, began, &session, &tally))
            .await?;
        Ok((tally.into_inner(), began.elapsed()))
    }

    /// Commits transactions until the run ends. After a stop signal, the current transaction is still committed.
    async fn repeat(
        &self,
        mut producer: Producer<'_>,
        began: Instant,
        session: &RefCell<&mut Session>,
        tally: &RefCell<Tally>,
    ) -> Result<()> {
        loop {
            let start = Instant::now();
            let part = self.enough.done(tally.borrow().records_begun, start - began);
            if part >= 1.0 || session.borrow().stop.requested() {
                return Ok(());
            }
            tally.borrow_mut().records_begun += u64::from(self.records);
            let commit = producer.transact().await?;
            let mut tally = tally.borrow_mut();
            tally.transactions.add(start.elapsed());
            tally.commits.add(commit);
            let count = tally.commits.count();
            session.borrow_mut().progress.show(part, count, |rate| {
                format!("{} committed ({rate:.0}/s)", thousands(count))
            });
        }
    }
}

fn render(result: &Measured) -> String {
    let header = [
        ["protocol", "transactions", "transactions/s"].as_slice(),
        &Throughput::HEADINGS,
    ]
    .concat();
    let row = [
        result.protocol.to_owned(),
        thousands(result.transactions),
        format!("{:.1}", result.transactions_per_second),
    ];
    let rates = table(&header, [row.into_iter().chain(result.throughput.cells())]);
    let header = [["time of"].as_slice(), &Percentiles::HEADINGS].concat();
    let rows = [("transaction", &result.latency_ms), ("commit", &result.commit_ms)]
        .map(|(name, times)| std::iter::once(name.to_owned()).chain(Percentiles::cells(times.as_ref())));
    format!("{}\n\n{}", rates.trim_end(), table(&header, rows))
}
