//! `GroupMetadataValue`: the last stable or empty generation of a classic group.

use bytes::Bytes;
use types::TimestampMs;

use crate::encoding::{Reader, RecordError, Writer};

/// The smallest encoded size of a member in any version. In v4, that is six one-byte lengths, two timeouts and an empty
/// list of tags.
const LEAST_MEMBER_BYTES: usize = 15;

/// The record of a classic group. Written as v3.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupMetadata {
    /// The protocol type, such as `consumer` or `connect`. Empty for a group that never had members.
    pub protocol_type: String,
    /// The generation id. It grows with each rebalance.
    pub generation: i32,
    /// The chosen protocol. `None` if the group is empty.
    pub protocol: Option<String>,
    /// The leader's member id. `None` if the group is empty.
    pub leader: Option<String>,
    /// When the group entered its current state. For an empty group, the retention period of its offsets starts at this
    /// time (KIP-211).
    pub current_state_timestamp: Option<TimestampMs>,
    /// The members of the group in this generation.
    pub members: Vec<PersistedMember>,
}

/// A member in the record of its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PersistedMember {
    /// The member id.
    pub member_id: String,
    /// `group.instance.id` of a static member.
    pub group_instance_id: Option<String>,
    /// The client id from the member's JoinGroup.
    pub client_id: String,
    /// The address that the member's JoinGroup came from.
    pub client_host: String,
    /// The member's rebalance timeout, in milliseconds.
    pub rebalance_timeout_ms: i32,
    /// The member's session timeout, in milliseconds.
    pub session_timeout_ms: i32,
    /// The member's metadata for the chosen protocol.
    pub subscription: Bytes,
    /// The assignment that the group's leader computed for this member.
    pub assignment: Bytes,
}

impl GroupMetadata {
    /// Decodes the record's value, v0 to v4.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let (mut reader, version) = Reader::versioned(bytes, 4, 4)?;
        let protocol_type = reader.string()?.to_owned();
        let generation = reader.i32()?;
        let protocol = reader.nullable_string()?.map(str::to_owned);
        let leader = reader.nullable_string()?.map(str::to_owned);
        let current_state_timestamp = if version >= 2 {
            Some(TimestampMs(reader.i64()?)).filter(|at| at.0 != -1)
        } else {
            None
        };
        let mut members = Vec::new();
        for _ in 0..reader.count(LEAST_MEMBER_BYTES)? {
            members.push(PersistedMember::decode(&mut reader, version)?);
        }
        reader.tags(|_, _| ())?;
        Ok(Self {
            protocol_type,
            generation,
            protocol,
            leader,
            current_state_timestamp,
            members,
        })
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut writer = Writer::new(3)
            .string(&self.protocol_type)
            .i32(self.generation)
            .nullable_string(self.protocol.as_deref())
            .nullable_string(self.leader.as_deref())
            .i64(self.current_state_timestamp.map_or(-1, |at| at.0))
            .count(self.members.len());
        for member in &self.members {
            writer = writer
                .string(&member.member_id)
                .nullable_string(member.group_instance_id.as_deref())
                .string(&member.client_id)
                .string(&member.client_host)
                .i32(member.rebalance_timeout_ms)
                .i32(member.session_timeout_ms)
                .bytes(&member.subscription)
                .bytes(&member.assignment);
        }
        writer.finish()
    }
}

impl PersistedMember {
    fn decode(reader: &mut Reader<'_>, version: i16) -> Result<Self, RecordError> {
        let member_id = reader.string()?.to_owned();
        let group_instance_id = if version >= 3 {
            reader.nullable_string()?.map(str::to_owned)
        } else {
            None
        };
        let client_id = reader.string()?.to_owned();
        let client_host = reader.string()?.to_owned();
        let rebalance_timeout_ms = if version >= 1 { reader.i32()? } else { -1 };
        let session_timeout_ms = reader.i32()?;
        let subscription = reader.bytes()?;
        let assignment = reader.bytes()?;
        reader.tags(|_, _| ())?;
        Ok(Self {
            member_id,
            group_instance_id,
            client_id,
            client_host,
            // v0 has no rebalance timeout. As in Kafka, the session timeout is used instead.
            rebalance_timeout_ms: if rebalance_timeout_ms == -1 {
                session_timeout_ms
            } else {
                rebalance_timeout_ms
            },
            session_timeout_ms,
            subscription,
            assignment,
        })
    }
}
