//! A topic as a group has first seen it. The record is needed until a committed offset has the partition count.

use bytes::Bytes;
use types::{TopicId, TopicName, Uuid};

use crate::TopicView;
use crate::encoding::{Reader, RecordError, Writer};

/// The record's type. It is far above Kafka's, whose coordinator and formatters skip the types that they don't know.
const KEY_VERSION: i16 = 10_001;

/// The key of a record whose value is a [`TopicView`]. Since level 6.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirstViewKey {
    /// The group id.
    pub group_id: String,
    /// The topic that the group reads.
    pub topic: TopicName,
}

impl FirstViewKey {
    /// Whether a record with this key is about a group's first view of a topic.
    #[must_use]
    pub fn matches(key: &[u8]) -> bool {
        key.starts_with(&KEY_VERSION.to_be_bytes())
    }

    /// Reads a key that [matches](Self::matches).
    ///
    /// # Errors
    /// The key is malformed.
    pub fn decode(key: &[u8]) -> Result<Self, RecordError> {
        let mut reader = Reader::new(key);
        reader.i16()?;
        Ok(Self {
            group_id: reader.string()?.to_owned(),
            topic: TopicName::new(reader.string()?),
        })
    }

    pub(crate) fn encode(group_id: &str, topic: &TopicName) -> Bytes {
        Writer::new(KEY_VERSION)
            .string(group_id)
            .string(topic.as_str())
            .finish()
    }
}

impl TopicView {
    /// Reads the value of a [`FirstViewKey`].
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let (mut reader, _) = Reader::versioned(bytes, 0, 0)?;
        let view = Self {
            id: TopicId(Uuid::from_bytes(reader.uuid()?)),
            partitions: reader.i32()?,
        };
        reader.tags(|_, _| {})?;
        Ok(view)
    }

    pub(crate) fn encode(self) -> Bytes {
        let fields = Writer::flexible(0).uuid(self.id.0.as_bytes()).i32(self.partitions);
        fields.tags(&[]).finish()
    }
}
