//! Creates the topic of the audit trail, and on its leader appends the records that wait in the metadata.
//!
//! The controller removes a record only after the topic has committed it. A leader that fails in between leaves the
//! record in both places. So each leader first reads the last sequence of its log, and continues after it (AUDITING-2).

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use coordinators::create_topic;
use metadata::audit::{AUDIT_TOPIC, OcsfRecord, needs_topic, topic_item};
use metadata::proto::control_request::Request;
use metadata::proto::{AuditRecord, AuditWrittenRequest};
use records::{Batch, BatchBuilder, Compression, NewRecord, Tail, batches};
use replicas::Partition;
use tokio::time::{sleep, timeout};
use types::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicIdPartition};

use super::reports::is_decided;
use crate::context::BrokerContext;

const PARTITION: PartitionIndex = PartitionIndex(0);
/// It keeps a batch below 4 MiB, even if JSON must escape every letter.
const BATCH_RECORDS_MAX: usize = 200;
/// The pause between two rounds. The records of that time share their batches and one request to the controller.
const PAUSE: Duration = Duration::from_millis(100);
/// The pause before a creation. The brokers of a new cluster register meanwhile, so the topic needn't grow to them.
const CREATION_PAUSE: Duration = Duration::from_secs(1);
const COMMIT_WAIT: Duration = Duration::from_secs(10);
/// Fewer failed rounds in a row are an ordinary change of the leader.
const FAILURES_QUIET: u32 = 50;

type Failure = Box<dyn Error + Send + Sync>;

/// The end of the leader's log, and the sequence of its last record.
#[derive(Debug, Clone, Copy)]
struct Position {
    id: TopicIdPartition,
    epoch: LeaderEpoch,
    end: Offset,
    sequence: Option<u64>,
}

/// Runs on every broker, also on one that reports nothing itself, because each may lead the topic.
pub(crate) async fn write_trail(broker: Arc<BrokerContext>) {
    let (mut applied, mut position, mut failures) = (broker.publisher.subscribe(), None, 0);
    let warnings: logging::Reminder = logging::Reminder::default();
    loop {
        applied.mark_unchanged();
        match round(&broker, &mut position).await {
            Ok(()) => {
                failures = 0;
                if applied.changed().await.is_err() {
                    return;
                }
            }
            Err(error) => {
                failures = FAILURES_QUIET.min(failures + 1);
                if failures == FAILURES_QUIET && warnings.is_due() {
                    let waiting_records = broker.shared.image.load().audit().waiting_count();
                    tracing::warn!(topic = AUDIT_TOPIC, waiting_records, %error,
                        effect = "the records wait in the metadata", "failed to write the audit trail");
                }
            }
        }
        sleep(PAUSE).await;
    }
}

async fn round(broker: &BrokerContext, position: &mut Option<Position>) -> Result<(), Failure> {
    let is_missing = || needs_topic(&broker.shared.image.load());
    if is_missing() {
        sleep(CREATION_PAUSE).await;
        if is_missing() {
            let factor = broker.config.groups.offsets_topic_replication_factor;
            let created = create_topic(&broker.controllers, topic_item(factor)).await;
            created.map_err(|reason| format!("offsets.topic.replication.factor={factor}: {reason}"))?;
        }
    }
    // One image gives the leadership and the records. So the record of the topic's removal never goes to that topic.
    let image = broker.shared.image.load_full();
    let (outbox, Some(topic)) = (image.audit(), image.topic(AUDIT_TOPIC)) else {
        return Ok(());
    };
    let led = topic
        .partition(PARTITION)
        .filter(|it| it.leader == Some(broker.shared.local));
    let Some(epoch) = led.map(|it| it.leader_epoch).filter(|_| outbox.waiting_count() > 0) else {
        return Ok(());
    };
    let id = TopicIdPartition {
        topic_id: topic.id,
        partition: PARTITION,
    };
    let partition = broker.replicas.partition(id).ok_or("the log isn't open")?;
    let mut at = match position.take().filter(|at| at.id == id && at.epoch == epoch) {
        Some(at) => at,
        None => find_position(broker, &partition, epoch).await?,
    };
    let state = outbox.state();
    // A topic that a client created under this name in an earlier release may have any sequence.
    let in_log = at.sequence.filter(|sequence| *sequence <= state.last);
    let in_log = in_log.filter(|_| !bugs::is_planted(bugs::Bug::AuditWriterIgnoresLog));
    let lost = in_log.filter(|sequence| *sequence < state.written).map(|sequence| {
        let text = format!("{AUDIT_TOPIC} has lost the records after sequence {sequence}");
        AuditRecord {
            sequence: state.written,
            ..AuditRecord::gap(0, text).at(broker.shared.clock.now())
        }
    });
    let mut written = in_log.unwrap_or(0).max(state.written);
    let records: Vec<&AuditRecord> = lost.iter().chain(outbox.after(written)).collect();
    for chunk in records.chunks(BATCH_RECORDS_MAX) {
        let batch = batch_of(chunk, broker.shared.clock.now())?;
        if !partition.leader_disk_ready(batch.payload().len()).await {
            return Err("the leadership has moved".into());
        }
        let appended = partition.append_at(at.end, batch, epoch)?;
        at.end = appended.end_offset;
        let committed = timeout(COMMIT_WAIT, appended.committed()).await?;
        committed.map_err(|code| code.to_string())?;
        written = chunk.last().map_or(written, |last| last.sequence);
    }
    at.sequence = Some(written);
    *position = Some(at);
    match is_decided(broker, Request::AuditWritten(AuditWrittenRequest { written })).await {
        true => Ok(()),
        false => Err("no controller has confirmed the written records".into()),
    }
}

/// The timestamps are those of the append. So they rise, and a search by time finds all records of a later time.
fn batch_of(records: &[&AuditRecord], timestamp: TimestampMs) -> Result<Batch, Failure> {
    let mut builder = BatchBuilder::new().compression(Compression::Zstd);
    for record in records {
        builder.append(NewRecord {
            timestamp,
            key: None,
            value: Some(serde_json::to_vec(&OcsfRecord::from(*record))?.into()),
            headers: Vec::new(),
        });
    }
    Ok(Batch::parse(&builder.finish()?)?)
}

async fn find_position(
    broker: &BrokerContext,
    partition: &Arc<Partition>,
    epoch: LeaderEpoch,
) -> Result<Position, Failure> {
    let status = partition.status();
    let end = status.log_end_offset;
    if !status.is_leader || status.leader_epoch != epoch || status.high_watermark < end {
        return Err("the log's last records aren't committed".into());
    }
    let log = Arc::clone(partition);
    let reads = broker.replicas.reads_of(partition.directory());
    let read = reads.run(move || last_sequence(&log, end)).await;
    Ok(Position {
        id: partition.id(),
        epoch,
        end,
        sequence: read.ok_or("the broker stops")??,
    })
}

/// `None` for an empty log. Blocks on the disk.
fn last_sequence(partition: &Partition, end: Offset) -> Result<Option<u64>, Failure> {
    let (bytes, ..) = partition.read_committed(Offset((end.0 - 1).max(0)), 1)?;
    let Some(batch) = batches(&bytes, Tail::MayBeTruncated).last().transpose()? else {
        return Ok(None);
    };
    batch.check_crc()?;
    let value = batch.stream(partition.decoders()).last().transpose()?;
    let parsed = value.and_then(|record| serde_json::from_slice::<OcsfRecord>(&record.value?).ok());
    Ok(parsed.map(|record| record.metadata.sequence))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};

    use auditing::{Collector, ConnectionUses, Use};
    use metadata::proto::Origin;
    use types::Clock;

    use super::*;

    #[derive(Debug)]
    struct Hours(AtomicI64);

    impl Clock for Hours {
        fn now(&self) -> TimestampMs {
            TimestampMs(1_800_000_000_000 + self.0.load(Ordering::Relaxed) * 3_600_000)
        }
    }

    /// 500 producers and 500 consumers, each with its own user, address, topic and group, on each of three brokers.
    #[test]
    fn a_thousand_steady_clients_cause_less_than_fifty_megabytes_a_day() {
        let clock = Arc::new(Hours(AtomicI64::new(0)));
        let (mut sequence, mut json_bytes, mut stored_bytes) = (0, 0, 0);
        for node_id in 0..3 {
            let collector = Collector::new(clock.clone(), Duration::from_secs(3_600));
            let connections = Vec::from_iter((0..1_000).map(|_| ConnectionUses::default()));
            // Every hour of a day has the same records.
            for (index, uses) in connections.iter().enumerate() {
                let origin = || Origin {
                    user: format!("service-{index}"),
                    host: format!("10.1.{}.{}", index / 250, index % 250),
                    client_id: format!("client-{index}"),
                    token_groups: None,
                };
                let usage = if index % 2 == 0 { Use::Read } else { Use::Write };
                for _ in 0..2 {
                    uses.count(
                        &collector,
                        usage,
                        &format!("team.topic-{index}"),
                        index * 99_991,
                        origin,
                    );
                    if usage == Use::Read && index % 3 == node_id {
                        uses.count(&collector, Use::Group, &format!("group-{index}"), 0, origin);
                    }
                }
            }
            clock.0.fetch_add(1, Ordering::Relaxed);
            let reports = std::iter::from_fn(|| collector.take_report(true));
            let mut records = Vec::from_iter(reports.flat_map(|report| report.records));
            for record in &mut records {
                sequence += 1;
                (record.sequence, record.node_id) = (1_000_000 + sequence, Some(node_id as i32));
                json_bytes += serde_json::to_vec(&OcsfRecord::from(&*record)).unwrap().len();
            }
            for chunk in Vec::from_iter(&records).chunks(BATCH_RECORDS_MAX) {
                stored_bytes += batch_of(chunk, TimestampMs(1)).unwrap().into_mut().len();
            }
        }
        eprintln!(
            "a day: {} records, {} bytes of JSON, {} stored",
            24 * sequence,
            24 * json_bytes,
            24 * stored_bytes
        );
        assert_eq!(sequence, 3_500);
        assert!(24 * json_bytes < 50_000_000 && 24 * stored_bytes < 5_000_000);
    }
}
