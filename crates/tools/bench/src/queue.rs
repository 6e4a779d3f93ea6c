//! `klamm bench queue`: members of a new share group take records from a full topic, and accept each.
//!
//! A record counts when the broker has confirmed its acknowledgement. As in Kafka's Java client, the acknowledgements
//! travel with the next fetch.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;
use std::time::{Duration, Instant};

use admin::brokers::Brokers;
use admin::configs::{ConfigChange, ConfigResource, ResourceType, alter_configs};
use admin::connection::Connection;
use admin::groups::{EARLIEST, LATEST, TopicPartition, alter_share_offsets, current_leaders, delete_group, offsets_at};
use admin::share_consumer::{Ack, AckOutcome, AcquireMode, ShareConsumer, ShareOptions};
use admin::words::thousands;
use anyhow::{Context as _, Result, ensure};
use clap::Args;
use futures::future::{join_all, try_join_all};
use serde::Serialize;
use terminal::duration::parse_duration;
use terminal::file_limit::raise_file_limit;
use terminal::output::{note, table};
use terminal::pair::parse_pair;
use terminal::program::runtime;
use terminal::size::parse_record_size;
use terminal::stop_signal::StopSignal;

use super::consumer_group::ConsumerGroup;
use super::enough::EndConditions;
use super::produce::write_records;
use super::target::{Session, Subject, Target};
use super::throughput::Throughput;

/// The longest wait of a poll, and so the longest delay before a member notices the end of the run.
const POLL: Duration = Duration::from_millis(50);
/// The benchmark fails after this time without an acknowledged record. It is longer than a lock.
pub(super) const GIVE_UP_AFTER: Duration = Duration::from_secs(45);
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
    /// Number of keys that the records of a new topic get in turn. The first record has a key of its own [default: no
    /// keys]
    #[arg(long, value_name = "COUNT", conflicts_with = "topic")]
    keys: Option<NonZeroU64>,
    /// Configuration of the group, such as klamm.share.order=key; can be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_pair)]
    group_config: Vec<(String, String)>,
    /// Time that a member waits for each record, as in 10ms
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = parse_duration)]
    work: Duration,
    /// Release offset 0 of partition 0 whenever it is delivered
    #[arg(long)]
    stuck: bool,
    /// For comparison, give the work to a consumer group of librdkafka. A record counts when its work is done
    #[arg(long, conflicts_with_all = ["group_config", "stuck", "poll_records", "poll_bytes"])]
    consumer_group: bool,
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
    /// The longest time without a confirmed acknowledgement.
    #[serde(skip_serializing_if = "Option::is_none")]
    longest_pause_seconds: Option<f64>,
    /// The brokers that have delivered records during the measurement.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    leaders: BTreeSet<i32>,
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
    longest_pause: Cell<Duration>,
    leaders: RefCell<BTreeSet<i32>>,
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
            write_records(
                &mut session,
                self.records.unwrap_or(by_polls),
                self.size,
                self.keys,
                &settings,
            )?;
        }
        let group = format!("klamm-bench-{:x}", rand::random::<u64>() >> 16);
        let runtime = runtime()?;
        let measured = if self.consumer_group {
            self.with_consumer_group(&session, &group)
        } else {
            runtime.block_on(self.with_share_group(&mut session, &group))
        };
        // A run that has failed may have created no group.
        if let (Err(error), Ok(_)) = (runtime.block_on(self.delete(&session.connection, &group)), &measured) {
            note(&format!("warning: {error:#}"));
        }
        let result = measured?;
        self.target.output.write(&result, |result| {
            let header = [["members", "records a poll"].as_slice(), &Throughput::HEADINGS].concat();
            let load = [result.members.to_string(), result.poll_records.to_string()];
            table(&header, [load.into_iter().chain(result.throughput.cells())])
        })
    }

    fn with_consumer_group(&self, session: &Session, group: &str) -> Result<Measured> {
        let throughput = ConsumerGroup::new(session, self.work, self.enough)?.measure(session, group, self.members)?;
        Ok(Measured {
            poll_records: 1,
            ..self.result(session, throughput)
        })
    }

    async fn with_share_group(&self, session: &mut Session, group: &str) -> Result<Measured> {
        let mut brokers = Brokers::reach(&session.connection).await?;
        self.configure(&mut brokers, group, |key, value| ConfigChange::set(key, value))
            .await?;
        let stored = start_at_beginning(&mut brokers, session, group).await? - u64::from(self.stuck);
        let mut members = Vec::new();
        let joined = self
            .join(&session.connection, &session.topic.name, group, &mut members)
            .await;
        let measured = match joined {
            Ok(()) => self.measure(session, &mut members, stored).await,
            Err(error) => Err(error),
        };
        session.progress.clear();
        join_all(members.into_iter().map(ShareConsumer::close)).await;
        measured
    }

    /// Deletes the group and its configuration, which would outlast it.
    async fn delete(&self, connection: &Connection, group: &str) -> Result<()> {
        let mut brokers = Brokers::reach(connection).await?;
        let deleted = delete_group(&mut brokers, group).await;
        deleted.and(
            self.configure(&mut brokers, group, |key, _| ConfigChange::delete(key))
                .await,
        )
    }

    /// Sends a `change` for each key and value of `--group-config`.
    async fn configure(
        &self,
        brokers: &mut Brokers,
        group: &str,
        change: fn(&str, &str) -> ConfigChange,
    ) -> Result<()> {
        if self.group_config.is_empty() {
            return Ok(());
        }
        let changes = self
            .group_config
            .iter()
            .map(|(key, value)| change(key, value))
            .collect();
        alter_configs(
            brokers,
            &[(ConfigResource::new(ResourceType::Group, group), changes)],
            false,
        )
        .await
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

    /// `stored` is the number of offsets to accept.
    async fn measure(&self, session: &mut Session, members: &mut [ShareConsumer], stored: u64) -> Result<Measured> {
        // The clock starts when each member has had a record. Apache Kafka assigns partitions only after seconds.
        let (stop, warm_up) = (session.stop.clone(), Tally::default());
        let is_over = |own: u64| own > 0 || warm_up.acknowledged.get() >= stored || stop.requested();
        try_join_all(
            members
                .iter_mut()
                .map(|member| take(self, member, &stop, &warm_up, &is_over)),
        )
        .await?;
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
        try_join_all(
            members
                .iter_mut()
                .map(|member| take(self, member, &stop, &tally, &is_over)),
        )
        .await?;

        let (records, took) = end.into_inner().unwrap_or_default();
        let bytes = tally.bytes.get() as f64 * records as f64 / tally.received.get().max(1) as f64;
        Ok(Measured {
            accepted: warm_up.acknowledged.get() + tally.acknowledged.get(),
            failed: tally.failed.get(),
            longest_pause_seconds: Some(tally.longest_pause.get().as_secs_f64()),
            leaders: tally.leaders.take(),
            ..self.result(session, Throughput::of(records, bytes as u64, took))
        })
    }

    fn result(&self, session: &Session, throughput: Throughput) -> Measured {
        Measured {
            subject: session.topic.subject("queue"),
            members: self.members,
            poll_records: self.poll_records,
            interrupted: session.stop.requested(),
            accepted: throughput.records,
            failed: 0,
            longest_pause_seconds: None,
            leaders: BTreeSet::new(),
            throughput,
        }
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
async fn take(
    load: &QueueArgs,
    member: &mut ShareConsumer,
    stop: &StopSignal,
    tally: &Tally,
    is_over: &impl Fn(u64) -> bool,
) -> Result<()> {
    let (began, mut own) = (Instant::now(), 0);
    while !is_over(own) {
        let polled = member.poll(POLL).await?;
        let pause = tally.last.get().unwrap_or(began).elapsed();
        tally.longest_pause.update(|longest| longest.max(pause));
        tally.count(&polled.outcomes);
        tally
            .leaders
            .borrow_mut()
            .extend(polled.records.first().map(|shared| shared.leader));
        let mut taken: u32 = 0;
        let size = |field: Option<&[u8]>| field.map_or(0, <[u8]>::len) as u64;
        for shared in &polled.records {
            if load.stuck && (shared.partition, shared.offset()) == (0, 0) {
                member.acknowledge(shared, Ack::Release);
                continue;
            }
            member.acknowledge(shared, Ack::Accept);
            taken += 1;
            let bytes = size(shared.record.key.as_deref()) + size(shared.record.value.as_deref());
            tally.bytes.update(|all| all + bytes);
        }
        own += u64::from(taken);
        tally.received.update(|all| all + u64::from(taken));
        ensure!(
            tally.last.get().unwrap_or(began).elapsed() < GIVE_UP_AFTER,
            "no record was acknowledged for {} s",
            GIVE_UP_AFTER.as_secs()
        );
        // One wait for the whole poll, because the timer rounds each wait up to a millisecond.
        let work = load.work.saturating_mul(taken);
        if !work.is_zero() {
            let _ = tokio::time::timeout(work, stop.received()).await;
        }
    }
    tally.count(&member.commit().await);
    Ok(())
}

impl Tally {
    fn count(&self, outcomes: &[AckOutcome]) {
        for outcome in outcomes {
            let records = outcome.acks.iter().filter(|(_, ack)| *ack == Ack::Accept).count() as u64;
            if outcome.error().is_some() {
                self.failed.update(|all| all + records);
            } else if records > 0 {
                self.acknowledged.update(|all| all + records);
                self.last.set(Some(Instant::now()));
            }
        }
    }
}
