//! The consumer of a benchmark. It has no group and reads all partitions.

use std::time::Duration;

use anyhow::{Context as _, Result};
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use terminal::clients::Quiet;
use terminal::relay::CreateClient as _;

use super::target::Session;

/// The time limit of one poll.
pub(super) const POLL: Duration = Duration::from_millis(100);
/// The time limit for a Metadata or ListOffsets request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The librdkafka properties of every benchmark consumer.
const SETTINGS: [(&str, &str); 7] = [
    // librdkafka requires a group id. Without a subscription or a commit, the consumer never joins the group.
    ("group.id", "klamm-bench-without-group"),
    ("enable.auto.commit", "false"),
    ("enable.partition.eof", "true"),
    // A short wait, so that the end of a partition is reported soon. The wait doesn't delay available records.
    ("fetch.wait.max.ms", "100"),
    ("allow.auto.create.topics", "false"),
    // The same value as in librdkafka's own benchmark, so that the client's queue doesn't limit the throughput.
    ("queued.min.messages", "1000000"),
    // With the default value, the consumer stops fetching for a second whenever its queue is full (64 MB), even if the
    // queue drains sooner.
    ("fetch.queue.backoff.ms", "2"),
];

/// Where the consumer starts to read each partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Begin {
    Beginning,
    /// At the current end offset, so that only new records are read.
    Ends,
}

/// Creates a consumer and fetches the topic's metadata. The consumer starts to read after [`assign`].
pub(super) fn reader(session: &Session) -> Result<BaseConsumer<Quiet>> {
    let consumer: BaseConsumer<Quiet> = session
        .connection
        .create(&session.config(&SETTINGS), Quiet::default())?;
    let topic = &session.topic.name;
    // Fetch metadata first, because librdkafka pauses for half a second if an assigned partition's leader is unknown.
    consumer
        .fetch_metadata(Some(topic), REQUEST_TIMEOUT)
        .with_context(|| format!("finding the leaders of {topic} failed"))?;
    Ok(consumer)
}

/// The start and end offsets of each partition.
pub(super) fn limits(consumer: &BaseConsumer<Quiet>, session: &Session) -> Result<Vec<(i64, i64)>> {
    let topic = &session.topic.name;
    let limits = session.partitions()?.map(|partition| {
        consumer
            .fetch_watermarks(topic, partition, REQUEST_TIMEOUT)
            .with_context(|| format!("can't get the offsets of partition {partition} of {topic}"))
    });
    limits.collect()
}

/// Starts to read all partitions.
pub(super) fn assign(consumer: &BaseConsumer<Quiet>, session: &Session, begin: Begin) -> Result<()> {
    let offsets: Vec<Offset> = match begin {
        Begin::Beginning => session.partitions()?.map(|_| Offset::Beginning).collect(),
        Begin::Ends => {
            let ends = limits(consumer, session)?.into_iter();
            ends.map(|(_, end)| Offset::Offset(end)).collect()
        }
    };
    let mut assignment = TopicPartitionList::new();
    for (partition, offset) in session.partitions()?.zip(offsets) {
        assignment.add_partition_offset(&session.topic.name, partition, offset)?;
    }
    consumer.assign(&assignment).context("assigning partitions failed")
}
