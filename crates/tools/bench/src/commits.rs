//! `klamm bench commits`: groups that each commit one offset after the other.
//!
//! One thread drives all groups through Klamm's own Kafka client. The groups have no members, and end with the topic.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use admin::message_fields::topic_name;
use admin::words::thousands;
use anyhow::{Context as _, Result};
use clap::Args;
use client::Client;
use futures::future::try_join_all;
use serde::Serialize;
use terminal::duration::parse_duration;
use terminal::file_limit::raise_file_limit;
use terminal::output::table;
use terminal::program::runtime;
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::{GroupId, OffsetCommitRequest, TopicName};
use wire::protocol::StrBytes;

use super::coordinator::{GROUP, connect, connect_to_coordinator};
use super::enough::fraction;
use super::latencies::{Latencies, Percentiles};
use super::produce::PARTITIONS;
use super::retry::{call, first_error};
use super::target::{Session, Subject, Target};

/// The last version of OffsetCommit with topic names.
const OFFSET_COMMIT_VERSION: i16 = 9;

/// `klamm bench commits`.
#[derive(Debug, Args)]
pub struct CommitsArgs {
    /// Number of groups, each with its own connection
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    groups: u32,
    /// Duration of the measurement, after each group's first commit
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
    groups: u32,
    interrupted: bool,
    commits: u64,
    commits_per_second: f64,
    latency_ms: Option<Percentiles>,
}

struct Group {
    id: GroupId,
    topic: TopicName,
    coordinator: Client,
    offset: i64,
}

impl Group {
    /// Commits the next offset of partition 0.
    async fn commit(&mut self) -> Result<()> {
        self.offset += 1;
        let partition = OffsetCommitRequestPartition::default().with_committed_offset(self.offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(self.topic.clone())
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(self.id.clone())
            .with_topics(vec![topic]);
        call(
            &mut self.coordinator,
            "OffsetCommit",
            &request,
            OFFSET_COMMIT_VERSION,
            |response| {
                let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                first_error(partitions.map(|partition| partition.error_code))
            },
        )
        .await
        .map(drop)
    }
}

impl CommitsArgs {
    pub(super) fn run(self) -> Result<()> {
        raise_file_limit();
        let mut session = self.target.open_in_sync(PARTITIONS)?;
        let leaders = session.topic.leaders()?;
        let runtime = runtime()?;
        let groups = runtime.block_on(self.start(&session, leaders.first().context("the topic has no partitions")?))?;
        let began = Instant::now();
        let latencies = runtime.block_on(self.repeat(&mut session, groups, began))?;
        let result = Measured {
            subject: session.topic.subject("commits"),
            groups: self.groups,
            interrupted: session.stop.requested(),
            commits: latencies.count(),
            commits_per_second: latencies.count() as f64 / began.elapsed().as_secs_f64(),
            latency_ms: latencies.percentiles(),
        };
        session.progress.clear();
        self.target.output.write(&result, render)
    }

    async fn start(&self, session: &Session, broker: &str) -> Result<Vec<Group>> {
        let (connector, run) = (session.connection.connector(), rand::random::<u64>() >> 16);
        let mut broker = connect(&connector, broker).await?;
        let mut groups = Vec::new();
        for number in (0..self.groups).take_while(|_| !session.stop.requested()) {
            let id = StrBytes::from_string(format!("klamm-bench-{run:x}-{number}"));
            let mut group = Group {
                coordinator: connect_to_coordinator(&connector, &mut broker, GROUP, &id).await?,
                id: GroupId(id),
                topic: topic_name(&session.topic.name),
                offset: 0,
            };
            group.commit().await?;
            groups.push(group);
        }
        Ok(groups)
    }

    async fn repeat(&self, session: &mut Session, groups: Vec<Group>, began: Instant) -> Result<Latencies> {
        session.progress.restart();
        let (session, latencies) = (RefCell::new(session), RefCell::new(Latencies::default()));
        let repeat = async |mut group: Group| {
            while began.elapsed() < self.duration && !session.borrow().stop.requested() {
                let start = Instant::now();
                group.commit().await?;
                latencies.borrow_mut().add(start.elapsed());
                let (count, part) = (latencies.borrow().count(), fraction(began.elapsed(), self.duration));
                session.borrow_mut().progress.show(part, count, |rate| {
                    format!("{} committed ({rate:.0}/s)", thousands(count))
                });
            }
            anyhow::Ok(())
        };
        try_join_all(groups.into_iter().map(&repeat)).await?;
        Ok(latencies.take())
    }
}

fn render(result: &Measured) -> String {
    let header = [["commits", "commits/s"].as_slice(), &Percentiles::HEADINGS].concat();
    let row = [
        thousands(result.commits),
        thousands(result.commits_per_second.round() as u64),
    ];
    table(
        &header,
        [row.into_iter().chain(Percentiles::cells(result.latency_ms.as_ref()))],
    )
}
