//! A share group and the requests of the other kinds of groups.

use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicName};

use super::queue::{Queue, ask, joining};
use crate::group::tests::consumer_groups;
use crate::group::tests::shell::join;
use crate::*;

fn commit(queue: &mut Queue) -> ErrorCode {
    let offset = OffsetToCommit {
        topic: TopicName::new("t"),
        topic_id: None,
        partition: PartitionIndex(0),
        offset: Offset(5),
        leader_epoch: LeaderEpoch(0),
        metadata: None,
    };
    let request = OffsetCommitRequest {
        api_version: 9,
        group_id: "g".into(),
        generation_id: -1,
        member_id: String::new(),
        group_instance_id: None,
        retention_time_ms: -1,
        is_from_tool: false,
        connection: 0,
        origin: crate::CommitOrigin::default(),
        offsets: vec![offset],
    };
    ask!(queue, OffsetCommit, request).partitions[0].error
}

#[test]
fn even_an_empty_share_group_keeps_its_id() {
    let mut queue = Queue::new(&[("t", 1)]);
    queue.visit(&["t"]);
    let written = queue.shell.log.len();
    assert_eq!(commit(&mut queue), ErrorCode::GroupIdNotFound);
    let consumer = ask!(
        queue,
        ConsumerGroupHeartbeat,
        Box::new(consumer_groups::joining("a", &["t"]))
    );
    assert_eq!(consumer.error, ErrorCode::GroupIdNotFound);
    let classic = ask!(queue, JoinGroup, Box::new(join("", "a")));
    assert_eq!(classic.error, ErrorCode::InconsistentGroupProtocol);
    let (group_id, topics) = ("g".into(), Vec::new());
    let deleted = ask!(queue, OffsetDelete, OffsetDeleteRequest { group_id, topics });
    assert_eq!(deleted.error, ErrorCode::GroupIdNotFound);
    assert_eq!(queue.shell.describe().state, GroupState::Dead);
    assert_eq!(queue.shell.log.len(), written);
}

#[test]
fn a_share_group_never_replaces_a_group_with_offsets() {
    let mut queue = Queue::new(&[("t", 1)]);
    assert_eq!(commit(&mut queue), ErrorCode::None);
    assert_eq!(queue.send(&joining("a", &["t"])), Err(ErrorCode::GroupIdNotFound));
    assert_eq!(
        queue.alter(queue.partitions(&[("t", &[0])])),
        Err(ErrorCode::GroupIdNotFound)
    );
    assert_eq!(queue.describe(), Err(ErrorCode::GroupIdNotFound));

    assert_eq!(queue.delete_group(), ErrorCode::None);
    queue.beat(joining("a", &["t"]));
    queue.fail_over();
    assert_eq!(queue.describe().unwrap().state, "Stable");
}

#[test]
fn a_share_group_is_listed_by_type_and_state() {
    let mut queue = Queue::new(&[("t", 1)]);
    queue.beat(joining("a", &["t"]));
    let mut list = |kind: &str, state: &str| {
        let (types, states) = (vec![kind.to_owned()], vec![state.to_owned()]);
        ask!(queue, ListGroups, ListGroupsRequest { states, types }).groups
    };
    let listed = ListedGroup {
        group_id: "g".into(),
        protocol_type: "share".into(),
        state: "Stable",
        group_type: "share",
    };
    assert_eq!(list("Share", "stable"), [listed]);
    assert_eq!(list("share", "Empty"), []);
    assert_eq!(list("consumer", "Stable"), []);
}
