//! The records of `__share_group_state`, in Kafka's format (`ShareSnapshotKey`, `ShareUpdateKey` and their values).

use bytes::Bytes;
use types::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicIdPartition, Uuid};

use super::state::{SharePartitionKey, ShareState, StateBatch, StateMarks};
use crate::encoding::{Reader, RecordError, Writer};

const SNAPSHOT: i16 = 0;
const UPDATE: i16 = 1;
/// The tag of `DeliveryCompleteCount`. Like Kafka, the encoder leaves out its default.
const COMPLETE_COUNT_TAG: u32 = 0;
const COMPLETE_COUNT_DEFAULT: i32 = -1;
/// The tags of [`StateMarks`], far above Kafka's.
const LOG_EPOCH_TAG: u32 = 10_000;
const MIRROR_TAG: u32 = 10_001;
const OPENED_TAG: u32 = 10_002;
const CLOSED_TAG: u32 = 10_003;
const LOCK_TAG: u32 = 10_004;
const EARLIER_LOCK_TAG: u32 = 10_005;
/// The tag of [`StateBatch::retry_at`], inside a batch.
const RETRY_AT_TAG: u32 = 10_000;
/// The size of an encoded state batch without tagged fields.
const BATCH_BYTES: usize = 20;

/// The key of a record in `__share_group_state`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecordKey {
    /// The value is a [`ShareSnapshotValue`]. A tombstone deletes the share-partition's state.
    Snapshot(SharePartitionKey),
    /// The value is a [`ShareUpdateValue`].
    Update(SharePartitionKey),
    /// A record type that this release doesn't know.
    Unknown(i16),
}

impl RecordKey {
    /// Reads a key.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut reader = Reader::new(bytes);
        let kind = match reader.i16()? {
            SNAPSHOT => Self::Snapshot,
            UPDATE => Self::Update,
            unknown => return Ok(Self::Unknown(unknown)),
        };
        let group_id = reader.string()?;
        let partition = TopicIdPartition {
            topic_id: TopicId(Uuid::from_bytes(reader.uuid()?)),
            partition: PartitionIndex(reader.i32()?),
        };
        Ok(kind(SharePartitionKey::new(group_id, partition)))
    }

    /// The key's bytes.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let (kind, key) = match self {
            Self::Snapshot(key) => (SNAPSHOT, key),
            Self::Update(key) => (UPDATE, key),
            Self::Unknown(kind) => return Writer::new(*kind).finish(),
        };
        Writer::new(kind)
            .string(&key.group_id)
            .uuid(key.partition.topic_id.0.as_bytes())
            .i32(key.partition.partition.0)
            .finish()
    }
}

/// The whole state of a share-partition. It makes all earlier records of that share-partition obsolete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareSnapshotValue {
    /// Counts the snapshots of the share-partition.
    pub snapshot_epoch: i32,
    /// The state.
    pub state: ShareState,
    /// When a snapshot first had this state.
    pub create_timestamp: TimestampMs,
    /// When this record was written.
    pub write_timestamp: TimestampMs,
}

impl ShareSnapshotValue {
    /// Reads a value.
    ///
    /// # Errors
    /// The bytes are malformed, or have an unknown version.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let (mut reader, _) = Reader::versioned(bytes, 0, 0)?;
        let (snapshot_epoch, state_epoch, leader_epoch) = (reader.i32()?, reader.i32()?, LeaderEpoch(reader.i32()?));
        let start_offset = Offset(reader.i64()?);
        let (create_timestamp, write_timestamp) = (TimestampMs(reader.i64()?), TimestampMs(reader.i64()?));
        let (batches, delivery_complete_count, marks) = read_end(&mut reader)?;
        Ok(Self {
            snapshot_epoch,
            state: ShareState {
                state_epoch,
                leader_epoch,
                start_offset,
                delivery_complete_count,
                batches,
                marks,
            },
            create_timestamp,
            write_timestamp,
        })
    }

    /// The value's bytes.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let writer = Writer::flexible(0)
            .i32(self.snapshot_epoch)
            .i32(self.state.state_epoch)
            .i32(self.state.leader_epoch.0)
            .i64(self.state.start_offset.0)
            .i64(self.create_timestamp.0)
            .i64(self.write_timestamp.0);
        write_end(
            writer,
            &self.state.batches,
            self.state.delivery_complete_count,
            self.state.marks,
        )
    }
}

/// A change of a share-partition's state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareUpdateValue {
    /// The epoch of the snapshot that the update follows.
    pub snapshot_epoch: i32,
    /// The epoch of the leader that has made the change.
    pub leader_epoch: LeaderEpoch,
    /// The start offset, or -1 if it doesn't change.
    pub start_offset: Offset,
    /// The number of finished records from the start offset on. -1 if it is unknown.
    pub delivery_complete_count: i32,
    /// The changed batches.
    pub batches: Vec<StateBatch>,
    /// Where the change comes from.
    pub marks: StateMarks,
}

impl ShareUpdateValue {
    /// Reads a value.
    ///
    /// # Errors
    /// The bytes are malformed, or have an unknown version.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let (mut reader, _) = Reader::versioned(bytes, 0, 0)?;
        let (snapshot_epoch, leader_epoch) = (reader.i32()?, LeaderEpoch(reader.i32()?));
        let start_offset = Offset(reader.i64()?);
        let (batches, delivery_complete_count, marks) = read_end(&mut reader)?;
        Ok(Self {
            snapshot_epoch,
            leader_epoch,
            start_offset,
            delivery_complete_count,
            batches,
            marks,
        })
    }

    /// The value's bytes.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let writer = Writer::flexible(0)
            .i32(self.snapshot_epoch)
            .i32(self.leader_epoch.0)
            .i64(self.start_offset.0);
        write_end(writer, &self.batches, self.delivery_complete_count, self.marks)
    }
}

/// Reads the fields with which both values end: the batches, the number of finished records, and the marks.
fn read_end(reader: &mut Reader<'_>) -> Result<(Vec<StateBatch>, i32, StateMarks), RecordError> {
    let count = reader.count(BATCH_BYTES)?;
    let mut batches = Vec::with_capacity(count);
    for _ in 0..count {
        let mut batch = StateBatch {
            first_offset: Offset(reader.i64()?),
            last_offset: Offset(reader.i64()?),
            delivery_state: reader.i8()?,
            delivery_count: reader.i16()?,
            retry_at: None,
        };
        reader.tags(|tag, field| {
            if tag == RETRY_AT_TAG {
                batch.retry_at = field.i64().ok().map(TimestampMs);
            }
        })?;
        batches.push(batch);
    }
    let mut complete_count = Ok(COMPLETE_COUNT_DEFAULT);
    let mut marks = StateMarks::default();
    reader.tags(|tag, field| match tag {
        COMPLETE_COUNT_TAG => complete_count = field.i32(),
        LOG_EPOCH_TAG => marks.log_epoch = field.i32().ok().map(LeaderEpoch),
        MIRROR_TAG => marks.changed_in_mirror = field.i64().ok().map(TimestampMs),
        OPENED_TAG => marks.tenures.opened = field.i64().unwrap_or(0),
        CLOSED_TAG => marks.tenures.closed = field.i64().unwrap_or(0),
        LOCK_TAG => marks.tenures.lock_ms = field.i64().unwrap_or(0),
        EARLIER_LOCK_TAG => marks.tenures.earlier_lock_ms = field.i64().unwrap_or(0),
        _ => {}
    })?;
    Ok((batches, complete_count?, marks))
}

fn write_end(writer: Writer, batches: &[StateBatch], complete_count: i32, marks: StateMarks) -> Bytes {
    let writer = batches.iter().fold(writer.count(batches.len()), |writer, batch| {
        let retry_at = batch
            .retry_at
            .map(|at| (RETRY_AT_TAG, Bytes::copy_from_slice(&at.0.to_be_bytes())));
        writer
            .i64(batch.first_offset.0)
            .i64(batch.last_offset.0)
            .i8(batch.delivery_state)
            .i16(batch.delivery_count)
            .tags(retry_at.as_slice())
    });
    let tag = (complete_count != COMPLETE_COUNT_DEFAULT).then(|| {
        (
            COMPLETE_COUNT_TAG,
            Bytes::copy_from_slice(&complete_count.to_be_bytes()),
        )
    });
    let log_epoch = marks
        .log_epoch
        .map(|epoch| (LOG_EPOCH_TAG, Bytes::copy_from_slice(&epoch.0.to_be_bytes())));
    let mirror = marks
        .changed_in_mirror
        .map(|start| (MIRROR_TAG, Bytes::copy_from_slice(&start.0.to_be_bytes())));
    let tenures = [
        (OPENED_TAG, marks.tenures.opened),
        (CLOSED_TAG, marks.tenures.closed),
        (LOCK_TAG, marks.tenures.lock_ms),
        (EARLIER_LOCK_TAG, marks.tenures.earlier_lock_ms),
    ]
    .map(|(tag, value)| (value != 0).then(|| (tag, Bytes::copy_from_slice(&value.to_be_bytes()))));
    let tags: Vec<_> = [tag, log_epoch, mirror].into_iter().chain(tenures).flatten().collect();
    writer.tags(&tags).finish()
}
