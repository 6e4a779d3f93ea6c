//! The records of share groups (KIP-932). All values have version 0 and use the flexible encoding.
//!
//! The target assignment's epoch and a member's target have the same layouts as in a consumer group. See
//! [`super::TargetEpoch`] and [`super::decode_target`].

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use types::{PartitionIndex, TopicId, TopicName};

use super::consumer_group::{
    Assignment, LEAST_TOPIC_BYTES, assignment, names, partitions, put_assignment, put_names, put_partitions, topic_id,
    value,
};
use crate::encoding::{Reader, RecordError, Writer};

/// The key of a share group's record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareKey {
    /// The group id.
    pub group_id: String,
    /// The part of the group that the record holds.
    pub entry: ShareEntry,
}

/// The parts of a share group that have a record of their own. The strings are member ids.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ShareEntry {
    /// `ShareGroupMemberMetadataKey`, v10, with a [`ShareSubscription`].
    Member(String),
    /// `ShareGroupMetadataKey`, v11, with a [`ShareEpoch`].
    Group,
    /// `ShareGroupTargetAssignmentMetadataKey`, v12, with a [`super::TargetEpoch`].
    TargetEpoch,
    /// `ShareGroupTargetAssignmentMemberKey`, v13, with the member's target assignment.
    Target(String),
    /// `ShareGroupCurrentMemberAssignmentKey`, v14, with a [`ShareAssignment`].
    Current(String),
    /// `ShareGroupStatePartitionMetadataKey`, v15, with [`ShareTopics`].
    Topics,
}

impl ShareKey {
    /// Reads the fields that follow a key's version. Returns `None` if the version isn't one of a share group.
    pub(super) fn decode(version: i16, reader: &mut Reader<'_>) -> Result<Option<Self>, RecordError> {
        if !(10..=15).contains(&version) {
            return Ok(None);
        }
        let group_id = reader.string()?.to_owned();
        let entry = match version {
            10 => ShareEntry::Member(reader.string()?.to_owned()),
            11 => ShareEntry::Group,
            12 => ShareEntry::TargetEpoch,
            13 => ShareEntry::Target(reader.string()?.to_owned()),
            14 => ShareEntry::Current(reader.string()?.to_owned()),
            _ => ShareEntry::Topics,
        };
        Ok(Some(Self { group_id, entry }))
    }
}

impl ShareEntry {
    /// Encodes the key of this part of a group.
    #[must_use]
    pub fn key(&self, group_id: &str) -> Bytes {
        let of_group = |version| Writer::new(version).string(group_id);
        let writer = match self {
            Self::Member(member_id) => of_group(10).string(member_id),
            Self::Group => of_group(11),
            Self::TargetEpoch => of_group(12),
            Self::Target(member_id) => of_group(13).string(member_id),
            Self::Current(member_id) => of_group(14).string(member_id),
            Self::Topics => of_group(15),
        };
        writer.finish()
    }
}

/// `ShareGroupMemberMetadataValue`: a member's subscription.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShareSubscription {
    /// `client.rack`
    pub rack_id: Option<String>,
    /// The client id from the request's header.
    pub client_id: String,
    /// The client's address in Kafka's format, for example `/127.0.0.1`.
    pub client_host: String,
    /// The subscribed topics.
    pub topics: BTreeSet<TopicName>,
}

impl ShareSubscription {
    /// Decodes the record's value.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut reader = value(bytes)?;
        let subscription = Self {
            rack_id: reader.nullable_string()?.map(str::to_owned),
            client_id: reader.string()?.to_owned(),
            client_host: reader.string()?.to_owned(),
            topics: names(&mut reader)?,
        };
        reader.tags(|_, _| ())?;
        Ok(subscription)
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let writer = Writer::flexible(0)
            .nullable_string(self.rack_id.as_deref())
            .string(&self.client_id)
            .string(&self.client_host);
        put_names(writer, &self.topics).tags(&[]).finish()
    }
}

/// `ShareGroupMetadataValue`: the group's epoch. Unlike in a consumer group's record, the hash isn't a tagged field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShareEpoch {
    /// The group epoch. It grows with every change of members, subscriptions, topics or states.
    pub epoch: i32,
    /// The hash of the subscribed topics' metadata.
    pub metadata_hash: i64,
}

impl ShareEpoch {
    /// Decodes the record's value.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut reader = value(bytes)?;
        let (epoch, metadata_hash) = (reader.i32()?, reader.i64()?);
        reader.tags(|_, _| ())?;
        Ok(Self { epoch, metadata_hash })
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let writer = Writer::flexible(0).i32(self.epoch).i64(self.metadata_hash);
        writer.tags(&[]).finish()
    }
}

/// `ShareGroupCurrentMemberAssignmentValue`: a member's current assignment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShareAssignment {
    /// The member epoch.
    pub epoch: i32,
    /// The member's previous epoch.
    pub previous_epoch: i32,
    /// Kafka's code for the member's state. It is always 0 (stable), because a member revokes nothing.
    pub state: i8,
    /// The partitions that the member may fetch.
    pub assigned: Assignment,
}

impl ShareAssignment {
    /// Decodes the record's value.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut reader = value(bytes)?;
        let current = Self {
            epoch: reader.i32()?,
            previous_epoch: reader.i32()?,
            state: reader.i8()?,
            assigned: assignment(&mut reader)?,
        };
        reader.tags(|_, _| ())?;
        Ok(current)
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let writer = Writer::flexible(0)
            .i32(self.epoch)
            .i32(self.previous_epoch)
            .i8(self.state);
        put_assignment(writer, &self.assigned).tags(&[]).finish()
    }
}

/// Some partitions of a topic, in [`ShareTopics`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareTopic {
    /// The topic's name.
    pub name: TopicName,
    /// The partitions.
    pub partitions: BTreeSet<PartitionIndex>,
}

/// `ShareGroupStatePartitionMetadataValue`: the partitions for which the group has state in `__share_group_state`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShareTopics {
    /// The partitions whose state is being created. It may exist already.
    pub initializing: BTreeMap<TopicId, ShareTopic>,
    /// The partitions whose state exists.
    pub initialized: BTreeMap<TopicId, ShareTopic>,
    /// The topics whose state is being deleted. Some of it may still exist.
    pub deleting: BTreeMap<TopicId, TopicName>,
}

impl ShareTopics {
    /// Decodes the record's value.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut reader = value(bytes)?;
        let initializing = topics(&mut reader)?;
        let initialized = topics(&mut reader)?;
        let mut deleting = BTreeMap::new();
        for _ in 0..reader.count(LEAST_TOPIC_BYTES)? {
            deleting.insert(topic_id(&mut reader)?, TopicName::new(reader.string()?));
            reader.tags(|_, _| ())?;
        }
        reader.tags(|_, _| ())?;
        Ok(Self {
            initializing,
            initialized,
            deleting,
        })
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let writer = put_topics(Writer::flexible(0), &self.initializing);
        let writer = put_topics(writer, &self.initialized).count(self.deleting.len());
        let writer = self.deleting.iter().fold(writer, |writer, (id, name)| {
            writer.uuid(id.0.as_bytes()).string(name.as_str()).tags(&[])
        });
        writer.tags(&[]).finish()
    }
}

fn topics(reader: &mut Reader<'_>) -> Result<BTreeMap<TopicId, ShareTopic>, RecordError> {
    let mut topics = BTreeMap::new();
    for _ in 0..reader.count(LEAST_TOPIC_BYTES)? {
        let id = topic_id(reader)?;
        let name = TopicName::new(reader.string()?);
        let partitions = partitions(reader)?.into_iter().collect();
        reader.tags(|_, _| ())?;
        topics.insert(id, ShareTopic { name, partitions });
    }
    Ok(topics)
}

fn put_topics(writer: Writer, topics: &BTreeMap<TopicId, ShareTopic>) -> Writer {
    topics.iter().fold(writer.count(topics.len()), |writer, (id, topic)| {
        let writer = writer.uuid(id.0.as_bytes()).string(topic.name.as_str());
        put_partitions(writer, &topic.partitions).tags(&[])
    })
}
