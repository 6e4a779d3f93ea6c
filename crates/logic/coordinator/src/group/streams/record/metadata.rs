//! The values that describe a streams group and its members.

use std::collections::BTreeMap;

use bytes::Bytes;
use types::TimestampMs;

use super::fields::{end, list, pair, put_list, put_pair, text, value};
use crate::encoding::{RecordError, Writer};
use crate::group::record::UNCHANGED_SINCE_TAG;

const VALIDATED_EPOCH_TAG: u32 = 0;
const CONFIGS_TAG: u32 = 1;

/// `StreamsGroupMetadataValue`: the group's epoch, and what it was raised for. The tagged fields of Kafka's plugin for
/// topology descriptions are skipped.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamsGroupEpoch {
    /// The group epoch.
    pub epoch: i32,
    /// The hash of the metadata of the topology's topics.
    pub metadata_hash: i64,
    /// The epoch of the topology, if all its topics exist with the right partition counts.
    pub validated_topology_epoch: Option<i32>,
    /// The settings of the assignor.
    pub assignment_configs: BTreeMap<String, String>,
    /// When a check for expired offsets first found offsets that no member of this epoch needs.
    pub unchanged_since: Option<TimestampMs>,
}

/// The address at which an instance of the application answers interactive queries (`application.server`).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint {
    /// The host.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// `StreamsGroupMemberMetadataValue`: what a member has reported about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamsMemberMetadata {
    /// `group.instance.id` of a static member.
    pub instance_id: Option<String>,
    /// `client.rack`
    pub rack_id: Option<String>,
    /// The client id from the request's header.
    pub client_id: String,
    /// The client's address in Kafka's format, for example `/127.0.0.1`.
    pub client_host: String,
    /// How long the member may take to revoke tasks, in milliseconds.
    pub rebalance_timeout_ms: i32,
    /// The epoch of the topology that the member joined with.
    pub topology_epoch: i32,
    /// Identifies the instance of the application. Its members are threads, and share one state directory.
    pub process_id: String,
    /// The instance's address for interactive queries.
    pub endpoint: Option<Endpoint>,
    /// The `client.tag.*` settings.
    pub client_tags: BTreeMap<String, String>,
}

impl StreamsGroupEpoch {
    /// Decodes the record's value.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let mut reader = value(bytes)?;
        let (epoch, metadata_hash) = (reader.i32()?, reader.i64()?);
        let (mut validated, mut configs) = (Ok(-1), Ok(BTreeMap::new()));
        let mut unchanged_since = None;
        reader.tags(|tag, field| match tag {
            UNCHANGED_SINCE_TAG => unchanged_since = field.i64().ok().map(TimestampMs),
            VALIDATED_EPOCH_TAG => validated = field.i32(),
            CONFIGS_TAG => {
                let count = field.nullable_count(1);
                configs = count.and_then(|count| (0..count.unwrap_or(0)).map(|_| pair(field)).collect());
            }
            _ => {}
        })?;
        Ok(Self {
            epoch,
            metadata_hash,
            validated_topology_epoch: Some(validated?).filter(|epoch| *epoch >= 0),
            assignment_configs: configs?,
            unchanged_since,
        })
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let validated = self.validated_topology_epoch;
        let validated = validated.map(|epoch| (VALIDATED_EPOCH_TAG, Writer::structure().i32(epoch).finish()));
        let configs = put_list(Writer::structure(), &self.assignment_configs, put_pair).finish();
        let since = self
            .unchanged_since
            .map(|since| (UNCHANGED_SINCE_TAG, Writer::structure().i64(since.0).finish()));
        let tags: Vec<_> = validated
            .into_iter()
            .chain([(CONFIGS_TAG, configs)])
            .chain(since)
            .collect();
        let writer = Writer::flexible(0).i32(self.epoch).i64(self.metadata_hash);
        writer.tags(&tags).finish()
    }
}

impl StreamsMemberMetadata {
    /// Decodes the record's value.
    ///
    /// # Errors
    /// The value has an unknown version, or is malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let reader = &mut value(bytes)?;
        let metadata = Self {
            instance_id: reader.nullable_string()?.map(str::to_owned),
            rack_id: reader.nullable_string()?.map(str::to_owned),
            client_id: text(reader)?,
            client_host: text(reader)?,
            rebalance_timeout_ms: reader.i32()?,
            topology_epoch: reader.i32()?,
            process_id: text(reader)?,
            endpoint: if reader.i8()? < 0 {
                None
            } else {
                let (host, port) = (text(reader)?, reader.i16()?.cast_unsigned());
                end(reader)?;
                Some(Endpoint { host, port })
            },
            client_tags: list(reader, pair)?,
        };
        end(reader)?;
        Ok(metadata)
    }

    /// Encodes the record's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let writer = Writer::flexible(0)
            .nullable_string(self.instance_id.as_deref())
            .nullable_string(self.rack_id.as_deref())
            .string(&self.client_id)
            .string(&self.client_host)
            .i32(self.rebalance_timeout_ms)
            .i32(self.topology_epoch)
            .string(&self.process_id);
        let writer = match &self.endpoint {
            Some(Endpoint { host, port }) => writer.i8(1).string(host).i16(port.cast_signed()).tags(&[]),
            None => writer.i8(-1),
        };
        put_list(writer, &self.client_tags, put_pair).tags(&[]).finish()
    }
}
