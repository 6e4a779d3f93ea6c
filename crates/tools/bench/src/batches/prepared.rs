//! Sends one batch again and again, to the partitions of each leader in turn.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use bytes::Bytes;
use records::{BatchBuilder, Compression, NewRecord};
use terminal::stop_signal::StopSignal;
use tokio::runtime::Runtime;
use types::TimestampMs;

use super::lanes::{lanes, run_all};
use super::pipeline::Pipeline;
use crate::enough::EndConditions;
use crate::latencies::Latencies;
use crate::payloads::Payloads;
use crate::target::Session;

/// The usual size of a record's fields beside its value.
const RECORD_OVERHEAD_BYTES: u32 = 10;

/// A batch that is encoded and compressed once. It has no producer id, so a broker appends every copy.
pub(crate) struct PreparedBatch {
    pub(crate) bytes: Bytes,
    pub(crate) records: u64,
}

impl PreparedBatch {
    /// A batch of about `batch_bytes` before compression, with at least one record of `record_bytes`.
    pub(crate) fn new(batch_bytes: u32, record_bytes: u32, codec: &str) -> Result<Self> {
        let compression = (0..=u8::MAX)
            .map_while(|id| Compression::from_id(id).ok())
            .find(|compression| compression.name() == codec)
            .with_context(|| format!("unknown codec {codec}"))?;
        let records = (batch_bytes / (record_bytes + RECORD_OVERHEAD_BYTES)).max(1);
        let timestamp = TimestampMs(i64::try_from(std::time::UNIX_EPOCH.elapsed()?.as_millis())?);
        let mut payloads = Payloads::new(record_bytes as usize);
        let mut batch = BatchBuilder::new().compression(compression);
        for _ in 0..records {
            batch.append(NewRecord {
                timestamp,
                key: None,
                value: Some(Bytes::copy_from_slice(payloads.next())),
                headers: Vec::new(),
            });
        }
        Ok(Self {
            bytes: batch.finish().context("can't encode a batch")?,
            records: records.into(),
        })
    }
}

/// What the connections of a run share.
struct Run {
    batch: PreparedBatch,
    enough: EndConditions,
    stop: StopSignal,
    began: Instant,
    records_begun: AtomicU64,
}

/// Sends `batch` until there is `enough`. Returns the latency of each acknowledged batch, and the time of all.
pub(crate) fn send_prepared(
    session: &mut Session,
    batch: PreparedBatch,
    connections_per_leader: usize,
    enough: EndConditions,
) -> Result<(Latencies, Duration)> {
    let runtime = Runtime::new().context("can't start the async runtime")?;
    let mut connections = Vec::new();
    for lane in lanes(&session.topic.leaders()?, connections_per_leader) {
        let opening = Pipeline::open(session.connection.connector(), &lane.leader, &session.topic.name);
        connections.push((runtime.block_on(opening)?, lane.partitions));
    }
    let run = Arc::new(Run {
        batch,
        enough,
        stop: session.stop.clone(),
        began: Instant::now(),
        records_begun: AtomicU64::new(0),
    });
    let tasks = connections
        .into_iter()
        .map(|(pipeline, partitions)| Arc::clone(&run).send(pipeline, partitions));
    let each = runtime.block_on(run_all(tasks, &mut session.progress, || {
        let records = run.records_begun.load(Ordering::Relaxed);
        (enough.done(records, run.began.elapsed()), records)
    }))?;
    let took = run.began.elapsed();
    let mut all = Latencies::default();
    for latencies in &each {
        all.merge(latencies);
    }
    Ok((all, took))
}

impl Run {
    async fn send(self: Arc<Self>, mut pipeline: Pipeline, partitions: Vec<i32>) -> Result<Latencies> {
        for partition in partitions.into_iter().cycle() {
            let before = self.records_begun.fetch_add(self.batch.records, Ordering::Relaxed);
            if self.enough.done(before, self.began.elapsed()) >= 1.0 || self.stop.requested() {
                break;
            }
            pipeline.send(partition, &self.batch.bytes).await?;
        }
        pipeline.finish().await
    }
}

#[cfg(test)]
mod tests {
    use records::Batch;
    use terminal::clients::CODECS;

    use super::*;

    #[test]
    fn a_batch_has_its_codec_and_the_records_that_fit() {
        for codec in CODECS {
            let prepared = PreparedBatch::new(11_000, 100, codec).unwrap();
            let header = Batch::parse(&prepared.bytes).unwrap().header;
            assert_eq!(header.compression().unwrap().name(), codec);
            assert_eq!((header.record_count, prepared.records), (100, 100));
        }
        assert_eq!(PreparedBatch::new(1, 100, "none").unwrap().records, 1);
    }
}
