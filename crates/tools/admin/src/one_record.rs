//! Writes one record with `acks=all`, without librdkafka. The request is never repeated, so it can't write a duplicate.

use anyhow::{Context as _, Error, Result};
use records::{BatchBuilder, NewRecord};
use types::ErrorCode;
use wire::messages::ProduceRequest;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};

use crate::brokers::Brokers;
use crate::error_advice::refusal;
use crate::groups::TopicPartition;
use crate::message_fields::topic_name;
use crate::partitions::leaders;

/// The newest version of Produce that names topics. Later ones need the topic's id.
const VERSION_WITH_NAMES: i16 = 12;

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
    timeout_ms: i32,
) -> Result<Written> {
    let (topic, partition) = place;
    let data = PartitionProduceData::default()
        .with_index(*partition)
        .with_records(Some(BatchBuilder::new().with(record).finish()?));
    let data = TopicProduceData::default().with_partition_data(vec![data]);
    let request = ProduceRequest::default()
        .with_topic_data(vec![data.with_name(topic_name(topic))])
        .with_timeout_ms(timeout_ms)
        .with_acks(-1);
    let leader = leaders(&brokers.refresh(Some(&[topic.as_str()])).await?).remove(place);
    let leader = leader.filter(|leader| *leader >= 0);
    let leader = leader.with_context(|| format!("partition {partition} of {topic} has no leader"))?;
    // Connect first, because only a failure after this leaves the result open.
    brokers.ranges(leader).await?;
    let response = match brokers.call_up_to(leader, &request, VERSION_WITH_NAMES).await {
        Ok(response) => response,
        Err(error) => return Ok(Written::Unknown(error)),
    };
    let mut results = response.responses.iter().flat_map(|topic| &topic.partition_responses);
    let Some(result) = results.next() else {
        return Ok(Written::Unknown(Error::msg("the Produce response has no partition")));
    };
    let what = format!("writing to topic {topic}");
    match refusal(&what, result.error_code, result.error_message.as_deref()) {
        None => Ok(Written::At(result.base_offset)),
        Some(error) if UNDECIDED.contains(&ErrorCode::from_code(result.error_code)) => Ok(Written::Unknown(error)),
        Some(error) => Err(error),
    }
}

/// The partition that Java's client and `klamm produce` choose for a key. `None` for a topic without partitions.
pub fn partition_of_key(key: &[u8], partitions: usize) -> Option<i32> {
    let index = (murmur2(key) & 0x7fff_ffff).checked_rem(u32::try_from(partitions).ok()?)?;
    i32::try_from(index).ok()
}

/// Austin Appleby's MurmurHash2, with Kafka's seed.
fn murmur2(key: &[u8]) -> u32 {
    const SEED: u32 = 0x9747_b28c;
    const FACTOR: u32 = 0x5bd1_e995;
    let word = |bytes: &[u8]| bytes.iter().rfold(0, |word, byte| (word << 8) | u32::from(*byte));
    let mut hash = SEED ^ key.len() as u32;
    for bytes in key.chunks(4) {
        hash = if bytes.len() == 4 {
            let mixed = word(bytes).wrapping_mul(FACTOR);
            hash.wrapping_mul(FACTOR) ^ (mixed ^ (mixed >> 24)).wrapping_mul(FACTOR)
        } else {
            (hash ^ word(bytes)).wrapping_mul(FACTOR)
        };
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(FACTOR);
    hash ^ (hash >> 15)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_the_hash_that_java_computes() {
        let known = [
            ("", 0x106e_08d9),
            ("kafka", 0xd067_cf64),
            ("34", 0x8739_30da),
            ("234", 0xe7c0_09ca),
        ];
        for (key, hash) in known {
            assert_eq!(murmur2(key.as_bytes()), hash, "{key}");
        }
        assert_eq!(partition_of_key(b"kafka", 1 << 31), Some(0x5067_cf64));
        assert_eq!(partition_of_key(b"kafka", 0), None);
    }
}
