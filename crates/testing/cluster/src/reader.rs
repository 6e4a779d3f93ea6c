//! Reads all records of a topic, without a consumer group.

use std::collections::BTreeMap;
use std::time::Duration;

use ::history::Identity;
use anyhow::ensure;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::{Message, Offset, TopicPartitionList};

use crate::deadline::Deadline;
use crate::members::Cluster;

/// A consumed record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadRecord {
    /// The partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
    /// The value.
    pub value: Vec<u8>,
}

impl ReadRecord {
    /// The producer and the sequence of a record from a [`crate::Workload`].
    ///
    /// # Errors
    /// The record has another format, is damaged, or was sent to another partition.
    pub fn sender(&self) -> anyhow::Result<(u16, u64)> {
        let identity = Identity::read(None, &self.value)?;
        let own = u32::try_from(self.partition)?;
        ensure!(
            identity.partition == own,
            "the record was sent to partition {}, but read from partition {own}",
            identity.partition
        );
        Ok((identity.producer, identity.sequence))
    }
}

/// Reads all records up to the current high watermarks. The records of a partition are in the order in which the
/// consumer got them.
///
/// # Errors
/// A partition has no leader, or its end wasn't reached within `seconds`.
pub fn read_all(cluster: &Cluster, topic: &str, seconds: u64) -> anyhow::Result<Vec<ReadRecord>> {
    let deadline = Deadline::seconds(seconds);
    let ends = high_watermarks(cluster, topic, deadline)?;
    let mut config = cluster.client();
    config
        .set("group.id", "reads-all")
        .set("enable.auto.commit", "false")
        .set("check.crcs", "true");
    let consumer: BaseConsumer = config.create()?;
    let mut assignment = TopicPartitionList::new();
    for partition in ends.keys() {
        assignment.add_partition_offset(topic, *partition, Offset::Beginning)?;
    }
    consumer.assign(&assignment)?;
    let mut left: BTreeMap<i32, i64> = ends.into_iter().filter(|(_, end)| *end > 0).collect();
    let mut records = Vec::new();
    while !left.is_empty() {
        ensure!(
            !deadline.is_over(),
            "the consumer read {} records in {seconds} s, but did not reach these end offsets (by partition): {left:?}",
            records.len()
        );
        let Some(Ok(message)) = consumer.poll(Duration::from_millis(200)) else {
            continue;
        };
        let (partition, offset) = (message.partition(), message.offset());
        if left.get(&partition).is_some_and(|end| offset + 1 >= *end) {
            left.remove(&partition);
        }
        records.push(ReadRecord {
            partition,
            offset,
            value: message.payload().unwrap_or_default().to_vec(),
        });
    }
    Ok(records)
}

/// The high watermark of each partition.
pub(crate) fn high_watermarks(
    cluster: &Cluster,
    topic: &str,
    deadline: Deadline,
) -> anyhow::Result<BTreeMap<i32, i64>> {
    let consumer: BaseConsumer = cluster.client().create()?;
    let mut ends = BTreeMap::new();
    for partition in cluster.partitions(topic)? {
        let end = loop {
            // Retry on errors. Right after a failover, the leader refuses the request until its high watermark has
            // caught up (KIP-207).
            match consumer.fetch_watermarks(topic, partition.partition, Duration::from_secs(2)) {
                Ok((_, end)) => break end,
                Err(error) => ensure!(
                    !deadline.is_over(),
                    "can't read the high watermark of {topic}-{}: {error}",
                    partition.partition
                ),
            }
        };
        ends.insert(partition.partition, end);
    }
    Ok(ends)
}
