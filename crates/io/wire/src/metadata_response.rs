//! Encodes Metadata responses from topics that are encoded already. A broker keeps these between requests, because all
//! topics of a large cluster have tens of megabytes.

use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::protocol::Encodable;
use metadata::proto::{Message as _, TopicAncestry};

use crate::chain::Chain;
use crate::messages::metadata_response::MetadataResponseTopic;
use crate::messages::{ApiKey, MetadataResponse};
use crate::own_tags::ANCESTRY_TAG;
use crate::response::{EncodeError, ResponseFrame, encode_response, frame_size};
use crate::varint;

const API_KEY: i16 = ApiKey::Metadata as i16;
const FLEXIBLE_SINCE: i16 = 9;
/// A smaller topic is copied into the frame, because a write takes only a few slices.
const SHARED_BYTES_MIN: usize = 1_024;

/// The predecessors of a topic, if the request had [`ANCESTRY_TAG`]. A malformed field names none.
#[must_use]
pub fn ancestry_of(topic: &MetadataResponseTopic) -> TopicAncestry {
    let field = topic.unknown_tagged_fields.get(&ANCESTRY_TAG);
    field
        .and_then(|bytes| TopicAncestry::decode(&bytes[..]).ok())
        .unwrap_or_default()
}

/// Encodes one topic for [`encode_metadata_response`].
///
/// # Errors
/// The topic has a field that this version lacks.
pub fn encode_metadata_topic(version: i16, topic: &MetadataResponseTopic) -> Result<Bytes, EncodeError> {
    let encoded = topic.compute_size(version).and_then(|size| {
        let mut bytes = BytesMut::with_capacity(size);
        topic.encode(&mut bytes, version).map(|()| bytes.freeze())
    });
    encoded.map_err(|error| EncodeError::Codec {
        api_key: API_KEY,
        version,
        reason: error.to_string(),
    })
}

/// Encodes `response` with `topics` in place of its own, and without tagged fields.
///
/// # Errors
/// See [`EncodeError`].
pub fn encode_metadata_response(
    version: i16,
    correlation_id: i32,
    mut response: MetadataResponse,
    topics: &[Bytes],
) -> Result<ResponseFrame, EncodeError> {
    response.topics.clear();
    response.unknown_tagged_fields.clear();
    let mut head = encode_response(API_KEY, version, correlation_id, &response)?.to_bytes();
    let tail = head.split_off(head.len() - bytes_after_topics(version));
    let mut chain = Chain::new(head.len() + tail.len());
    // The head ends with the length of an empty array, which is replaced.
    let count = frame_size(API_KEY, topics.len())?;
    if version >= FLEXIBLE_SINCE {
        chain.fields.put(head.slice(..head.len() - 1));
        varint::put(&mut chain.fields, count.unsigned_abs() + 1);
    } else {
        chain.fields.put(head.slice(..head.len() - 4));
        chain.fields.put_i32(count);
    }
    for topic in topics {
        if topic.len() < SHARED_BYTES_MIN {
            chain.fields.put_slice(topic);
        } else {
            chain.put_records(std::slice::from_ref(topic));
        }
    }
    chain.fields.put(tail);
    chain.into_frame(API_KEY)
}

fn bytes_after_topics(version: i16) -> usize {
    let cluster_operations = if (8..=10).contains(&version) { 4 } else { 0 };
    let error_code = if version >= 13 { 2 } else { 0 };
    let tagged_fields = usize::from(version >= FLEXIBLE_SINCE);
    cluster_operations + error_code + tagged_fields
}

#[cfg(test)]
mod tests {
    use kafka_protocol::protocol::Message;

    use super::*;
    use crate::messages::metadata_response::{MetadataResponseBroker, MetadataResponsePartition};

    #[test]
    fn each_version_has_the_bytes_of_the_codec() {
        let topic = |partitions| {
            MetadataResponseTopic::default().with_partitions(vec![MetadataResponsePartition::default(); partitions])
        };
        for version in 0..=MetadataResponse::VERSIONS.max {
            for count in [0, 1, 130] {
                let response = MetadataResponse::default()
                    .with_brokers(vec![MetadataResponseBroker::default().with_port(9092)])
                    .with_topics((0..count).map(topic).collect());
                let topics = response
                    .topics
                    .iter()
                    .map(|topic| encode_metadata_topic(version, topic).unwrap());
                let topics: Vec<_> = topics.collect();
                let expected = encode_response(API_KEY, version, 7, &response).unwrap();
                let frame = encode_metadata_response(version, 7, response, &topics).unwrap();
                assert_eq!(frame.to_bytes(), expected.to_bytes(), "v{version}, {count} topics");
            }
        }
    }
}
