//! The stored values, against the bytes that Apache Kafka 4.4's classes write for the same content.

use std::fmt::Debug;

use bytes::Bytes;

use super::application::*;
use crate::RecordError;
use crate::record::MemberState;
use crate::streams::*;

fn check<Value: Debug + PartialEq>(
    value: &Value,
    encode: fn(&Value) -> Bytes,
    decode: fn(&[u8]) -> Result<Value, RecordError>,
    hex: &str,
) {
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    let kafkas: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
    assert_eq!(encode(value), kafkas);
    assert_eq!(&decode(&kafkas).unwrap(), value);
    for end in 0..kafkas.len() {
        assert!(decode(&kafkas[..end]).is_err(), "cut to {end} bytes");
    }
}

#[test]
fn a_group_and_a_member_are_stored_as_in_kafka() {
    let group = StreamsGroupEpoch {
        epoch: 7,
        metadata_hash: -2,
        validated_topology_epoch: Some(1),
        assignment_configs: [("num.standby.replicas".into(), "1".into())].into(),
        unchanged_since: None,
    };
    let hex = "000000000007fffffffffffffffe02000400000001011902156e756d2e7374616e6462792e7265706c69636173023100";
    check(&group, StreamsGroupEpoch::encode, StreamsGroupEpoch::decode, hex);

    let member = StreamsMemberMetadata {
        instance_id: Some("i".into()),
        rack_id: None,
        client_id: "c".into(),
        client_host: "/h".into(),
        rebalance_timeout_ms: 300,
        topology_epoch: 1,
        process_id: "p".into(),
        endpoint: Some(Endpoint {
            host: "e".into(),
            port: 60_000,
        }),
        client_tags: [("k".into(), "v".into())].into(),
    };
    let hex = "00000269000263032f680000012c000000010270010265ea600002026b02760000";
    check(
        &member,
        StreamsMemberMetadata::encode,
        StreamsMemberMetadata::decode,
        hex,
    );
}

#[test]
fn assignments_are_stored_as_in_kafka() {
    let mut target = tasks(&[0, 2], &[]);
    target.extend(Task::list(Role::Standby, "1", [1]));
    let hex = "0000020230030000000000000002000202310200000001000100";
    check(&target, encode_target_tasks, decode_target_tasks, hex);

    let current = CurrentTasks {
        epoch: 5,
        previous_epoch: 4,
        state: MemberState::Unrevoked,
        assigned: target.into_iter().zip([3, 5, 0]).collect(),
        pending_revocation: tasks(&[1], &[]).into_iter().zip([2]).collect(),
    };
    let hex = "0000000000050000000402020230030000000000000002010009030000000300000005020231020000000100010202300200\
               0000010100050200000002010100";
    check(&current, CurrentTasks::encode, CurrentTasks::decode, hex);
}

#[test]
fn a_topology_is_stored_as_in_kafka() {
    let subtopology = Subtopology {
        changelog_topics: vec![InternalTopic {
            configs: vec![("k".into(), "v".into())],
            ..internal("log", 0)
        }],
        repartition_sink_topics: names(&["out"]),
        repartition_source_topics: vec![InternalTopic {
            replication_factor: 3,
            ..internal("re", 4)
        }],
        copartition_groups: vec![CopartitionGroup {
            source_topics: vec![0],
            source_topic_patterns: Vec::new(),
            repartition_source_topics: vec![0],
        }],
        ..reading("0", &["in"])
    };
    let topology = Topology {
        epoch: 1,
        subtopologies: vec![subtopology],
    };
    let hex = "0000000000010202300203696e0102046c6f6700000000000002026b0276000002046f757402037265000000040003010002\
               02000001020000000000";
    check(&topology, Topology::encode, Topology::decode, hex);
}
