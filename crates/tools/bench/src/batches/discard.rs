//! Fetches a topic, and reads only the headers of its batches.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use admin::connection::CLIENT_ID;
use admin::error_advice::accepted;
use admin::message_fields::topic_name;
use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use client::Client;
use records::{Tail, batches};
use terminal::stop_signal::StopSignal;
use tokio::runtime::Runtime;
use wire::messages::FetchRequest;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};

use super::lanes::{GIVE_UP_AFTER, lanes, run_all};
use crate::target::Session;
use crate::throughput::Throughput;

/// The last version of Fetch with topic names.
const NAMES_UNTIL: i16 = 12;
/// A connection has one fetch in flight. With a second one, the leader has work while the client reads a response.
const CONNECTIONS_PER_LEADER: usize = 2;
/// The Java client's defaults of `max.partition.fetch.bytes` and `fetch.max.wait.ms`.
pub(crate) const FETCH_BYTES: i32 = 1 << 20;
const FETCH_WAIT_MS: i32 = 500;

/// What the connections of a run share.
struct Run {
    topic: String,
    /// The start and end offsets of each partition.
    limits: Vec<(i64, i64)>,
    stop: StopSignal,
    tally: Tally,
}

#[derive(Default)]
struct Tally {
    wanted: u64,
    records: AtomicU64,
    bytes: AtomicU64,
}

/// Each of the `consumers` fetches each partition between its `limits`, or until they have `count` records together.
/// Returns the size of the batches as they are stored, and the throughput.
pub(crate) fn fetch_and_discard(
    session: &mut Session,
    limits: Vec<(i64, i64)>,
    consumers: u32,
    count: Option<u64>,
) -> Result<(u64, Throughput)> {
    let runtime = Runtime::new().context("can't start the async runtime")?;
    let (connector, mut connections) = (session.connection.connector(), Vec::new());
    let leaders = session.topic.leaders()?;
    for lane in (0..consumers).flat_map(|_| lanes(&leaders, CONNECTIONS_PER_LEADER)) {
        let opening = Client::connect_with(&connector, &lane.leader, CLIENT_ID, GIVE_UP_AFTER);
        connections.push((runtime.block_on(opening)?, lane.partitions));
    }
    let wanted = count.unwrap_or(u64::MAX);
    let stored: u64 = limits.iter().map(|(begin, end)| end.abs_diff(*begin)).sum();
    let expected = stored.saturating_mul(consumers.into()).min(wanted);
    let run = Arc::new(Run {
        topic: session.topic.name.clone(),
        limits,
        stop: session.stop.clone(),
        tally: Tally {
            wanted,
            ..Tally::default()
        },
    });
    let began = Instant::now();
    let tasks = connections
        .into_iter()
        .map(|(client, partitions)| Arc::clone(&run).read(client, partitions));
    runtime.block_on(run_all(tasks, &mut session.progress, || {
        let records = run.tally.records();
        (records as f64 / expected.max(1) as f64, records)
    }))?;
    let bytes = run.tally.bytes.load(Ordering::Relaxed);
    Ok((bytes, Throughput::of(run.tally.records(), bytes, began.elapsed())))
}

impl Run {
    async fn read(self: Arc<Self>, mut client: Client, partitions: Vec<i32>) -> Result<()> {
        for partition in partitions {
            let limits = self.limits.get(usize::try_from(partition)?);
            let (mut offset, end) = *limits.context("the topic got more partitions during the benchmark")?;
            let mut advanced = Instant::now();
            while offset < end && !self.tally.is_enough() && !self.stop.requested() {
                let fetched = self.fetch(&mut client, partition, offset).await?;
                let next = self.tally.count(&fetched, offset..end)?;
                if next > offset {
                    (offset, advanced) = (next, Instant::now());
                }
                ensure!(
                    advanced.elapsed() < GIVE_UP_AFTER,
                    "no record was received from {}-{partition} at offset {offset} for {} s",
                    self.topic,
                    GIVE_UP_AFTER.as_secs()
                );
            }
        }
        Ok(())
    }

    async fn fetch(&self, client: &mut Client, partition: i32, offset: i64) -> Result<Bytes> {
        let wanted = FetchPartition::default()
            .with_partition(partition)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(FETCH_BYTES);
        let topic = FetchTopic::default()
            .with_topic(topic_name(&self.topic))
            .with_partitions(vec![wanted]);
        let request = FetchRequest::default()
            .with_max_wait_ms(FETCH_WAIT_MS)
            .with_min_bytes(1)
            .with_max_bytes(FETCH_BYTES)
            .with_topics(vec![topic]);
        let response = client.call_up_to(&request, NAMES_UNTIL, GIVE_UP_AFTER).await?;
        let what = format!("reading {}-{partition}", self.topic);
        accepted(&what, response.error_code, None)?;
        // The response to a throttled client has no partitions.
        let Some(data) = response.responses.into_iter().flat_map(|topic| topic.partitions).next() else {
            return Ok(Bytes::new());
        };
        accepted(&what, data.error_code, None)?;
        Ok(data.records.unwrap_or_default())
    }
}

impl Tally {
    fn records(&self) -> u64 {
        self.records.load(Ordering::Relaxed)
    }

    fn is_enough(&self) -> bool {
        self.records() >= self.wanted
    }

    /// Counts the whole batches that begin before the end of `offsets`. Returns the offset of the next fetch.
    fn count(&self, fetched: &Bytes, offsets: Range<i64>) -> Result<i64> {
        let mut next = offsets.start;
        for batch in batches(fetched, Tail::MayBeTruncated) {
            let header = batch.context("the broker sent an invalid batch")?.header;
            if header.base_offset.0 >= offsets.end || self.is_enough() {
                return Ok(offsets.end);
            }
            if !header.is_control() {
                self.records
                    .fetch_add(u64::try_from(header.record_count)?, Ordering::Relaxed);
                self.bytes.fetch_add(header.size_bytes() as u64, Ordering::Relaxed);
            }
            next = header.next_offset().0;
        }
        Ok(next)
    }
}

#[cfg(test)]
mod tests {
    use records::{BatchBuilder, NewRecord};
    use types::{Offset, TimestampMs};

    use super::*;

    /// Counts three batches of two records, of which the second is a control batch, and a truncated fourth.
    fn count(wanted: u64, end: i64) -> (i64, u64) {
        let record = || NewRecord::new(TimestampMs(1), "key", "value");
        let mut bytes = Vec::new();
        for offset in [0, 2, 4, 6] {
            let batch = BatchBuilder::new().base_offset(Offset(offset)).control(offset == 2);
            bytes.extend_from_slice(&batch.with(record()).with(record()).finish().unwrap());
        }
        bytes.pop();
        let tally = Tally {
            wanted,
            ..Tally::default()
        };
        (tally.count(&bytes.into(), 0..end).unwrap(), tally.records())
    }

    #[test]
    fn control_batches_and_a_truncated_batch_are_not_counted() {
        assert_eq!(count(u64::MAX, 8), (6, 4));
    }

    #[test]
    fn counting_ends_at_the_end_offset_or_with_enough_records() {
        assert_eq!(count(u64::MAX, 4), (4, 2));
        assert_eq!(count(1, 8), (8, 2));
    }
}
