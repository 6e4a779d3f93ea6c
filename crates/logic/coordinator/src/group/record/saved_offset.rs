//! The copy of an offset from before a reset or a deletion.

use bytes::Bytes;
use types::{Offset, PartitionIndex, TimestampMs, TopicId, TopicIdPartition, TopicName, Uuid};

use crate::encoding::{Reader, RecordError, Writer};

/// The record's type. It is far above Kafka's, whose coordinator and formatters skip the types that they don't know.
const KEY_VERSION: i16 = 10_000;
/// The tag of [`SavedOffset::previous_at`].
const PREVIOUS_TAG: u32 = 0;

/// The change before which an offset was saved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SaveCause {
    /// An operator's tool has set the offset.
    Reset = 0,
    /// Another client has committed without being a member. That may be a reset, or a standalone consumer's progress.
    Commit = 1,
    /// The offset or its group was deleted.
    Deletion = 2,
    /// The topic was deleted.
    TopicDeletion = 3,
}

impl SaveCause {
    /// The cause with this number. One of a later release counts as a reset.
    #[must_use]
    pub fn from_code(code: i32) -> Self {
        match code {
            1 => Self::Commit,
            2 => Self::Deletion,
            3 => Self::TopicDeletion,
            _ => Self::Reset,
        }
    }

    /// The cause as commands show it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Reset => "reset",
            Self::Commit => "commit without a member",
            Self::Deletion => "deletion",
            Self::TopicDeletion => "topic deletion",
        }
    }
}

/// The key of a [`SavedOffset`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedKey {
    /// The group id.
    pub group_id: String,
    /// The partition that the offset was committed for.
    pub partition: TopicIdPartition,
    /// Tells the copies of a partition apart, so that compaction keeps each.
    pub slot: i8,
}

impl SavedKey {
    /// Whether a record with this key is about a saved offset.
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
            partition: TopicIdPartition {
                topic_id: TopicId(Uuid::from_bytes(reader.uuid()?)),
                partition: PartitionIndex(reader.i32()?),
            },
            slot: reader.i8()?,
        })
    }

    pub(crate) fn encode(group_id: &str, id: TopicIdPartition, slot: i8) -> Bytes {
        let key = Writer::new(KEY_VERSION).string(group_id).uuid(id.topic_id.0.as_bytes());
        key.i32(id.partition.0).i8(slot).finish()
    }
}

/// What a group had in one partition before a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedOffset {
    /// The topic's name at that time.
    pub topic: TopicName,
    /// The offset, or [`Self::NONE`]. After a topic's deletion, that of a share group is still in its state instead.
    pub offset: Offset,
    /// The text that was committed with the offset.
    pub metadata: String,
    /// The offset after the change, or [`Self::NONE`].
    pub after: Offset,
    /// For a share group, the epoch of the state that had this start offset.
    pub state_epoch: Option<i32>,
    /// The kind of change.
    pub cause: SaveCause,
    /// Whether the previous change had set this offset, and no member has moved it since.
    pub is_interim: bool,
    /// The time of the change. It identifies the change within its group.
    pub saved_at: TimestampMs,
    /// When the copy expires.
    pub deadline: TimestampMs,
    /// The time of the partition's previous change, whose copy may be gone. Releases before 0.6 skip it.
    pub previous_at: Option<TimestampMs>,
}

impl SavedOffset {
    /// Stands for a missing offset, as in OffsetFetch.
    pub const NONE: Offset = Offset(-1);

    /// Reads the record's value.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let (mut reader, _) = Reader::versioned(bytes, 0, 0)?;
        let mut copy = Self {
            topic: TopicName::new(reader.string()?),
            offset: Offset(reader.i64()?),
            metadata: reader.string()?.to_owned(),
            after: Offset(reader.i64()?),
            state_epoch: Some(reader.i32()?).filter(|epoch| *epoch >= 0),
            cause: SaveCause::from_code(reader.i8()?.into()),
            is_interim: reader.i8()? != 0,
            saved_at: TimestampMs(reader.i64()?),
            deadline: TimestampMs(reader.i64()?),
            previous_at: None,
        };
        reader.tags(|tag, field| {
            if tag == PREVIOUS_TAG {
                copy.previous_at = field.i64().ok().map(TimestampMs);
            }
        })?;
        Ok(copy)
    }

    pub(crate) fn encode(&self) -> Bytes {
        let previous = self
            .previous_at
            .map(|at| (PREVIOUS_TAG, Writer::structure().i64(at.0).finish()));
        Writer::flexible(0)
            .string(self.topic.as_str())
            .i64(self.offset.0)
            .string(&self.metadata)
            .i64(self.after.0)
            .i32(self.state_epoch.unwrap_or(-1))
            .i8(self.cause as i8)
            .i8(self.is_interim.into())
            .i64(self.saved_at.0)
            .i64(self.deadline.0)
            .tags(previous.as_slice())
            .finish()
    }
}
