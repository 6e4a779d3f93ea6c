//! API versions that Kafka 4.4 has and the codec (`kafka-protocol`) lacks. Their bytes are converted to or from the
//! newest version that the codec has.
//!
//! BEYOND-1: the length fields of a message are valid before its conversion. The module `decode_guard` has already
//! checked each request against the schema of its original version, and responses come from the codec. The conversion
//! still checks the lengths, and returns an error instead of panicking.
//!
//! | API | version | what the version adds | how the addition is converted |
//! | --- | --- | --- | --- |
//! | ListOffsets | 11 | another special timestamp | none needed |
//! | OffsetCommit, OffsetFetch (requests) | 10 | topic ids | encoded as topic names, see [`topic_reference`] |
//! | ApiVersions | 5 | the cluster and node that the client expects (KIP-1242) | removed, see [`expected_node`] |
//! | DescribeLogDirs | 5 | whether a directory is cordoned | a tagged field, see [`mark_cordoned`] |
//! | DeleteGroups | 3 | an error message for each group | always null |
//! | AddRaftVoter | 1 | `ack_when_committed` | removed, because Klamm always responds after the commit |
//! | WriteTxnMarkers | 2 | transaction versions (KIP-1228) | tagged fields, see [`marker_transaction_version`] |
//! | TxnOffsetCommit | 6 | topic ids (KIP-1319) | encoded as topic names, and restored in the response |

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages::TopicName;
use kafka_protocol::messages::describe_log_dirs_response::DescribeLogDirsResult;
use kafka_protocol::messages::write_txn_markers_request::WritableTxnMarker;
use types::{TopicId, Uuid};

use crate::messages::ApiKey;
use crate::varint;

/// The size of the fields before the metrics in a PushTelemetry request: the client instance id, the subscription id,
/// `terminating`, and the compression type.
const BEFORE_METRICS: usize = 16 + 4 + 1 + 1;

/// The prefix of a topic name that encodes a topic id. For some requests the codec (`kafka-protocol`) has no topic id
/// field, so the id is passed in the name field. Real topic names can't contain this character.
const ID_MARK: char = '\0';

/// The codec has no field for a WriteTxnMarkers marker's transaction version, so this tagged field carries it.
const TRANSACTION_VERSION_TAG: u16 = 10_000;

/// The codec has no field for whether a log directory is cordoned, so this tagged field carries it.
const CORDONED_TAG: u16 = 10_000;

/// A topic, by name or by id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TopicReference<'a> {
    /// The request identifies the topic by its name.
    Name(&'a str),
    /// The request identifies the topic by its topic id.
    Id(TopicId),
}

/// Decodes a request's topic name. In API versions that `kafka-protocol` lacks, the name may encode a topic id.
#[must_use]
pub fn topic_reference(name: &TopicName) -> TopicReference<'_> {
    let text = name.0.as_str();
    let id = text.strip_prefix(ID_MARK).and_then(|id| Uuid::parse_str(id).ok());
    id.map_or(TopicReference::Name(text), |id| TopicReference::Id(TopicId(id)))
}

/// The transaction version of a marker in a decoded WriteTxnMarkers request. It is 0 if the request has version 1.
#[must_use]
pub fn marker_transaction_version(marker: &WritableTxnMarker) -> i8 {
    let field = marker.unknown_tagged_fields.get(&i32::from(TRANSACTION_VERSION_TAG));
    field
        .and_then(|field| field.first())
        .map_or(0, |version| version.cast_signed())
}

/// Marks a directory of a DescribeLogDirs response as cordoned, if the response's `version` can say so.
pub fn mark_cordoned(directory: &mut DescribeLogDirsResult, version: i16) {
    if version >= 5 {
        directory
            .unknown_tagged_fields
            .insert(CORDONED_TAG.into(), Bytes::new());
    }
}

fn name_of(id: Uuid) -> String {
    format!("{ID_MARK}{}", id.as_simple())
}

/// The version that the codec (`kafka-protocol`) uses for this API version. It is lower if the codec lacks the version.
pub fn codec_version(api_key: i16, version: i16) -> i16 {
    match (ApiKey::try_from(api_key), version) {
        (Ok(ApiKey::ListOffsets), 11) => 10,
        (Ok(ApiKey::ApiVersions), 5) => 4,
        (Ok(ApiKey::DescribeLogDirs), 5) => 4,
        (Ok(ApiKey::DeleteGroups), 3) => 2,
        (Ok(ApiKey::AddRaftVoter), 1) => 0,
        (Ok(ApiKey::WriteTxnMarkers), 2) => 1,
        (Ok(ApiKey::TxnOffsetCommit), 6) => 5,
        _ => version,
    }
}

/// Like [`codec_version`], for requests. For two APIs, the codec has fewer versions of the request than of the
/// response.
pub(crate) fn request_codec_version(api_key: i16, version: i16) -> i16 {
    match (ApiKey::try_from(api_key), version) {
        (Ok(ApiKey::OffsetCommit | ApiKey::OffsetFetch), 10) => 9,
        _ => codec_version(api_key, version),
    }
}

/// Replaces null metrics in a PushTelemetry request by empty bytes, because clients without metrics may send either
/// form. This runs before the module `decode_guard` checks the request against its schema. Any other request is
/// returned without a copy.
pub(crate) fn without_null_metrics(api_key: i16, body: Bytes) -> Bytes {
    let is_null = api_key == ApiKey::PushTelemetry as i16 && body.get(BEFORE_METRICS) == Some(&0);
    if !is_null {
        return body;
    }
    let mut empty = BytesMut::from(&body[..]);
    if let Some(length) = empty.get_mut(BEFORE_METRICS) {
        *length = 1;
    }
    empty.freeze()
}

/// Converts a request body to the newest version that the codec has. `None` if the body is truncated.
pub(crate) fn request_for_codec(api_key: i16, version: i16, body: Bytes) -> Option<Bytes> {
    match (ApiKey::try_from(api_key), version) {
        (Ok(ApiKey::OffsetCommit), 10) => Rewrite::of(body, |body| {
            body.string()?;
            body.copy(4)?;
            body.string()?;
            body.string()?;
            body.array(Rewrite::topic_with_offsets)?;
            body.rest()
        }),
        (Ok(ApiKey::TxnOffsetCommit), 6) => Rewrite::of(body, |body| {
            body.string()?;
            body.string()?;
            body.copy(8 + 2 + 4)?;
            body.string()?;
            body.string()?;
            body.array(Rewrite::topic_with_offsets)?;
            body.rest()
        }),
        (Ok(ApiKey::WriteTxnMarkers), 2) => Rewrite::of(body, |body| {
            body.array(Rewrite::marker)?;
            body.rest()
        }),
        (Ok(ApiKey::OffsetFetch), 10) => Rewrite::of(body, |body| {
            body.array(|group| {
                group.string()?;
                group.string()?;
                group.copy(4)?;
                group.array(|topic| {
                    topic.id_to_name()?;
                    topic.array(|partition| partition.copy(4))?;
                    topic.tags()
                })?;
                group.tags()
            })?;
            body.rest()
        }),
        // Removes the field `ack_when_committed`, because Klamm always responds after the commit.
        (Ok(ApiKey::AddRaftVoter), 1) => Rewrite::of(body, |body| {
            body.string()?;
            body.copy(4 + 4 + 16)?;
            body.array(|listener| {
                listener.string()?;
                listener.string()?;
                listener.copy(2)?;
                listener.tags()
            })?;
            body.skip(1)?;
            body.rest()
        }),
        (Ok(ApiKey::ApiVersions), 5) => Rewrite::of(body, |body| {
            body.string()?;
            body.string()?;
            body.skip_string()?;
            body.skip(4)?;
            body.rest()
        }),
        _ => Some(body),
    }
}

/// The cluster id and node id that the client expects to reach, from an ApiVersions request of v5 or later. Returns
/// `(None, -1)` if the request doesn't contain these ids.
#[must_use]
pub fn expected_node(version: i16, body: &Bytes) -> (Option<String>, i32) {
    let mut expected = (None, -1);
    if version >= 5 {
        let _ = Rewrite::of(body.clone(), |body| {
            body.string()?;
            body.string()?;
            let cluster = body.read_string()?;
            let node = body.left.try_get_i32().ok()?;
            expected = (cluster, node);
            Some(())
        });
    }
    expected
}

/// Converts a response body from the version that the codec has encoded to the `version` that the client requested.
/// `None` if the body is invalid.
pub(crate) fn response_from_codec(api_key: i16, version: i16, body: Bytes) -> Option<Bytes> {
    match (ApiKey::try_from(api_key), version) {
        (Ok(ApiKey::DescribeLogDirs), 5) => Rewrite::of(body, |body| {
            body.copy(4 + 2)?;
            body.array(|directory| {
                directory.copy(2)?;
                directory.string()?;
                directory.array(|topic| {
                    topic.string()?;
                    topic.array(|partition| {
                        partition.copy(4 + 8 + 8 + 1)?;
                        partition.tags()
                    })?;
                    topic.tags()
                })?;
                directory.copy(8 + 8)?;
                directory.tag_to_flag(CORDONED_TAG)
            })?;
            body.rest()
        }),
        (Ok(ApiKey::TxnOffsetCommit), 6) => Rewrite::of(body, |body| {
            body.copy(4)?;
            body.array(|topic| {
                topic.name_to_id()?;
                topic.array(|partition| {
                    partition.copy(4 + 2)?;
                    partition.tags()
                })?;
                topic.tags()
            })?;
            body.rest()
        }),
        (Ok(ApiKey::DeleteGroups), 3) => Rewrite::of(body, |body| {
            body.copy(4)?;
            body.array(|group| {
                group.string()?;
                group.copy(2)?;
                // Adds the group's error message, which is always null.
                group.written.put_u8(0);
                group.tags()
            })?;
            body.rest()
        }),
        _ => Some(body),
    }
}

/// Converts an encoded message to another version by copying it field by field. It supports only flexible versions
/// (KIP-482).
struct Rewrite {
    left: Bytes,
    written: BytesMut,
}

impl Rewrite {
    fn of(body: Bytes, rewrite: impl FnOnce(&mut Self) -> Option<()>) -> Option<Bytes> {
        let mut this = Self {
            written: BytesMut::with_capacity(body.len() + 64),
            left: body,
        };
        rewrite(&mut this)?;
        Some(this.written.freeze())
    }

    fn take(&mut self, count: usize) -> Option<Bytes> {
        (count <= self.left.len()).then(|| self.left.split_to(count))
    }

    fn copy(&mut self, count: usize) -> Option<()> {
        let taken = self.take(count)?;
        self.written.put(taken);
        Some(())
    }

    fn skip(&mut self, count: usize) -> Option<()> {
        self.take(count).map(drop)
    }

    fn rest(&mut self) -> Option<()> {
        self.copy(self.left.len())
    }

    /// Copies a varint, and returns its value.
    fn varint(&mut self) -> Option<u32> {
        let value = varint::get(&mut self.left)?;
        varint::put(&mut self.written, value);
        Some(value)
    }

    /// Copies a compact string or compact bytes, which may be null.
    fn string(&mut self) -> Option<()> {
        let length = self.varint()?;
        self.copy(length.saturating_sub(1) as usize)
    }

    fn skip_string(&mut self) -> Option<()> {
        let length = varint::get(&mut self.left)?;
        self.skip(length.saturating_sub(1) as usize)
    }

    fn read_string(&mut self) -> Option<Option<String>> {
        match varint::get(&mut self.left)?.checked_sub(1) {
            None => Some(None),
            Some(length) => {
                let text = self.take(length as usize)?;
                Some(Some(std::str::from_utf8(&text).ok()?.to_owned()))
            }
        }
    }

    fn id_to_name(&mut self) -> Option<()> {
        let id = self.take(16)?;
        let name = name_of(Uuid::from_slice(&id).ok()?);
        varint::put(&mut self.written, u32::try_from(name.len()).ok()?.saturating_add(1));
        self.written.put_slice(name.as_bytes());
        Some(())
    }

    fn name_to_id(&mut self) -> Option<()> {
        let name = self.read_string()??;
        let id = Uuid::parse_str(name.strip_prefix(ID_MARK)?).ok()?;
        self.written.put_slice(id.as_bytes());
        Some(())
    }

    /// Copies a topic of an OffsetCommit or TxnOffsetCommit request. Replaces its topic id by a name that encodes the
    /// id (see `ID_MARK`).
    fn topic_with_offsets(&mut self) -> Option<()> {
        self.id_to_name()?;
        self.array(|partition| {
            partition.copy(4 + 8 + 4)?;
            partition.string()?;
            partition.tags()
        })?;
        self.tags()
    }

    /// Copies a marker of WriteTxnMarkers, and moves its transaction version into its only tagged field.
    fn marker(&mut self) -> Option<()> {
        self.copy(8 + 2 + 1)?;
        self.array(|topic| {
            topic.string()?;
            topic.array(|partition| partition.copy(4))?;
            topic.tags()
        })?;
        self.copy(4)?;
        varint::put(&mut self.written, 1);
        varint::put(&mut self.written, TRANSACTION_VERSION_TAG.into());
        varint::put(&mut self.written, 1);
        self.copy(1)?;
        let end = self.written.len();
        self.tags()?;
        self.written.truncate(end);
        Some(())
    }

    /// Replaces a structure's tagged fields by a last field that says whether `tag` was among them.
    fn tag_to_flag(&mut self, tag: u16) -> Option<()> {
        let mut is_set = false;
        for _ in 0..varint::get(&mut self.left)? {
            is_set |= varint::get(&mut self.left)? == u32::from(tag);
            let length = varint::get(&mut self.left)?;
            self.skip(length as usize)?;
        }
        self.written.put_slice(&[is_set.into(), 0]);
        Some(())
    }

    /// Copies a compact array, which may be null. `element` copies each element.
    fn array(&mut self, mut element: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
        let count = self.varint()?;
        (1..count).try_for_each(|_| element(self))
    }

    fn tags(&mut self) -> Option<()> {
        let count = self.varint()?;
        for _ in 0..count {
            let _tag = self.varint()?;
            let length = self.varint()?;
            self.copy(length as usize)?;
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::add_raft_voter_request::Listener as AddRaftVoterListener;
    use kafka_protocol::messages::delete_groups_response::DeletableGroupResult;
    use kafka_protocol::messages::describe_log_dirs_response::{
        DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
    };
    use kafka_protocol::messages::txn_offset_commit_response::{
        TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
    };
    use kafka_protocol::messages::{
        AddRaftVoterRequest, DeleteGroupsResponse, DescribeLogDirsResponse, GroupId, OffsetCommitRequest,
        PushTelemetryRequest, TxnOffsetCommitRequest, TxnOffsetCommitResponse, WriteTxnMarkersRequest,
    };
    use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};

    use super::*;

    fn text(text: &'static str) -> StrBytes {
        StrBytes::from_static_str(text)
    }

    #[test]
    fn a_commit_by_topic_id_is_read() {
        let id = Uuid::from_u128(7);
        let mut body = BytesMut::new();
        body.put_slice(b"\x02g\0\0\0\x05\x02m\0\x02");
        body.put_slice(id.as_bytes());
        body.put_slice(b"\x02\0\0\0\x03\0\0\0\0\0\0\0\x2a\0\0\0\x01\0\0\0\0");
        let body = body.freeze();
        let mut rewritten = request_for_codec(8, 10, body.clone()).unwrap();
        let request = OffsetCommitRequest::decode(&mut rewritten, 9).unwrap();
        assert!(rewritten.is_empty());
        assert_eq!(
            topic_reference(&request.topics[0].name),
            TopicReference::Id(TopicId(id))
        );
        let partition = &request.topics[0].partitions[0];
        assert_eq!((partition.partition_index, partition.committed_offset), (3, 42));
        for end in 0..body.len() - 1 {
            assert!(request_for_codec(8, 10, body.slice(..end)).is_none(), "cut at {end}");
        }
    }

    #[test]
    fn a_commit_in_a_transaction_names_its_topics_by_id_in_both_directions() {
        let head = b"\x02x\x02g\0\0\0\0\0\0\0\x09\0\x01\0\0\0\x05\x02m\0\x02";
        let offsets = b"\x02\0\0\0\x03\0\0\0\0\0\0\0\x2a\0\0\0\x01\0\0\0\0";
        let body = [&head[..], &[7; 16], offsets].concat();
        let request: TxnOffsetCommitRequest = crate::decode_body(6, body.into()).unwrap();
        let topic = &request.topics[0];
        assert_eq!(
            topic_reference(&topic.name),
            TopicReference::Id(TopicId(Uuid::from_bytes([7; 16])))
        );
        assert_eq!((request.generation_id, topic.partitions[0].committed_offset), (5, 42));

        let topic = TxnOffsetCommitResponseTopic::default()
            .with_name(topic.name.clone())
            .with_partitions(vec![TxnOffsetCommitResponsePartition::default().with_error_code(3)]);
        let response = TxnOffsetCommitResponse::default().with_topics(vec![topic]);
        let frame = crate::encode_response(28, 6, 0, &response).unwrap().to_bytes();
        assert_eq!(
            frame[9..],
            [&b"\0\0\0\0\x02"[..], &[7; 16], b"\x02\0\0\0\0\0\x03\0\0\0"].concat()
        );
    }

    #[test]
    fn each_marker_keeps_its_transaction_version() {
        let marker = b"\0\0\0\0\0\0\0\x09\0\x01\x01\x02\x02t\x02\0\0\0\x03\0\0\0\0\x04";
        let versions = |version, parts: &[&[u8]]| -> Vec<i8> {
            let request: WriteTxnMarkersRequest = crate::decode_body(version, parts.concat().into()).unwrap();
            request.markers.iter().map(marker_transaction_version).collect()
        };
        // The first marker also has an unknown tagged field.
        assert_eq!(
            versions(2, &[&[3], marker, &[2, 1, 5, 1, 9], marker, &[1, 0, 0]]),
            [2, 1]
        );
        assert_eq!(versions(1, &[&[2], marker, &[0, 0]]), [0]);
    }

    #[test]
    fn an_ordinary_name_is_not_taken_for_an_id() {
        assert_eq!(topic_reference(&TopicName(text("t"))), TopicReference::Name("t"));
        assert_eq!(topic_reference(&TopicName(text(""))), TopicReference::Name(""));
    }

    #[test]
    fn the_expected_node_is_read_and_removed() {
        let body = Bytes::from_static(b"\x02a\x02b\x02c\0\0\0\x07\0");
        assert_eq!(expected_node(5, &body), (Some("c".to_owned()), 7));
        assert_eq!(expected_node(4, &body), (None, -1));
        assert_eq!(
            request_for_codec(18, 5, body).unwrap(),
            Bytes::from_static(b"\x02a\x02b\0")
        );
    }

    #[test]
    fn null_metrics_become_empty_ones() {
        let push = |metrics: &[u8]| {
            let head = [&[7; 16][..], &[0, 0, 0, 9], &[1, 0]].concat();
            let body = Bytes::from([&head, metrics, &[0]].concat());
            crate::decode_body::<PushTelemetryRequest>(0, body).unwrap()
        };
        let null = push(&[0]);
        assert!(null.terminating && null.metrics.is_empty());
        assert_eq!(null, push(&[1]));
        assert_eq!(push(&[2, 0]).metrics, Bytes::from_static(&[0]));
    }

    #[test]
    fn ack_when_committed_is_removed_from_the_request_for_a_new_voter() {
        let listener = AddRaftVoterListener::default()
            .with_name(text("CONTROLLER"))
            .with_host(text("h"))
            .with_port(9093);
        let request = AddRaftVoterRequest::default()
            .with_cluster_id(Some(text("c")))
            .with_voter_id(4)
            .with_listeners(vec![listener]);
        let mut body = BytesMut::new();
        request.encode(&mut body, 0).unwrap();
        // Turn the version 0 body into version 1, by inserting `ack_when_committed` before the final byte, which is the
        // count of tagged fields.
        let end = body.split_off(body.len() - 1);
        body.put_u8(0);
        body.unsplit(end);
        let mut rewritten = request_for_codec(80, 1, body.freeze()).unwrap();
        assert_eq!(AddRaftVoterRequest::decode(&mut rewritten, 0).unwrap(), request);
        assert!(rewritten.is_empty());
    }

    #[test]
    fn responses_get_the_fields_that_the_codec_lacks() {
        let group = DeletableGroupResult::default()
            .with_group_id(GroupId(text("g")))
            .with_error_code(69);
        let mut body = BytesMut::new();
        DeleteGroupsResponse::default()
            .with_results(vec![group])
            .encode(&mut body, 2)
            .unwrap();
        let rewritten = response_from_codec(42, 3, body.freeze()).unwrap();
        assert_eq!(&rewritten[..], b"\0\0\0\0\x02\x02g\0\x45\0\0\0");

        let partition = DescribeLogDirsPartition::default().with_partition_size(5);
        let topic = DescribeLogDirsTopic::default()
            .with_name(TopicName(text("t")))
            .with_partitions(vec![partition]);
        let directory = DescribeLogDirsResult::default()
            .with_log_dir(text("/d"))
            .with_topics(vec![topic])
            .with_total_bytes(9)
            .with_usable_bytes(8);
        let mut response = DescribeLogDirsResponse::default().with_results(vec![directory]);
        let mut body = BytesMut::new();
        response.encode(&mut body, 4).unwrap();
        let old = body.freeze();
        let rewritten = response_from_codec(35, 5, old.clone()).unwrap();
        assert_eq!(rewritten.len(), old.len() + 1);
        assert!(rewritten.ends_with(b"\0\0\0\0\0\0\0\x08\0\0\0"));

        mark_cordoned(&mut response.results[0], 5);
        let mut body = BytesMut::new();
        response.encode(&mut body, 4).unwrap();
        let cordoned = response_from_codec(35, 5, body.freeze()).unwrap();
        assert!(cordoned.ends_with(b"\0\0\0\0\0\0\0\x08\x01\0\0"));
    }
}
