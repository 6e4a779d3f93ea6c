//! Reads records at given offsets, from the dead-letter topic and from the letters' sources.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use admin::connection::{CLIENT_ID, Connection};
use admin::groups::TopicPartition;
use anyhow::{Context as _, Result, anyhow};
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{Consumer as _, ConsumerGroupMetadata, StreamConsumer};
use rdkafka::error::KafkaError;
use rdkafka::message::Message as _;
use rdkafka::topic_partition_list::Offset;
use terminal::clients::{FULL_QUEUE_PAUSE_MS, Quiet, is_passing};
use terminal::relay::CreateClient as _;
use tokio::time::{Instant, timeout_at};

use super::letter::{Content, Found};
use crate::consume::{assign, list_of, readable};

/// A record up to this many offsets ahead is reached by reading on. A seek would drop what is already fetched.
const READ_ON: i64 = 1_000;

/// A consumer that reads one partition at a time. It joins no group and commits nothing.
pub(super) struct Reader {
    consumer: StreamConsumer<Quiet>,
    timeout: Duration,
    /// The assigned partition, and the offset from which on the consumer has returned no record.
    position: Option<(TopicPartition, i64)>,
}

impl Reader {
    /// With `waits_for_commits`, [`Self::committed`] waits until an open transaction on the group's offsets has ended.
    pub(super) fn new(connection: &Connection, group: &str, waits_for_commits: bool) -> Result<Self> {
        let isolation = if waits_for_commits {
            "read_committed"
        } else {
            "read_uncommitted"
        };
        let mut config = ClientConfig::new();
        config
            .set("bootstrap.servers", connection.bootstrap())
            .set("client.id", CLIENT_ID)
            .set("group.id", group)
            .set("enable.auto.commit", "false")
            .set("enable.partition.eof", "true")
            .set("auto.offset.reset", "earliest")
            .set("isolation.level", isolation)
            .set("fetch.wait.max.ms", "10")
            .set("fetch.queue.backoff.ms", FULL_QUEUE_PAUSE_MS)
            .set("queued.max.messages.kbytes", "4096");
        Ok(Self {
            consumer: connection.create(&config, Quiet::default())?,
            timeout: connection.timeout(),
            position: None,
        })
    }

    /// The offsets that these partitions hold now.
    pub(super) fn extents(&self, places: &[TopicPartition]) -> Result<BTreeMap<TopicPartition, Range<i64>>> {
        readable(&self.consumer, places, self.timeout)
    }

    /// The committed offsets of the reader's group, by partition of one topic.
    pub(super) fn committed(&self, places: &[TopicPartition]) -> Result<BTreeMap<i32, i64>> {
        let asked = list_of(places.iter().map(|place| (place.clone(), Offset::Invalid)))?;
        let mut offsets = BTreeMap::new();
        for found in self.consumer.committed_offsets(asked, self.timeout)?.elements() {
            found.error()?;
            if let Offset::Offset(offset) = found.offset() {
                offsets.insert(found.partition(), offset);
            }
        }
        Ok(offsets)
    }

    pub(super) fn group(&self) -> Result<ConsumerGroupMetadata> {
        self.consumer.group_metadata().context("the consumer has no group")
    }

    /// The first record at or after `offset`. `None` at the end of the partition.
    pub(super) async fn first_from(&mut self, place: &TopicPartition, offset: i64) -> Result<Option<Found>> {
        let is_near = |(at, next): (TopicPartition, i64)| at == *place && (0..=READ_ON).contains(&(offset - next));
        if !self.position.take().is_some_and(is_near) {
            // Fetch metadata first, because librdkafka pauses when a partition is assigned before its leader is known.
            self.consumer.fetch_metadata(Some(&place.0), self.timeout)?;
            assign(&self.consumer, [(place.clone(), Offset::Offset(offset))])?;
        }
        let failed = || format!("reading {}-{} at offset {offset} failed", place.0, place.1);
        let deadline = Instant::now() + self.timeout;
        loop {
            let received = timeout_at(deadline, self.consumer.recv()).await;
            match received.map_err(|_| anyhow!("{}: no response within --timeout", failed()))? {
                Ok(record) if record.offset() < offset => {}
                Ok(record) => {
                    self.position = Some((place.clone(), record.offset() + 1));
                    return Ok(Some(Found {
                        offset: record.offset(),
                        timestamp_ms: record.timestamp().to_millis().unwrap_or(-1),
                        content: Content::of(&record),
                    }));
                }
                Err(KafkaError::PartitionEOF(_)) => return Ok(None),
                Err(error) if is_passing(&error) => {}
                Err(error) => return Err(error).with_context(failed),
            }
        }
    }
}
