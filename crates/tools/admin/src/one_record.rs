//! Writes one record with `acks=all`, without librdkafka. The request is never repeated, so it can't write a duplicate.

use anyhow::{Context as _, Error, Result};
use client::{PRODUCE_WITH_NAMES, produce_request, produced_in};
use metadata::proto::DryAppend;
use metadata::proto::dry_run_call::Change;
use records::{BatchBuilder, Compression, NewRecord};
use types::ErrorCode;

use crate::brokers::Brokers;
use crate::dry_run;
use crate::error_advice::refusal;
use crate::groups::TopicPartition;
use crate::partitions::leaders;

/// The errors that a leader may also return after it has appended the record.
const UNDECIDED: [ErrorCode; 6] = [
    ErrorCode::RequestTimedOut,
    ErrorCode::NotEnoughReplicasAfterAppend,
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::KafkaStorageError,
    ErrorCode::NetworkException,
    ErrorCode::UnknownServerError,
];

/// The result of a request that has been sent and not refused.
#[derive(Debug)]
pub enum Written {
    /// All in-sync replicas have the record at this offset.
    At(i64),
    /// The record may or may not be in the log.
    Unknown(Error),
}

/// Sends the record to the partition's leader. After an error, the record isn't in the log.
pub async fn write_record(
    brokers: &mut Brokers,
    place: &TopicPartition,
    record: NewRecord,
    compression: Compression,
    timeout_ms: i32,
) -> Result<Written> {
    let (topic, partition) = place;
    let batch = BatchBuilder::new().compression(compression).with(record).finish()?;
    let request = produce_request(topic, *partition, batch, timeout_ms);
    let leader = leader_of(brokers, place).await?;
    // Connect first, because only a failure after this leaves the result open.
    brokers.ranges(leader).await?;
    let response = match brokers.call_up_to(leader, &request, PRODUCE_WITH_NAMES).await {
        Ok(response) => response,
        Err(error) => return Ok(Written::Unknown(error)),
    };
    let Some(result) = produced_in(response) else {
        return Ok(Written::Unknown(Error::msg("the Produce response has no partition")));
    };
    let what = format!("writing to topic {topic}");
    match refusal(&what, result.error_code, result.error_message.as_deref()) {
        None => Ok(Written::At(result.base_offset)),
        Some(error) if UNDECIDED.contains(&ErrorCode::from_code(result.error_code)) => Ok(Written::Unknown(error)),
        Some(error) => Err(error),
    }
}

/// Fails if the leader would refuse the record now. Returns whether the leader has checked it.
pub async fn try_record(
    brokers: &mut Brokers,
    place: &TopicPartition,
    record: NewRecord,
    compression: Compression,
) -> Result<bool> {
    let (topic, partition) = (&place.0, place.1);
    let batch = BatchBuilder::new().compression(compression).with(record).finish()?;
    let (what, leader) = (format!("writing to topic {topic}"), leader_of(brokers, place).await?);
    let change = Change::Append(DryAppend { partition, batch });
    Ok(dry_run::ask(brokers, Some(leader), &what, topic, change)
        .await?
        .is_some())
}

/// As [`try_record`], with a small record for the topic's first partition.
pub async fn try_any_record(brokers: &mut Brokers, topic: &str) -> Result<bool> {
    let record = NewRecord::new(types::TimestampMs(crate::transactions::now_ms()?), "key", "value");
    try_record(brokers, &(topic.to_owned(), 0), record, Compression::None).await
}

async fn leader_of(brokers: &mut Brokers, place: &TopicPartition) -> Result<i32> {
    let (topic, partition) = place;
    let leader = leaders(&brokers.refresh(Some(&[topic.as_str()])).await?).remove(place);
    let leader = leader.filter(|leader| *leader >= 0);
    leader.with_context(|| format!("partition {partition} of {topic} has no leader"))
}
