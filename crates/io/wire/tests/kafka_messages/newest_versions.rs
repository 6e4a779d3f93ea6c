//! The fields that the newest versions of other APIs have added, with bytes that were written by hand.

use bytes::Bytes;
use types::Uuid;
use wire::messages::delete_groups_response::DeletableGroupResult;
use wire::messages::describe_log_dirs_response::DescribeLogDirsResult;
use wire::messages::txn_offset_commit_response::{TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic};
use wire::messages::{
    AddRaftVoterRequest, ApiVersionsRequest, DeleteGroupsResponse, DescribeLogDirsResponse, GroupId,
    OffsetCommitRequest, TxnOffsetCommitRequest, TxnOffsetCommitResponse, WriteTxnMarkersRequest,
};
use wire::{decode_body, encode_response};

const TOPIC_ID: Uuid = Uuid::from_bytes([7; 16]);
/// The end of a commit: offset 42 for partition 3.
const OFFSETS: &[u8] = b"\x02\0\0\0\x03\0\0\0\0\0\0\0\x2a\0\0\0\x01\0\0\0\0";

#[test]
fn a_commit_by_topic_id_is_read() {
    let body = Bytes::from([&b"\x02g\0\0\0\x05\x02m\0\x02"[..], TOPIC_ID.as_bytes(), OFFSETS].concat());
    let request: OffsetCommitRequest = decode_body(10, body.clone()).unwrap();
    assert_eq!(request.topics[0].topic_id, TOPIC_ID);
    let partition = &request.topics[0].partitions[0];
    assert_eq!((partition.partition_index, partition.committed_offset), (3, 42));
    for end in 0..body.len() {
        decode_body::<OffsetCommitRequest>(10, body.slice(..end)).unwrap_err();
    }
}

#[test]
fn a_commit_in_a_transaction_names_its_topics_by_id_in_both_directions() {
    let head = b"\x02x\x02g\0\0\0\0\0\0\0\x09\0\x01\0\0\0\x05\x02m\0\x02";
    let body = [&head[..], TOPIC_ID.as_bytes(), OFFSETS].concat();
    let request: TxnOffsetCommitRequest = decode_body(6, body.into()).unwrap();
    let topic = &request.topics[0];
    assert_eq!(request.generation_id_or_member_epoch, 5);
    assert_eq!((topic.topic_id, topic.partitions[0].committed_offset), (TOPIC_ID, 42));

    let topic = TxnOffsetCommitResponseTopic::default()
        .with_topic_id(TOPIC_ID)
        .with_partitions(vec![TxnOffsetCommitResponsePartition::default().with_error_code(3)]);
    let response = TxnOffsetCommitResponse::default().with_topics(vec![topic]);
    let frame = encode_response(28, 6, 0, &response).unwrap().to_bytes();
    assert_eq!(
        frame[9..],
        [&b"\0\0\0\0\x02"[..], TOPIC_ID.as_bytes(), b"\x02\0\0\0\0\0\x03\0\0\0"].concat()
    );
}

#[test]
fn each_marker_keeps_its_transaction_version() {
    let marker = b"\0\0\0\0\0\0\0\x09\0\x01\x01\x02\x02t\x02\0\0\0\x03\0\0\0\0\x04";
    let versions = |version, parts: &[&[u8]]| -> Vec<i8> {
        let request: WriteTxnMarkersRequest = decode_body(version, parts.concat().into()).unwrap();
        request.markers.iter().map(|it| it.transaction_version).collect()
    };
    // The first marker also has an unknown tagged field.
    assert_eq!(
        versions(2, &[&[3], marker, &[2, 1, 5, 1, 9], marker, &[1, 0, 0]]),
        [2, 1]
    );
    assert_eq!(versions(1, &[&[2], marker, &[0, 0]]), [0]);
}

#[test]
fn the_expected_node_is_read() {
    let new: ApiVersionsRequest = decode_body(5, "\x02a\x02b\x02c\0\0\0\x07\0".into()).unwrap();
    assert_eq!((new.cluster_id.as_deref(), new.node_id), (Some("c"), 7));
    let old: ApiVersionsRequest = decode_body(4, "\x02a\x02b\0".into()).unwrap();
    assert_eq!((old.cluster_id, old.node_id), (None, -1));
}

#[test]
fn the_request_for_a_new_voter_is_read_with_ack_when_committed() {
    let body = [&b"\x02c\0\0\0\0\0\0\0\x04"[..], &[0; 16], &[1, 0, 0]].concat();
    let request: AddRaftVoterRequest = decode_body(1, body.into()).unwrap();
    assert_eq!((request.voter_id, request.ack_when_committed), (4, false));
}

#[test]
fn the_error_message_of_a_deleted_group_is_null_by_default() {
    let group = DeletableGroupResult::default()
        .with_group_id(GroupId("g".into()))
        .with_error_code(69);
    let response = DeleteGroupsResponse::default().with_results(vec![group]);
    let frame = encode_response(42, 3, 0, &response).unwrap().to_bytes();
    assert_eq!(&frame[9..], b"\0\0\0\0\x02\x02g\0\x45\0\0\0");
}

#[test]
fn only_version_5_says_that_a_directory_is_cordoned() {
    let directory = DescribeLogDirsResult::default()
        .with_usable_bytes(8)
        .with_is_cordoned(true);
    let response = DescribeLogDirsResponse::default().with_results(vec![directory]);
    let frame = |version| encode_response(35, version, 0, &response).unwrap().to_bytes();
    assert!(frame(4).ends_with(&[8, 0, 0]));
    assert!(frame(5).ends_with(&[8, 1, 0, 0]));
}
