//! The keys of the records of streams groups.

use bytes::Bytes;

use super::fields::text;
use crate::encoding::{Reader, RecordError, Writer};

/// The key of a streams group's record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StreamsKey {
    /// `StreamsGroupMetadataKey`, v17: the group and its epoch.
    Group {
        /// The group id.
        group_id: String,
    },
    /// `StreamsGroupMemberMetadataKey`, v19: what a member has reported about itself.
    Member {
        /// The group id.
        group_id: String,
        /// The member id.
        member_id: String,
    },
    /// `StreamsGroupTargetAssignmentMetadataKey`, v20: the epoch of the target assignment.
    TargetEpoch {
        /// The group id.
        group_id: String,
    },
    /// `StreamsGroupTargetAssignmentMemberKey`, v21: a member's target assignment.
    Target {
        /// The group id.
        group_id: String,
        /// The member id.
        member_id: String,
    },
    /// `StreamsGroupCurrentMemberAssignmentKey`, v22: a member's current assignment.
    Current {
        /// The group id.
        group_id: String,
        /// The member id.
        member_id: String,
    },
    /// `StreamsGroupTopologyKey`, v23: the group's topology.
    Topology {
        /// The group id.
        group_id: String,
    },
}

impl StreamsKey {
    /// Reads the fields after a key's version. Returns `None` if the version isn't one of a streams group.
    pub(crate) fn decode(version: i16, reader: &mut Reader<'_>) -> Result<Option<Self>, RecordError> {
        Ok(Some(match version {
            17 => Self::Group {
                group_id: text(reader)?,
            },
            19 => Self::Member {
                group_id: text(reader)?,
                member_id: text(reader)?,
            },
            20 => Self::TargetEpoch {
                group_id: text(reader)?,
            },
            21 => Self::Target {
                group_id: text(reader)?,
                member_id: text(reader)?,
            },
            22 => Self::Current {
                group_id: text(reader)?,
                member_id: text(reader)?,
            },
            23 => Self::Topology {
                group_id: text(reader)?,
            },
            _ => return Ok(None),
        }))
    }

    pub(crate) fn encode_group(group_id: &str) -> Bytes {
        Writer::new(17).string(group_id).finish()
    }

    pub(crate) fn encode_member(group_id: &str, member_id: &str) -> Bytes {
        Writer::new(19).string(group_id).string(member_id).finish()
    }

    pub(crate) fn encode_target_epoch(group_id: &str) -> Bytes {
        Writer::new(20).string(group_id).finish()
    }

    pub(crate) fn encode_target(group_id: &str, member_id: &str) -> Bytes {
        Writer::new(21).string(group_id).string(member_id).finish()
    }

    pub(crate) fn encode_current(group_id: &str, member_id: &str) -> Bytes {
        Writer::new(22).string(group_id).string(member_id).finish()
    }

    pub(crate) fn encode_topology(group_id: &str) -> Bytes {
        Writer::new(23).string(group_id).finish()
    }
}
