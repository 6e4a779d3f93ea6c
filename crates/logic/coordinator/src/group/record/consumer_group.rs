//! The records of consumer groups (KIP-848). All values have version 0 and use the flexible encoding.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use types::{PartitionIndex, TimestampMs, TopicId, TopicName, Uuid};

use crate::JoinProtocol;
use crate::encoding::{Reader, RecordError, Writer};

/// A set of partitions, grouped by topic id.
pub type Assignment = BTreeMap<TopicId, BTreeSet<PartitionIndex>>;

/// Partitions that a member holds, each with the epoch in which it was assigned (KIP-1251).
pub type HeldPartitions = BTreeMap<TopicId, BTreeMap<PartitionIndex, i32>>;

/// The smallest encoded size of a topic: its id and an empty array of partitions.
pub(super) const LEAST_TOPIC_BYTES: usize = 18;
const LEAST_PARTITION_BYTES: usize = 4;
/// The smallest encoded size of a protocol: an empty name, empty metadata and no tags.
const LEAST_PROTOCOL_BYTES: usize = 3;
/// The number of the tagged field (KIP-482) that holds the target assignment's timestamp.
const TIMESTAMP_TAG: u32 = 0;
const METADATA_HASH_TAG: u32 = 0;
const CLASSIC_TAG: u32 = 0;
const EPOCHS_TAG: u32 = 0;
/// Klamm's own field in the epoch of a consumer or streams group. Kafka and earlier releases skip it.
pub(in crate::group) const UNCHANGED_SINCE_TAG: u32 = 10_000;

/// `ConsumerGroupMetadataValue`: the group's epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct GroupEpoch {
    /// The group epoch. It grows with every change of the members' subscriptions or of the subscribed topics' metadata.
    pub epoch: i32,
    /// The hash of the subscribed topics' metadata. 0 if unknown.
    pub metadata_hash: i64,
    /// When a check for expired offsets first found offsets that no member of this epoch needs.
    pub unchanged_since: Option<TimestampMs>,
}

/// `ConsumerGroupTargetAssignmentMetadataValue`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TargetEpoch {
    /// The group's epoch when the target assignment was computed.
    pub epoch: i32,
    /// When the target assignment was computed.
    pub made_at: TimestampMs,
}

/// The extra fields of a consumer group's member that uses the classic protocol. Such members exist while a group
/// migrates between the protocols.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClassicMember {
    /// The member's session timeout, in milliseconds.
    pub session_timeout_ms: i32,
    /// The protocols that the member supports, in its order of preference.
    pub protocols: Vec<JoinProtocol>,
}

/// `ConsumerGroupMemberMetadataValue`: a member's subscription.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemberSubscription {
    /// `group.instance.id` of a static member.
    pub instance_id: Option<String>,
    /// `client.rack`
    pub rack_id: Option<String>,
    /// The client id from the request's header.
    pub client_id: String,
    /// The client's address in Kafka's format, for example `/127.0.0.1`.
    pub client_host: String,
    /// The topics subscribed by name.
    pub topics: BTreeSet<TopicName>,
    /// The regular expression for subscribed topics.
    pub pattern: Option<String>,
    /// How long the member may take to revoke partitions, in milliseconds. -1 if the member sent no timeout.
    pub rebalance_timeout_ms: i32,
    /// The assignor that the member prefers.
    pub assignor: Option<String>,
    /// The session timeout and protocols of a member that uses the classic protocol. `None` for other members.
    pub classic: Option<ClassicMember>,
}

/// The state of a member's reconciliation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum MemberState {
    /// The member has reached the target assignment of its epoch.
    #[default]
    Stable,
    /// The member must revoke partitions, and hasn't confirmed the revocation yet.
    Unrevoked,
    /// The member waits for partitions that other members still hold.
    Unreleased,
    /// A member state that a later release wrote and that this release doesn't recognize. The member must join again.
    Unknown,
}

/// `ConsumerGroupCurrentMemberAssignmentValue`: a member's current assignment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CurrentAssignment {
    /// The member epoch. It is 0 before the first assignment, and -2 while a static member has left temporarily.
    pub epoch: i32,
    /// The member's previous epoch.
    pub previous_epoch: i32,
    /// The state of the reconciliation.
    pub state: MemberState,
    /// The partitions that the member may read.
    pub assigned: HeldPartitions,
    /// The partitions that the member must revoke. It may still read them.
    pub pending_revocation: HeldPartitions,
}

impl Default for CurrentAssignment {
    fn default() -> Self {
        Self {
            epoch: 0,
            previous_epoch: -1,
            state: MemberState::Stable,
            assigned: HeldPartitions::new(),
            pending_revocation: HeldPartitions::new(),
        }
    }
}

/// `ConsumerGroupRegularExpressionValue`: the topics that a regular expression matches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResolvedPattern {
    /// The matching topics.
    pub topics: BTreeSet<TopicName>,
    /// The offset in the cluster's metadata log at which the expression was matched against the topics.
    pub version: i64,
    /// When the expression was matched against the topics.
    pub resolved_at: TimestampMs,
}

pub(super) fn value(bytes: &[u8]) -> Result<Reader<'_>, RecordError> {
    Reader::versioned(bytes, 0, 0).map(|(reader, _)| reader)
}

/// Decodes a value that holds an epoch and tagged numbers. A number is 0 if its field is absent.
fn decode_epoch<const N: usize>(bytes: &[u8], number_tags: [u32; N]) -> Result<(i32, [i64; N]), RecordError> {
    let mut reader = value(bytes)?;
    let epoch = reader.i32()?;
    let mut numbers = [0; N];
    reader.tags(|tag, field| {
        if let Some((_, number)) = number_tags.iter().zip(&mut numbers).find(|(known, _)| **known == tag) {
            *number = field.i64().unwrap_or(0);
        }
    })?;
    Ok((epoch, numbers))
}

fn encode_epoch(epoch: i32, numbers: &[(u32, i64)]) -> Bytes {
    let present = numbers.iter().filter(|(_, number)| *number != 0);
    let fields: Vec<_> = present
        .map(|(tag, number)| (*tag, Bytes::copy_from_slice(&number.to_be_bytes())))
        .collect();
    Writer::flexible(0).i32(epoch).tags(&fields).finish()
}

impl GroupEpoch {
    /// Decodes the record's value.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let (epoch, [metadata_hash, since]) = decode_epoch(bytes, [METADATA_HASH_TAG, UNCHANGED_SINCE_TAG])?;
        Ok(Self {
            epoch,
            metadata_hash,
            unchanged_since: (since != 0).then_some(TimestampMs(since)),
        })
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let since = self.unchanged_since.map_or(0, |since| since.0);
        encode_epoch(
            self.epoch,
            &[(METADATA_HASH_TAG, self.metadata_hash), (UNCHANGED_SINCE_TAG, since)],
        )
    }
}

impl TargetEpoch {
    /// Decodes the record's value.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let (epoch, [made_at]) = decode_epoch(bytes, [TIMESTAMP_TAG])?;
        let made_at = TimestampMs(made_at);
        Ok(Self { epoch, made_at })
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        encode_epoch(self.epoch, &[(TIMESTAMP_TAG, self.made_at.0)])
    }
}

impl MemberSubscription {
    /// Decodes the record's value.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut reader = value(bytes)?;
        let instance_id = reader.nullable_string()?.map(str::to_owned);
        let rack_id = reader.nullable_string()?.map(str::to_owned);
        let client_id = reader.string()?.to_owned();
        let client_host = reader.string()?.to_owned();
        let topics = names(&mut reader)?;
        let pattern = reader.nullable_string()?.map(str::to_owned);
        let rebalance_timeout_ms = reader.i32()?;
        let assignor = reader.nullable_string()?.map(str::to_owned);
        let mut classic = Ok(None);
        reader.tags(|tag, field| {
            if tag == CLASSIC_TAG {
                classic = ClassicMember::read(field);
            }
        })?;
        Ok(Self {
            instance_id,
            rack_id,
            client_id,
            client_host,
            topics,
            pattern,
            rebalance_timeout_ms,
            assignor,
            classic: classic?,
        })
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let classic = self.classic.as_ref().map(|classic| (CLASSIC_TAG, classic.encode()));
        put_names(
            Writer::flexible(0)
                .nullable_string(self.instance_id.as_deref())
                .nullable_string(self.rack_id.as_deref())
                .string(&self.client_id)
                .string(&self.client_host),
            &self.topics,
        )
        .nullable_string(self.pattern.as_deref())
        .i32(self.rebalance_timeout_ms)
        .nullable_string(self.assignor.as_deref())
        .tags(classic.as_slice())
        .finish()
    }
}

impl ClassicMember {
    /// Reads a nullable structure. A negative first byte means null.
    fn read(reader: &mut Reader<'_>) -> Result<Option<Self>, RecordError> {
        if reader.i8()? < 0 {
            return Ok(None);
        }
        let session_timeout_ms = reader.i32()?;
        let mut protocols = Vec::new();
        for _ in 0..reader.count(LEAST_PROTOCOL_BYTES)? {
            let name = reader.string()?.to_owned();
            let metadata = reader.bytes()?;
            reader.tags(|_, _| ())?;
            protocols.push(JoinProtocol { name, metadata });
        }
        reader.tags(|_, _| ())?;
        Ok(Some(Self {
            session_timeout_ms,
            protocols,
        }))
    }

    fn encode(&self) -> Bytes {
        let mut writer = Writer::structure()
            .i8(1)
            .i32(self.session_timeout_ms)
            .count(self.protocols.len());
        for protocol in &self.protocols {
            writer = writer.string(&protocol.name).bytes(&protocol.metadata).tags(&[]);
        }
        writer.tags(&[]).finish()
    }
}

// Kafka stores these states as 0 to 2, and Klamm as 1 to 3. Klamm keeps its own codes, because its release 0.1 already
// wrote them. The record version doesn't distinguish the two numberings.
impl MemberState {
    pub(crate) fn from_code(code: i8) -> Self {
        match code {
            1 => Self::Stable,
            2 => Self::Unrevoked,
            3 => Self::Unreleased,
            _ => Self::Unknown,
        }
    }

    pub(crate) fn code(self) -> i8 {
        match self {
            Self::Stable => 1,
            Self::Unrevoked => 2,
            Self::Unreleased => 3,
            Self::Unknown => 127,
        }
    }
}

impl CurrentAssignment {
    /// Decodes the record's value. If a partition has no stored assignment epoch (KIP-1251), the member epoch is used.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut reader = value(bytes)?;
        let epoch = reader.i32()?;
        let previous_epoch = reader.i32()?;
        let state = MemberState::from_code(reader.i8()?);
        let assigned = held(&mut reader, epoch)?;
        let pending_revocation = held(&mut reader, epoch)?;
        reader.tags(|_, _| ())?;
        Ok(Self {
            epoch,
            previous_epoch,
            state,
            assigned,
            pending_revocation,
        })
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let writer = Writer::flexible(0)
            .i32(self.epoch)
            .i32(self.previous_epoch)
            .i8(self.state.code());
        let writer = put_held(writer, &self.assigned);
        put_held(writer, &self.pending_revocation).tags(&[]).finish()
    }
}

/// Reads a `ConsumerGroupTargetAssignmentMemberValue`.
///
/// # Errors
/// The value has an unknown version, or is malformed.
pub fn decode_target(bytes: &[u8]) -> Result<Assignment, RecordError> {
    let mut reader = value(bytes)?;
    let target = assignment(&mut reader)?;
    reader.tags(|_, _| ())?;
    Ok(target)
}

/// Writes a `ConsumerGroupTargetAssignmentMemberValue`. `ShareGroupTargetAssignmentMemberValue` has the same layout.
#[must_use]
pub fn encode_target(target: &Assignment) -> Bytes {
    put_assignment(Writer::flexible(0), target).tags(&[]).finish()
}

pub(super) fn assignment(reader: &mut Reader<'_>) -> Result<Assignment, RecordError> {
    let mut assignment = Assignment::new();
    for _ in 0..reader.count(LEAST_TOPIC_BYTES)? {
        let topic = topic_id(reader)?;
        let partitions = partitions(reader)?;
        reader.tags(|_, _| ())?;
        assignment.entry(topic).or_default().extend(partitions);
    }
    Ok(assignment)
}

pub(super) fn put_assignment(writer: Writer, assignment: &Assignment) -> Writer {
    let writer = writer.count(assignment.len());
    assignment.iter().fold(writer, |writer, (topic, partitions)| {
        put_partitions(writer.uuid(topic.0.as_bytes()), partitions).tags(&[])
    })
}

pub(super) fn put_partitions(writer: Writer, partitions: &BTreeSet<PartitionIndex>) -> Writer {
    let writer = writer.count(partitions.len());
    partitions
        .iter()
        .fold(writer, |writer, partition| writer.i32(partition.0))
}

impl ResolvedPattern {
    /// Decodes the record's value.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut reader = value(bytes)?;
        let topics = names(&mut reader)?;
        let version = reader.i64()?;
        let resolved_at = TimestampMs(reader.i64()?);
        reader.tags(|_, _| ())?;
        Ok(Self {
            topics,
            version,
            resolved_at,
        })
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        put_names(Writer::flexible(0), &self.topics)
            .i64(self.version)
            .i64(self.resolved_at.0)
            .tags(&[])
            .finish()
    }
}

pub(super) fn names(reader: &mut Reader<'_>) -> Result<BTreeSet<TopicName>, RecordError> {
    (0..reader.count(1)?)
        .map(|_| Ok(TopicName::new(reader.string()?)))
        .collect()
}

pub(super) fn put_names(writer: Writer, names: &BTreeSet<TopicName>) -> Writer {
    let writer = writer.count(names.len());
    names.iter().fold(writer, |writer, name| writer.string(name.as_str()))
}

pub(super) fn topic_id(reader: &mut Reader<'_>) -> Result<TopicId, RecordError> {
    reader.uuid().map(|id| TopicId(Uuid::from_bytes(id)))
}

pub(super) fn partitions(reader: &mut Reader<'_>) -> Result<Vec<PartitionIndex>, RecordError> {
    (0..reader.count(LEAST_PARTITION_BYTES)?)
        .map(|_| reader.i32().map(PartitionIndex))
        .collect()
}

fn held(reader: &mut Reader<'_>, member_epoch: i32) -> Result<HeldPartitions, RecordError> {
    let mut held = HeldPartitions::new();
    for _ in 0..reader.count(LEAST_TOPIC_BYTES)? {
        let topic = topic_id(reader)?;
        let partitions = partitions(reader)?;
        let mut epochs = Ok(Vec::new());
        reader.tags(|tag, field| {
            if tag == EPOCHS_TAG {
                epochs = field
                    .count(LEAST_PARTITION_BYTES)
                    .and_then(|count| (0..count).map(|_| field.i32()).collect());
            }
        })?;
        let epochs: Vec<i32> = epochs?;
        let epochs = epochs.into_iter().chain(std::iter::repeat(member_epoch));
        held.entry(topic)
            .or_default()
            .extend(partitions.into_iter().zip(epochs));
    }
    Ok(held)
}

fn put_held(writer: Writer, held: &HeldPartitions) -> Writer {
    let mut writer = writer.count(held.len());
    for (topic, partitions) in held {
        writer = writer.uuid(topic.0.as_bytes()).count(partitions.len());
        let mut epochs = Writer::structure().count(partitions.len());
        for (partition, epoch) in partitions {
            writer = writer.i32(partition.0);
            epochs = epochs.i32(*epoch);
        }
        writer = writer.tags(&[(EPOCHS_TAG, epochs.finish())]);
    }
    writer
}
