//! Encodes ShareFetch responses whose records reach the socket without a copy (WIRE-3).
//!
//! The codec needs a partition's records in one buffer, and copies them. So this module writes the three structures
//! that contain records, and leaves the others to the codec. All supported versions have the same fields.

use std::collections::BTreeMap;

use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::protocol::{Encodable, HeaderVersion, StrBytes};
use types::{PartitionIndex, TopicId, TopicIdPartition};

use crate::apis::served_api;
use crate::chain::Chain;
use crate::messages::share_fetch_response::PartitionData;
use crate::messages::{ApiKey, ShareFetchResponse};
use crate::response::{EncodeError, ResponseFrame, put_header};
use crate::varint;

/// Enough for the fields of a topic and one of its partitions, with a few ranges of acquired records.
const PARTITION_BYTES: usize = 128;
const NO_TAGGED_FIELDS: u8 = 0;
const NULL_STRING: u8 = 0;

/// The record batches of each partition in offset order, one or more in each slice.
pub type ShareRecords = BTreeMap<TopicIdPartition, Vec<Bytes>>;

/// Encodes `response` with `records` in place of its own. The response, its topics and its partitions get no tagged
/// fields.
///
/// # Errors
/// An unsupported version, or a frame above 2 GiB.
pub fn encode_share_fetch_response(
    version: i16,
    correlation_id: i32,
    response: &ShareFetchResponse,
    records: &ShareRecords,
) -> Result<ResponseFrame, EncodeError> {
    let api_key = ApiKey::ShareFetch as i16;
    if !served_api(api_key).is_some_and(|api| api.serves(version)) {
        return Err(EncodeError::UnsupportedVersion { api_key, version });
    }
    let partitions: usize = response.responses.iter().map(|topic| topic.partitions.len()).sum();
    let mut out = Chain::new((1 + partitions) * PARTITION_BYTES);
    put_header(
        &mut out.fields,
        ShareFetchResponse::header_version(version),
        correlation_id,
    );
    put_body(&mut out, version, response, records).map_err(|error| EncodeError::Codec {
        api_key,
        version,
        reason: error.to_string(),
    })?;
    out.into_frame(api_key)
}

fn put_body(
    out: &mut Chain,
    version: i16,
    response: &ShareFetchResponse,
    records: &ShareRecords,
) -> anyhow::Result<()> {
    out.fields.put_i32(response.throttle_time_ms);
    put_error(&mut out.fields, response.error_code, response.error_message.as_ref())?;
    out.fields.put_i32(response.acquisition_lock_timeout_ms);
    put_length(&mut out.fields, response.responses.len())?;
    for topic in &response.responses {
        out.fields.put_slice(topic.topic_id.as_bytes());
        put_length(&mut out.fields, topic.partitions.len())?;
        for partition in &topic.partitions {
            let batches = records.get(&TopicIdPartition {
                topic_id: TopicId(topic.topic_id),
                partition: PartitionIndex(partition.partition_index),
            });
            put_partition(out, version, partition, batches.map_or(&[], Vec::as_slice))?;
        }
        out.fields.put_u8(NO_TAGGED_FIELDS);
    }
    put_array(&mut out.fields, version, &response.node_endpoints)?;
    out.fields.put_u8(NO_TAGGED_FIELDS);
    Ok(())
}

fn put_partition(out: &mut Chain, version: i16, partition: &PartitionData, batches: &[Bytes]) -> anyhow::Result<()> {
    let fields = &mut out.fields;
    fields.put_i32(partition.partition_index);
    put_error(fields, partition.error_code, partition.error_message.as_ref())?;
    put_error(
        fields,
        partition.acknowledge_error_code,
        partition.acknowledge_error_message.as_ref(),
    )?;
    partition.current_leader.encode(fields, version)?;
    put_length(fields, batches.iter().map(Bytes::len).sum())?;
    out.put_records(batches);
    put_array(&mut out.fields, version, &partition.acquired_records)?;
    out.fields.put_u8(NO_TAGGED_FIELDS);
    Ok(())
}

fn put_error(fields: &mut BytesMut, code: i16, message: Option<&StrBytes>) -> anyhow::Result<()> {
    fields.put_i16(code);
    if let Some(message) = message {
        put_length(fields, message.len())?;
        fields.put_slice(message.as_bytes());
    } else {
        fields.put_u8(NULL_STRING);
    }
    Ok(())
}

fn put_array(fields: &mut BytesMut, version: i16, elements: &[impl Encodable]) -> anyhow::Result<()> {
    put_length(fields, elements.len())?;
    elements.iter().try_for_each(|element| element.encode(fields, version))
}

fn put_length(fields: &mut BytesMut, length: usize) -> anyhow::Result<()> {
    varint::put(fields, i32::try_from(length)?.unsigned_abs() + 1);
    Ok(())
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;
    use crate::encode_response;
    use crate::messages::share_fetch_response::{
        AcquiredRecords, LeaderIdAndEpoch, NodeEndpoint, ShareFetchableTopicResponse,
    };

    #[test]
    fn a_frame_shares_the_slices_of_the_records_and_has_the_bytes_of_a_copy() {
        let slices = vec![Bytes::from(vec![1; 300]), Bytes::new(), Bytes::from(vec![2; 5])];
        let id = TopicIdPartition {
            topic_id: TopicId(Uuid::from_u128(1)),
            partition: PartitionIndex(2),
        };
        let full = PartitionData::default()
            .with_partition_index(id.partition.0)
            .with_error_code(3)
            .with_error_message(Some("fetch".into()))
            .with_acknowledge_error_code(4)
            .with_acknowledge_error_message(Some("acknowledge".into()))
            .with_current_leader(LeaderIdAndEpoch::default().with_leader_id(5))
            .with_records(Some(slices.concat().into()))
            .with_acquired_records(vec![AcquiredRecords::default().with_last_offset(6)]);
        let topic = ShareFetchableTopicResponse::default()
            .with_topic_id(id.topic_id.0)
            .with_partitions(vec![full, PartitionData::default()]);
        let response = ShareFetchResponse::default()
            .with_throttle_time_ms(8)
            .with_error_code(9)
            .with_error_message(Some("session".into()))
            .with_acquisition_lock_timeout_ms(10)
            .with_responses(vec![topic, ShareFetchableTopicResponse::default()])
            .with_node_endpoints(vec![NodeEndpoint::default().with_port(9092)]);
        let records = ShareRecords::from([(id, slices.clone())]);
        let api = served_api(ApiKey::ShareFetch as i16).unwrap();
        for version in api.min..=api.max {
            let frame = encode_share_fetch_response(version, 7, &response, &records).unwrap();
            assert_eq!(frame.chunks.len(), 4);
            assert_eq!(frame.chunks[1].as_ptr(), slices[0].as_ptr());
            assert_eq!(frame.chunks[2].as_ptr(), slices[2].as_ptr());
            let copy = encode_response(api.key, version, 7, &response).unwrap();
            assert_eq!(frame.to_bytes(), copy.to_bytes());
        }
        assert!(encode_share_fetch_response(0, 7, &response, &records).is_err());
    }
}
