//! Reads the keys of a topic, from all partitions in turn.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use anyhow::{Context as _, Error, Result, ensure};
use client::{FETCH_WITH_NAMES, Isolation, RangeReader, fetch_partition, fetch_request, fetched_in, obey_throttle};
use tokio::time::{Instant, timeout_at};
use wire::messages::fetch_response::PartitionData;

use super::KeyPlaces;
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::groups::{EARLIEST, LATEST, TopicPartition, offsets_at};
use crate::partitions::leaders;

/// The bytes of one partition's turn.
const FETCH_BYTES: i32 = 512 << 10;
/// The most decompressed bytes of a batch.
const BATCH_BYTES_MAX: usize = 64 << 20;

/// When a survey gives up.
#[derive(Debug, Clone, Copy)]
pub struct Effort {
    /// How long it reads.
    pub time: Duration,
    /// The most keys. Each takes about 25 bytes.
    pub keys: usize,
}

/// A partition that has more to read.
struct Lane {
    partition: i32,
    leader: i32,
    reader: RangeReader,
}

/// Finds the keys. What can't be read is no error, because a user may have the right to write but not to read.
pub async fn survey(brokers: &mut Brokers, topic: &str, effort: Effort) -> Result<KeyPlaces> {
    let leaders = leaders(&brokers.refresh(Some(&[topic])).await?);
    let mut places = KeyPlaces::new(leaders.len());
    if leaders.len() < 2 {
        return Ok(places);
    }
    places.unread = leaders.keys().map(|place| place.1).collect();
    let mut lanes = lanes_of(brokers, &leaders, &mut places).await.unwrap_or_else(|error| {
        blame(&mut places, &error);
        VecDeque::new()
    });
    let deadline = Instant::now() + effort.time;
    while let Some(mut lane) = lanes.pop_front() {
        let read = match timeout_at(deadline, fetch(brokers, topic, &lane)).await {
            Ok(Ok(fetched)) => {
                // Decompression must not hold up the other tasks of a node.
                let scan = tokio::task::spawn_blocking(move || {
                    let read = lane.read(fetched, &mut places, effort.keys, deadline);
                    (places, read.map(|()| lane))
                });
                let (known, read) = scan.await?;
                places = known;
                read
            }
            Ok(Err(error)) => Err(error),
            Err(_) => break,
        };
        match read {
            Ok(lane) if lane.reader.left.is_empty() => {
                places.unread.remove(&lane.partition);
            }
            Ok(lane) => lanes.push_back(lane),
            Err(error) => blame(&mut places, &error),
        }
        if places.key_count() >= effort.keys || Instant::now() >= deadline {
            break;
        }
    }
    let limits = format!("the search ends after {:?} or {} keys", effort.time, effort.keys);
    places.trouble.get_or_insert(limits);
    Ok(places)
}

fn blame(places: &mut KeyPlaces, error: &Error) {
    if places.trouble.is_none() {
        places.trouble = format!("{error:#}").lines().next().map(str::to_owned);
    }
}

async fn lanes_of(
    brokers: &mut Brokers,
    leaders: &BTreeMap<TopicPartition, i32>,
    places: &mut KeyPlaces,
) -> Result<VecDeque<Lane>> {
    let starts = offsets_at(brokers, leaders, leaders.keys(), EARLIEST).await?;
    let ends = offsets_at(brokers, leaders, leaders.keys(), LATEST).await?;
    let mut lanes = VecDeque::new();
    for (place, leader) in leaders {
        match (starts.get(place), ends.get(place)) {
            (Some(Ok(Some(start))), Some(Ok(Some(end)))) if start >= end => {
                places.unread.remove(&place.1);
            }
            (Some(Ok(Some(start))), Some(Ok(Some(end)))) => lanes.push_back(Lane {
                partition: place.1,
                leader: *leader,
                reader: RangeReader::new(*start..*end),
            }),
            _ => places.trouble = Some(format!("no leader reports the offsets of partition {}", place.1)),
        }
    }
    Ok(lanes)
}

async fn fetch(brokers: &mut Brokers, topic: &str, lane: &Lane) -> Result<PartitionData> {
    let wanted = fetch_partition(lane.partition, lane.reader.left.start, FETCH_BYTES);
    let request = fetch_request(topic, vec![wanted], Isolation::Uncommitted);
    let response = loop {
        let response = brokers.call_up_to(lane.leader, &request, FETCH_WITH_NAMES).await?;
        // The survey's deadline ends the pause.
        if !obey_throttle(&response, Duration::MAX).await {
            break response;
        }
    };
    let fetched = fetched_in(response)
        .next()
        .context("the Fetch response has no partition")?;
    accepted(&format!("reading topic {topic}"), fetched.error_code, None)?;
    Ok(fetched)
}

impl Lane {
    /// Adds the response's keys. At a limit, the rest stays unread.
    fn read(
        &mut self,
        fetched: PartitionData,
        places: &mut KeyPlaces,
        keys_max: usize,
        deadline: Instant,
    ) -> Result<()> {
        let start = self.reader.left.start;
        self.reader.on_fetched(fetched);
        while let Some(batch) = self.reader.next_batch()? {
            for record in batch.records_within(BATCH_BYTES_MAX)? {
                let record = record?;
                ensure!(places.key_count() < keys_max, "the search ends after {keys_max} keys");
                if let (Some(key), Some(_), false) = (&record.key, &record.value, batch.header.is_control()) {
                    places.add(key, self.partition);
                }
            }
            if Instant::now() >= deadline {
                break;
            }
        }
        ensure!(
            self.reader.left.start > start,
            "partition {} returns no records at offset {start}",
            self.partition
        );
        // A waiting lane must not keep its response in memory.
        self.reader = RangeReader::new(self.reader.left.clone());
        Ok(())
    }
}
