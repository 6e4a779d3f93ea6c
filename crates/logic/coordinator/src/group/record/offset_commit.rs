//! `OffsetCommitValue`: the committed offset of a group in a partition.

use bytes::Bytes;
use types::{LeaderEpoch, Offset, TimestampMs, TopicId, Uuid};

use crate::encoding::{Reader, RecordError, Writer};

/// The tag of [`MirrorMark`]. It is far above Kafka's, and readers skip tags that they don't know.
const MIRROR_TAG: u32 = 10_000;
/// The tag of [`CommittedOffset::first_count`].
const FIRST_COUNT_TAG: u32 = 10_001;

/// How an offset came about in a mirrored topic. The time identifies the start of the mirroring.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MirrorMark {
    /// The mirror has copied the offset. It doesn't expire.
    Copied(TimestampMs),
    /// A client has committed the offset in this cluster.
    Committed(TimestampMs),
    /// A copy whose topic was stopped. Its retention period starts no earlier than at its commit timestamp.
    Released,
}

impl MirrorMark {
    fn decode(field: &mut Reader<'_>) -> Option<Self> {
        match field.i8().ok()? {
            0 => Some(Self::Copied(TimestampMs(field.i64().ok()?))),
            1 => Some(Self::Committed(TimestampMs(field.i64().ok()?))),
            2 => Some(Self::Released),
            _ => None,
        }
    }

    fn encode(self) -> Bytes {
        match self {
            Self::Copied(start) => Writer::structure().i8(0).i64(start.0).finish(),
            Self::Committed(start) => Writer::structure().i8(1).i64(start.0).finish(),
            Self::Released => Writer::structure().i8(2).finish(),
        }
    }
}

/// A committed offset. As in Kafka, it is written as v4 with the topic's id, which every release of Klamm reads. An
/// offset with an expiry time is written as v1, which has neither a leader epoch nor an id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The next offset to read.
    pub offset: Offset,
    /// The leader epoch of the last record that the consumer read. `LeaderEpoch::NONE` if unknown.
    pub leader_epoch: LeaderEpoch,
    /// The metadata string that the client committed with the offset.
    pub metadata: String,
    /// When the offset was committed.
    pub commit_timestamp: TimestampMs,
    /// When the offset expires, if an old client set a retention time (OffsetCommit v2 to v4).
    pub expire_timestamp: Option<TimestampMs>,
    /// The topic's id (v4, tag 0). Releases before 0.3 didn't write it.
    pub topic_id: Option<TopicId>,
    /// Set if the topic was mirrored at the commit (v4 only).
    pub mirror: Option<MirrorMark>,
    /// The topic's partition count when the group began to read it (v4 only). Releases before 0.6 skip it.
    pub first_count: Option<i32>,
}

impl CommittedOffset {
    /// Decodes the record's value, v0 to v4.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let (mut reader, version) = Reader::versioned(bytes, 4, 4)?;
        let offset = Offset(reader.i64()?);
        let leader_epoch = if version >= 3 {
            LeaderEpoch(reader.i32()?)
        } else {
            LeaderEpoch::NONE
        };
        let metadata = reader.string()?.to_owned();
        let commit_timestamp = TimestampMs(reader.i64()?);
        let expire_timestamp = if version == 1 {
            Some(reader.i64()?).filter(|&at| at != -1)
        } else {
            None
        };
        let (mut topic_id, mut mirror, mut first_count) = (None, None, None);
        reader.tags(|tag, field| {
            if tag == 0 {
                topic_id = field
                    .uuid()
                    .ok()
                    .map(|id| TopicId(Uuid::from_bytes(id)))
                    .filter(|&id| id != TopicId::ZERO);
            } else if tag == MIRROR_TAG {
                mirror = MirrorMark::decode(field);
            } else if tag == FIRST_COUNT_TAG {
                first_count = field.i32().ok();
            }
        })?;
        let expire_timestamp = expire_timestamp.map(TimestampMs);
        Ok(Self {
            offset,
            leader_epoch,
            metadata,
            commit_timestamp,
            expire_timestamp,
            topic_id,
            mirror,
            first_count,
        })
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        match (self.expire_timestamp, self.topic_id) {
            (Some(expires), _) => Writer::new(1)
                .i64(self.offset.0)
                .string(&self.metadata)
                .i64(self.commit_timestamp.0)
                .i64(expires.0)
                .finish(),
            (None, Some(id)) => {
                let id = (0, Writer::structure().uuid(id.0.as_bytes()).finish());
                let fields = Writer::flexible(4)
                    .i64(self.offset.0)
                    .i32(self.leader_epoch.0)
                    .string(&self.metadata)
                    .i64(self.commit_timestamp.0);
                let mirror = self.mirror.map(|mark| (MIRROR_TAG, mark.encode()));
                let count = self
                    .first_count
                    .map(|count| (FIRST_COUNT_TAG, Writer::structure().i32(count).finish()));
                fields
                    .tags(&Vec::from_iter([Some(id), mirror, count].into_iter().flatten()))
                    .finish()
            }
            (None, None) => Writer::new(3)
                .i64(self.offset.0)
                .i32(self.leader_epoch.0)
                .string(&self.metadata)
                .i64(self.commit_timestamp.0)
                .finish(),
        }
    }
}
