//! `klamm bench queue`: members of a new share group take records from a full topic, and accept each.
//!
//! A record counts when the broker has confirmed its acknowledgement. As in Kafka's Java client, the acknowledgements
//! travel with the next fetch.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::file_limit::raise_file_limit;
use admin::groups::{EARLIEST, LATEST, TopicPartition, alter_share_offsets, current_leaders, delete_group, offsets_at};
use admin::output::{note, table};
use admin::program::runtime;
use admin::progress::thousands;
use admin::share_consumer::{Ack, AckOutcome, AcquireMode, ShareConsumer, ShareOptions};
use admin::size::parse_record_size;
use anyhow::{Context as _, Result, ensure};
use clap::Args;
use futures::future::{join_all, try_join_all};
use serde::Serialize;

use super::enough::EndConditions;
use super::produce::write_records;
use super::target::{Session, Subject, Target};
use super::throughput::Throughput;

/// The longest wait of a poll, and so the longest delay before a member notices the end of the run.
const POLL: Duration = Duration::from_millis(50);
/// The benchmark fails after this time without an acknowledged record. It is longer than a lock.
const GIVE_UP_AFTER: Duration = Duration::from_secs(45);
/// By default, the topic gets records for this many polls, and at most `RECORDS_MAX`.
const POLLS: u64 = 200_000;
const RECORDS_MAX: u64 = 5_000_000;
/// The producer queues this many batches. Small batches are written slowly, and would time out in a longer queue.
const BATCHES_QUEUED: i32 = 500;

/// `klamm bench queue`.
#[derive(Debug, Args)]
pub struct QueueArgs {
    /// Number of members of the share group
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    members: u32,
    /// Most records that a member takes with one poll. A new topic gets batches of this size
    #[arg(long, value_name = "COUNT", default_value_t = 500, value_parser = clap::value_parser!(i32).range(1..=100_000))]
    poll_records: i32,
    /// Number of records to write before the measurement, if --topic isn't given [default: enough for 200,000 polls, at
    /// most 5,000,000]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    records: Option<u64>,
    /// Size in bytes of each record that is written before the measurement
    #[arg(short, long, default_value_t = 100, value_parser = parse_record_size::<1, 1_000_000>)]
    size: u32,
    /// Most bytes that a member asks for with one poll, as fetch.max.bytes. Apache Kafka is slow if they span many
    /// batches
    #[arg(long, value_name = "SIZE", default_value = "50MB", value_parser = parse_record_size::<1, { 1 << 30 }>)]
    poll_bytes: u32,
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
    members: u32,
    poll_records: i32,
    interrupted: bool,
    /// All accepted records, including those before and after the measurement.
    accepted: u64,
    /// The records whose acknowledgement has failed. They don't count, and are delivered again.
    failed: u64,
    #[serde(flatten)]
    throughput: Throughput,
}

/// What the members have done in one phase of the run.
#[derive(Default)]
struct Tally {
    received: Cell<u64>,
    bytes: Cell<u64>,
    acknowledged: Cell<u64>,
    failed: Cell<u64>,
    /// The time of the last confirmed acknowledgement.
    last: Cell<Option<Instant>>,
}

impl QueueArgs {
    pub(super) fn run(self) -> Result<()> {
        raise_file_limit();
        let mut session = self.target.open_in_sync(1)?;
        if session.topic.created.is_some() {
            let by_polls = (POLLS * u64::from(self.poll_records.unsigned_abs())).min(RECORDS_MAX);
            let [batch, queued] = [1, BATCHES_QUEUED].map(|batches| (batches * self.poll_records).to_string());
            let settings = [
                ("batch.num.messages", batch.as_str()),
                ("queue.buffering.max.messages", queued.as_str()),
            ];
            write_records(&mut session, self.records.unwrap_or(by_polls), self.size, &settings)?;
        }
        let result = runtime()?.block_on(self.with_new_group(&mut session))?;
        self.target.output.write(&result, |result| {
            let header = [["members", "records a poll"].as_slice(), &Throughput::HEADINGS].concat();
            let load = [result.members.to_string(), result.poll_records.to_string()];
            table(&header, [load.into_iter().chain(result.throughput.cells())])
        })
    }

    async fn with_new_group(&self, session: &mut Session) -> Result<Measured> {
        let group = format!("klamm-bench-{:x}", rand::random::<u64>() >> 16);
        let mut brokers = Brokers::reach(&session.connection).await?;
        let stored = start_at_beginning(&mut brokers, session, &group).await?;
        let mut members = Vec::new();
        let joined = self
            .join(&session.connection, &session.topic.name, &group, &mut members)
            .await;
        let measured = match joined {
            Ok(()) => self.measure(session, &mut members, stored).await,
            Err(error) => Err(error),
        };
        session.progress.clear();
        join_all(members.into_iter().map(ShareConsumer::close)).await;
        if let Err(error) = delete_group(&mut brokers, &group).await {
            note(&format!("warning: {error:#}"));
        }
        measured
    }

    /// Adds the members one by one, so that those that have joined can leave after an error.
    async fn join(
        &self,
        connection: &Connection,
        topic: &str,
        group: &str,
        members: &mut Vec<ShareConsumer>,
    ) -> Result<()> {
        let options = ShareOptions {
            mode: AcquireMode::RecordLimit,
            max_records: self.poll_records,
            max_bytes: self.poll_bytes.cast_signed(),
            ..ShareOptions::new(group, vec![topic.to_owned()])
        };
        for _ in 0..self.members {
            members.push(ShareConsumer::join(connection, options.clone()).await?);
        }
        Ok(())
    }

    /// `stored` is the number of offsets in the topic.
    async fn measure(&self, session: &mut Session, members: &mut [ShareConsumer], stored: u64) -> Result<Measured> {
        // The clock starts when each member has had a record. Apache Kafka assigns partitions only after seconds.
        let (stop, warm_up) = (session.stop.clone(), Tally::default());
        let is_over = |own: u64| own > 0 || warm_up.acknowledged.get() >= stored || stop.requested();
        try_join_all(members.iter_mut().map(|member| take(member, &warm_up, &is_over))).await?;
        let left = stored.saturating_sub(warm_up.acknowledged.get());
        ensure!(
            left > 0 || stop.requested(),
            "the members' first polls have emptied the topic: it needs more records"
        );

        session.progress.restart();
        let (progress, tally, began) = (RefCell::new(&mut session.progress), Tally::default(), Instant::now());
        // The clock stops when the last record is handed out. After that, a confirmation waits with its empty fetch.
        let end = OnceCell::new();
        let is_over = |_| {
            let (count, elapsed) = (tally.acknowledged.get(), began.elapsed());
            let emptied = tally.received.get() as f64 / left as f64;
            let part = self.enough.done(count, elapsed).max(emptied);
            let describe = |rate: f64| format!("{} acknowledged ({rate:.0}/s)", thousands(count));
            progress.borrow_mut().show(part, count, describe);
            if part >= 1.0 || stop.requested() {
                end.get_or_init(|| (count, elapsed));
            }
            end.get().is_some()
        };
        try_join_all(members.iter_mut().map(|member| take(member, &tally, &is_over))).await?;

        let (records, took) = end.into_inner().unwrap_or_default();
        let bytes = tally.bytes.get() as f64 * records as f64 / tally.received.get().max(1) as f64;
        Ok(Measured {
            subject: session.topic.subject("queue"),
            members: self.members,
            poll_records: self.poll_records,
            interrupted: stop.requested(),
            accepted: warm_up.acknowledged.get() + tally.acknowledged.get(),
            failed: tally.failed.get(),
            throughput: Throughput::of(records, bytes as u64, took),
        })
    }
}

/// Creates the group at the start of the topic, and returns the number of offsets in the topic.
async fn start_at_beginning(brokers: &mut Brokers, session: &Session, group: &str) -> Result<u64> {
    let topic = &session.topic.name;
    let places: Vec<TopicPartition> = session.partitions()?.map(|index| (topic.clone(), index)).collect();
    let leaders = current_leaders(brokers).await?;
    let firsts = offsets_at(brokers, &leaders, &places, EARLIEST).await?;
    let ends = offsets_at(brokers, &leaders, &places, LATEST).await?;
    let (mut starts, mut stored) = (BTreeMap::new(), 0);
    for place in places {
        let [first, end] = [&firsts, &ends].map(|found| found.get(&place).and_then(|offset| offset.ok().flatten()));
        let held = first.zip(end);
        let (first, end) = held.with_context(|| format!("the offsets of {topic}-{} are unknown", place.1))?;
        stored += end.abs_diff(first);
        starts.insert(place, first);
    }
    ensure!(
        stored > 0,
        "topic {topic} is empty: `klamm bench produce --topic {topic}` fills it"
    );
    alter_share_offsets(brokers, group, &starts).await?;
    Ok(stored)
}

/// Polls and accepts until `is_over`, which gets the number of records that this call has received.
async fn take(member: &mut ShareConsumer, tally: &Tally, is_over: &impl Fn(u64) -> bool) -> Result<()> {
    let (began, mut own) = (Instant::now(), 0);
    while !is_over(own) {
        let polled = member.poll(POLL).await?;
        tally.count(&polled.outcomes);
        let size = |field: Option<&[u8]>| field.map_or(0, <[u8]>::len) as u64;
        for shared in &polled.records {
            member.acknowledge(shared, Ack::Accept);
            let bytes = size(shared.record.key.as_deref()) + size(shared.record.value.as_deref());
            tally.bytes.update(|all| all + bytes);
        }
        own += polled.records.len() as u64;
        tally.received.update(|all| all + polled.records.len() as u64);
        ensure!(
            tally.last.get().unwrap_or(began).elapsed() < GIVE_UP_AFTER,
            "no record was acknowledged for {} s",
            GIVE_UP_AFTER.as_secs()
        );
    }
    tally.count(&member.commit().await);
    Ok(())
}

impl Tally {
    fn count(&self, outcomes: &[AckOutcome]) {
        for outcome in outcomes {
            let records = outcome.acks.len() as u64;
            if outcome.error().is_some() {
                self.failed.update(|all| all + records);
            } else if records > 0 {
                self.acknowledged.update(|all| all + records);
                self.last.set(Some(Instant::now()));
            }
        }
    }
}
