//! `--last`: finds the newest records of topics.
//!
//! The last N offsets of a partition may hold fewer than N records, because of transaction markers, aborted records,
//! compaction and the filter. So the search reads windows of offsets from the end backwards, each larger than the one
//! before, until it has enough records or has reached the log start offset.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use admin::groups::TopicPartition;
use anyhow::{Result, anyhow};
use rdkafka::consumer::{Consumer as _, StreamConsumer};
use rdkafka::error::KafkaError;
use rdkafka::message::Message as _;
use rdkafka::topic_partition_list::Offset;
use terminal::clients::{Quiet, is_group_refused, is_passing};
use terminal::output::write_bytes;
use tokio::time::{Instant, timeout_at};

use super::consume_command::ConsumeArgs;
use super::start::{assign, readable};

/// Each window is this many times as large as the one before.
const GROWTH: i64 = 8;

/// The timestamps and the printed forms of a partition's records, in the order of their offsets.
type Records = VecDeque<(i64, Vec<u8>)>;

/// Prints the newest `count` records of these partitions, the oldest first.
pub(super) async fn print_last(args: &ConsumeArgs, places: &[TopicPartition], count: u32) -> Result<()> {
    let mut found = Vec::new();
    // Each topic has its own consumer, because the end of a partition is reported without the topic's name.
    for places in places.chunk_by(|one, other| one.0 == other.0) {
        found.extend(search(args, places, count).await?);
    }
    let limit = args
        .max_messages
        .map_or(usize::MAX, |it| usize::try_from(it).unwrap_or(usize::MAX));
    newest(found, count as usize)
        .into_iter()
        .take(limit)
        .try_for_each(write_bytes)
}

/// The last `count` matching records of each partition of one topic.
async fn search(args: &ConsumeArgs, places: &[TopicPartition], count: u32) -> Result<Vec<Records>> {
    let Some((topic, _)) = places.first() else {
        return Ok(Vec::new());
    };
    let consumer = args.consumer(places)?;
    let mut unread = readable(&consumer, places, args.connection.timeout())?;
    let mut found: BTreeMap<i32, Records> = BTreeMap::new();
    let mut size = i64::from(count);
    loop {
        let mut windows = BTreeMap::new();
        for ((_, index), unread) in &mut unread {
            if !unread.is_empty() && found.get(index).is_none_or(|it| it.len() < count as usize) {
                let start = unread.end.saturating_sub(size).max(unread.start);
                windows.insert(*index, start..unread.end);
                unread.end = start;
            }
        }
        if windows.is_empty() {
            return Ok(found.into_values().collect());
        }
        for (index, mut records) in read(args, &consumer, topic, windows, count as usize).await? {
            let later = found.entry(index).or_default();
            records.append(later);
            *later = records;
        }
        size = size.saturating_mul(GROWTH);
    }
}

/// Reads a window of offsets in each partition, and keeps its last `count` matching records.
async fn read(
    args: &ConsumeArgs,
    consumer: &StreamConsumer<Quiet>,
    topic: &str,
    mut windows: BTreeMap<i32, Range<i64>>,
    count: usize,
) -> Result<BTreeMap<i32, Records>> {
    let starts = windows.iter();
    assign(
        consumer,
        starts.map(|(index, it)| ((topic.to_owned(), *index), Offset::Offset(it.start))),
    )?;
    let format = args.record_format();
    let mut found: BTreeMap<i32, Records> = BTreeMap::new();
    let mut deadline = Instant::now() + args.connection.timeout();
    while let Some(waiting) = windows.keys().next().copied() {
        let received = timeout_at(deadline, consumer.recv()).await.map_err(|_| {
            anyhow!("{topic}-{waiting} wasn't read within --timeout; `klamm cluster describe` shows the state of the cluster")
        })?;
        let ended = match received {
            Ok(record) => {
                let Some(window) = windows.get(&record.partition()) else {
                    continue;
                };
                let mut bytes = Vec::new();
                if window.contains(&record.offset()) && args.append(&format, &record, None, &mut bytes).await? {
                    let records = found.entry(record.partition()).or_default();
                    records.push_back((record.timestamp().to_millis().unwrap_or(-1), bytes));
                    if records.len() > count {
                        records.pop_front();
                    }
                }
                deadline = Instant::now() + args.connection.timeout();
                if record.offset() + 1 < window.end {
                    continue;
                }
                record.partition()
            }
            Err(KafkaError::PartitionEOF(partition)) => partition,
            Err(error) if is_passing(&error) || is_group_refused(&error) => continue,
            Err(error) => return Err(args.explain(error)),
        };
        if windows.remove(&ended).is_some() {
            // Stop fetching the rest of this partition, while the others are read.
            let mut done = rdkafka::TopicPartitionList::new();
            done.add_partition(topic, ended);
            consumer.incremental_unassign(&done)?;
        }
    }
    Ok(found)
}

/// The `count` newest records by timestamp, the oldest first. The records of a partition keep their order, even if
/// their timestamps don't.
fn newest(mut partitions: Vec<Records>, count: usize) -> Vec<Vec<u8>> {
    let next = || {
        let latest = partitions
            .iter_mut()
            .max_by_key(|it| it.back().map(|(time, _)| *time))?;
        latest.pop_back().map(|(_, bytes)| bytes)
    };
    let mut records: Vec<Vec<u8>> = std::iter::from_fn(next).take(count).collect();
    records.reverse();
    records
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_are_merged_by_time_and_keep_their_own_order() {
        let partition = |times: &[u8]| times.iter().map(|time| (i64::from(*time), vec![*time])).collect();
        let partitions = || vec![partition(&[1, 9, 5]), partition(&[]), partition(&[2, 7])];
        assert_eq!(newest(partitions(), 3).concat(), [9, 5, 7]);
        assert_eq!(newest(partitions(), 99).concat(), [1, 2, 9, 5, 7]);
    }
}
