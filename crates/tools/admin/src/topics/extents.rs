//! The offsets and sizes of partitions, according to their leaders.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use client::by_topic;
use serde::Serialize;
use wire::messages::DescribeLogDirsRequest;
use wire::messages::describe_log_dirs_request::DescribableLogDirTopic;

use super::description::TopicDescription;
use crate::brokers::Brokers;
use crate::connection::Connection;
use crate::groups::{EARLIEST, FoundOffsets, LATEST, TopicPartition, offsets_at};
use crate::notices::note;
use crate::partitions::log_dirs_of;

/// The longest wait for a leader's response. A description is needed most while a broker hangs, so it must not wait
/// long for this broker.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// What a partition holds. A field is `None` if the leader didn't report it.
#[derive(Debug, Clone, Copy, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Extent {
    /// The log start offset.
    pub start_offset: Option<i64>,
    /// The high watermark.
    pub end_offset: Option<i64>,
    /// The size of the leader's log.
    pub size_bytes: Option<i64>,
}

type Extents = BTreeMap<TopicPartition, Extent>;

/// Asks the leaders of these topics. A failure causes a warning, and leaves the fields empty.
pub async fn extents_of(connection: &Connection, topics: &[TopicDescription]) -> BTreeMap<TopicPartition, Extent> {
    let mut led: BTreeMap<i32, BTreeMap<TopicPartition, i32>> = BTreeMap::new();
    for topic in topics {
        for partition in &topic.partitions {
            if let Some(leader) = partition.leader {
                let place = (topic.topic.clone(), partition.partition);
                led.entry(leader).or_default().insert(place, leader);
            }
        }
    }
    let mut extents = Extents::new();
    if led.is_empty() {
        return extents;
    }
    let mut failures = BTreeSet::new();
    let impatient = connection.redirected(connection.bootstrap(), connection.timeout().min(WAIT_MAX));
    match Brokers::reach(&impatient).await {
        Ok(mut brokers) => {
            for (leader, places) in &led {
                let asked = ask_leader(&mut brokers, *leader, places, &mut extents).await;
                failures.extend(asked.err().map(|error| format!("{error:#}")));
            }
        }
        Err(error) => failures.extend([format!("{error:#}")]),
    }
    if let Some(reason) = failures.first().and_then(|failure| failure.lines().next()) {
        note(&format!("warning: some offsets or sizes are unknown: {reason}"));
    }
    extents
}

async fn ask_leader(
    brokers: &mut Brokers,
    leader: i32,
    places: &BTreeMap<TopicPartition, i32>,
    extents: &mut Extents,
) -> Result<()> {
    let starts = offsets_at(brokers, places, places.keys(), EARLIEST).await?;
    let ends = offsets_at(brokers, places, places.keys(), LATEST).await?;
    for place in places.keys() {
        let offset = |found: &FoundOffsets| found.get(place).and_then(|answer| answer.ok()).flatten();
        let extent = extents.entry(place.clone()).or_default();
        (extent.start_offset, extent.end_offset) = (offset(&starts), offset(&ends));
    }
    let topics = by_topic(places.keys().map(|place| (place.0.as_str(), place.1)));
    let topics = topics.map(|(name, indexes)| {
        DescribableLogDirTopic::default()
            .with_topic(name)
            .with_partitions(indexes)
    });
    let request = DescribeLogDirsRequest::default().with_topics(Some(topics.collect()));
    let directories = log_dirs_of(leader, brokers.call(leader, &request).await?)?;
    for replica in directories.into_iter().flat_map(|directory| directory.replicas) {
        if !replica.is_future && places.contains_key(&replica.place) {
            extents.entry(replica.place).or_default().size_bytes = Some(replica.size);
        }
    }
    Ok(())
}
