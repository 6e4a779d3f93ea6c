//! Control records, which brokers write for their own use (KIP-98, KIP-595).
//!
//! A control record's key has a version and a type, both i16. Later versions can append fields, which the parser
//! ignores. A control batch has one record.

use bytes::Bytes;

use crate::{Batch, BatchError, Record};

/// The version of keys and values that this code writes.
const VERSION: i16 = 0;

/// The type of a control record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ControlRecordType {
    /// The producer's transaction was aborted.
    Abort,
    /// The producer's transaction was committed.
    Commit,
    /// The start of a KRaft leader's epoch.
    LeaderChange,
    /// The start of a KRaft snapshot.
    SnapshotHeader,
    /// The end of a KRaft snapshot.
    SnapshotFooter,
    /// KRaft's protocol version.
    KRaftVersion,
    /// KRaft's voters.
    KRaftVoters,
    /// A type that this code doesn't know.
    Unknown(i16),
}

/// The marker with which the transaction coordinator ends a transaction on a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct EndTransactionMarker {
    /// True for a commit, false for an abort.
    pub committed: bool,
    /// The leader epoch of the coordinator's `__transaction_state` partition. Partition leaders use it to reject
    /// markers from former coordinators.
    pub coordinator_epoch: i32,
}

fn i16_at(bytes: &[u8], at: usize) -> Option<i16> {
    bytes.get(at..)?.first_chunk().map(|raw| i16::from_be_bytes(*raw))
}

impl ControlRecordType {
    /// Parses the key of a control record; `None` if it is too short or has a negative version.
    #[must_use]
    pub fn parse(key: &[u8]) -> Option<Self> {
        if i16_at(key, 0)? < 0 {
            return None;
        }
        Some(match i16_at(key, 2)? {
            0 => Self::Abort,
            1 => Self::Commit,
            2 => Self::LeaderChange,
            3 => Self::SnapshotHeader,
            4 => Self::SnapshotFooter,
            5 => Self::KRaftVersion,
            6 => Self::KRaftVoters,
            unknown => Self::Unknown(unknown),
        })
    }

    /// The type's number in the key of a control record.
    #[must_use]
    pub fn id(self) -> i16 {
        match self {
            Self::Abort => 0,
            Self::Commit => 1,
            Self::LeaderChange => 2,
            Self::SnapshotHeader => 3,
            Self::SnapshotFooter => 4,
            Self::KRaftVersion => 5,
            Self::KRaftVoters => 6,
            Self::Unknown(id) => id,
        }
    }

    /// Encodes the key of a control record.
    #[must_use]
    pub fn encode(self) -> Bytes {
        let mut key = VERSION.to_be_bytes().to_vec();
        key.extend(self.id().to_be_bytes());
        key.into()
    }
}

impl EndTransactionMarker {
    /// Parses the marker in a control record; `None` if the record has another type.
    ///
    /// # Errors
    /// [`BatchError::InvalidRecord`] for a key or value that is too short or has a negative version.
    pub fn parse(record: &Record) -> Result<Option<Self>, BatchError> {
        let invalid = |reason| BatchError::InvalidRecord { index: 0, reason };
        let key = record.key.as_ref().ok_or(invalid("null control key"))?;
        let committed = match ControlRecordType::parse(key).ok_or(invalid("bad control key"))? {
            ControlRecordType::Abort => false,
            ControlRecordType::Commit => true,
            ControlRecordType::LeaderChange
            | ControlRecordType::SnapshotHeader
            | ControlRecordType::SnapshotFooter
            | ControlRecordType::KRaftVersion
            | ControlRecordType::KRaftVoters
            | ControlRecordType::Unknown(_) => return Ok(None),
        };
        let value = record.value.as_deref().ok_or(invalid("null marker"))?;
        let version = i16_at(value, 0).ok_or(invalid("short marker"))?;
        if version < 0 {
            return Err(invalid("negative marker version"));
        }
        let epoch = value
            .get(2..)
            .and_then(|rest| rest.first_chunk::<4>())
            .ok_or(invalid("short marker"))?;
        Ok(Some(Self {
            committed,
            coordinator_epoch: i32::from_be_bytes(*epoch),
        }))
    }

    /// The type in the marker's key.
    #[must_use]
    pub fn control_type(self) -> ControlRecordType {
        if self.committed {
            ControlRecordType::Commit
        } else {
            ControlRecordType::Abort
        }
    }

    /// Encodes the value of the marker.
    #[must_use]
    pub fn encode(self) -> Bytes {
        let mut value = VERSION.to_be_bytes().to_vec();
        value.extend(self.coordinator_epoch.to_be_bytes());
        value.into()
    }
}

impl Batch {
    /// The transaction marker of a control batch. `None` for all other batches, and for a control batch from which
    /// compaction has removed the marker.
    ///
    /// # Errors
    /// An invalid control record.
    pub fn end_transaction_marker(&self) -> Result<Option<EndTransactionMarker>, BatchError> {
        if !self.header.is_control() {
            return Ok(None);
        }
        match self.records()?.next() {
            None => Ok(None),
            Some(record) => EndTransactionMarker::parse(&record?),
        }
    }
}
