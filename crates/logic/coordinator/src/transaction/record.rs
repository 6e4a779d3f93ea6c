//! The records of `__transaction_state`, in Kafka's format (`TransactionLogKey`, `TransactionLogValue`).

use std::collections::BTreeSet;

use bytes::Bytes;
use types::{
    PartitionIndex, ProducerId, ProducerIdAndEpoch, TimestampMs, TopicId, TopicName, TopicPartition,
    TransactionVersion, Uuid,
};

use super::{TransactionMetadata, TransactionState};
use crate::encoding::{Reader, Writer};
use crate::{CoordinatorRecord, RecordError};

const KEY_VERSION: i16 = 0;
const PREVIOUS_PRODUCER_ID: u32 = 0;
const NEXT_PRODUCER_ID: u32 = 1;
const CLIENT_TRANSACTION_VERSION: u32 = 2;
/// Klamm's own tag, far above Kafka's: the ids of the transaction's topics, 16 bytes each. Since level 5.
const TOPIC_IDS: u32 = 10_500;

/// The transactional id in a key. `None` for a key of an unknown version.
///
/// # Errors
/// The key is damaged.
pub fn decode_key(key: &[u8]) -> Result<Option<&str>, RecordError> {
    let mut reader = Reader::new(key);
    (reader.i16()? == KEY_VERSION).then(|| reader.string()).transpose()
}

/// Builds the record for a transactional id. Without a value, the record is a tombstone.
pub(super) fn record(transactional_id: &str, value: Option<Bytes>) -> CoordinatorRecord {
    CoordinatorRecord {
        key: Writer::new(KEY_VERSION).string(transactional_id).finish(),
        value,
    }
}

impl TransactionMetadata {
    /// Encodes the value. It is written as v0 if `transaction.version` is 0 and no tagged field is needed, and as v1
    /// otherwise.
    pub(super) fn encode(&self, feature_level: u16) -> Bytes {
        let id = |tag, id: Option<ProducerId>| id.map(|id| (tag, Writer::structure().i64(id.0).finish()));
        let is_v2 = self.version == TransactionVersion::V2;
        let next = self.next_producer_id;
        let next = next.filter(|_| !bugs::is_planted(bugs::Bug::NextProducerIdNotStored));
        // Until the producer id first changes, Kafka writes the current id into the field for the previous id.
        let first = (feature_level > 0).then_some(self.producer.id);
        let tags = [
            id(PREVIOUS_PRODUCER_ID, self.previous_producer_id.or(first)),
            id(NEXT_PRODUCER_ID, next),
            is_v2.then(|| (CLIENT_TRANSACTION_VERSION, Writer::structure().i16(2).finish())),
            (!self.topic_ids.is_empty()).then(|| {
                (
                    TOPIC_IDS,
                    self.topic_ids.iter().flat_map(|id| id.0.into_bytes()).collect(),
                )
            }),
        ];
        let tags: Vec<_> = tags.into_iter().flatten().collect();
        let flexible = feature_level > 0 || !tags.is_empty();
        let end = |writer: Writer, tags| if flexible { writer.tags(tags) } else { writer };

        let mut writer = if flexible { Writer::flexible(1) } else { Writer::new(0) };
        writer = writer
            .i64(self.producer.id.0)
            .i16(self.producer.epoch.0)
            .i32(self.timeout_ms)
            .i8(self.state as i8);
        let topics = self.topics();
        writer = if self.state == TransactionState::Empty {
            writer.null_array()
        } else {
            writer.count(topics.len())
        };
        for (topic, indexes) in topics {
            writer = writer.string(topic.as_str()).count(indexes.len());
            writer = end(indexes.into_iter().fold(writer, Writer::i32), &[]);
        }
        end(writer.i64(self.updated.0).i64(self.started.0), &tags).finish()
    }

    /// The transaction's partitions, by topic.
    #[must_use]
    pub fn topics(&self) -> Vec<(&TopicName, Vec<i32>)> {
        let mut topics: Vec<(&TopicName, Vec<i32>)> = Vec::new();
        for TopicPartition { topic, partition } in &self.partitions {
            match topics.last_mut() {
                Some((last, indexes)) if *last == topic => indexes.push(partition.0),
                _ => topics.push((topic, vec![partition.0])),
            }
        }
        topics
    }

    /// Decodes a value.
    ///
    /// # Errors
    /// The value is damaged, or has an unknown version.
    pub fn decode(value: &[u8]) -> Result<Self, RecordError> {
        let mut metadata = Self::decode_as_stored(value)?;
        metadata.previous_producer_id.take_if(|id| *id == metadata.producer.id);
        Ok(metadata)
    }

    /// Like [`Self::decode`], but keeps a previous producer id that equals the current one, as Kafka stores it.
    ///
    /// # Errors
    /// The value is damaged, or has an unknown version.
    pub fn decode_as_stored(value: &[u8]) -> Result<Self, RecordError> {
        let (mut reader, _) = Reader::versioned(value, 1, 1)?;
        let mut metadata = Self {
            producer: ProducerIdAndEpoch::new(reader.i64()?, reader.i16()?),
            timeout_ms: reader.i32()?,
            state: state(reader.i8()?)?,
            partitions: partitions(&mut reader)?,
            updated: TimestampMs(reader.i64()?),
            started: TimestampMs(reader.i64()?),
            topic_ids: BTreeSet::new(),
            previous_producer_id: None,
            next_producer_id: None,
            version: TransactionVersion::V1,
        };
        let id = |field: &mut Reader<'_>| field.i64().ok().filter(|id| *id >= 0).map(ProducerId);
        reader.tags(|tag, field| match tag {
            PREVIOUS_PRODUCER_ID => metadata.previous_producer_id = id(field),
            NEXT_PRODUCER_ID => metadata.next_producer_id = id(field),
            CLIENT_TRANSACTION_VERSION => {
                metadata.version = TransactionVersion::v2_if(field.i16().is_ok_and(|version| version >= 2))
            }
            TOPIC_IDS => {
                while let Ok(id) = field.uuid() {
                    metadata.topic_ids.insert(TopicId(Uuid::from_bytes(id)));
                }
            }
            _ => {}
        })?;
        Ok(metadata)
    }
}

fn state(number: i8) -> Result<TransactionState, RecordError> {
    let found = TransactionState::ALL.into_iter().find(|state| *state as i8 == number);
    found.ok_or(RecordError::UnknownState(number))
}

fn partitions(reader: &mut Reader<'_>) -> Result<BTreeSet<TopicPartition>, RecordError> {
    let mut partitions = BTreeSet::new();
    for _ in 0..reader.nullable_count(3)?.unwrap_or(0) {
        let topic = TopicName::new(reader.string()?);
        for _ in 0..reader.count(4)? {
            partitions.insert(TopicPartition {
                topic: topic.clone(),
                partition: PartitionIndex(reader.i32()?),
            });
        }
        reader.tags(|_, _| {})?;
    }
    Ok(partitions)
}
