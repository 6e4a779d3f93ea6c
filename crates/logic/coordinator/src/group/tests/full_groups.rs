//! Consumer groups with the maximum number of members.

use types::ErrorCode;

use super::consumer_groups::{Group, heartbeat, joining};
use super::shell::{Shell, join};
use crate::*;

const LIMIT: i32 = 3;

fn static_joining(member_id: &str, instance: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        instance_id: Some(instance.into()),
        ..joining(member_id, &["t"])
    }
}

/// A group at its size limit, with the static members `i0`, `i1` and `i2`.
fn full() -> Group {
    let mut group = Group::new(&[("t", 3)]);
    group.shell = Shell::new(GroupConfig {
        consumer_max_size: LIMIT,
        ..GroupConfig::default()
    });
    group.shell.cluster = group.cluster.clone();
    for at in 0..LIMIT {
        let joined = group.send(&static_joining(&format!("m{at}"), &format!("i{at}")));
        assert_eq!(joined.error, ErrorCode::None);
    }
    group
}

#[test]
fn all_static_members_of_a_full_group_restart_one_after_the_other() {
    let mut group = full();
    for at in 0..LIMIT {
        let (old, instance) = (format!("m{at}"), format!("i{at}"));
        let early = group.send(&static_joining("early", &instance));
        assert_eq!(early.error, ErrorCode::UnreleasedInstanceId);
        let leaving = ConsumerGroupHeartbeatRequest {
            instance_id: Some(instance.clone()),
            ..heartbeat(&old, -2)
        };
        assert_eq!(group.send(&leaving).error, ErrorCode::None);
        let back = group.send(&static_joining(&format!("n{at}"), &instance));
        assert_eq!(back.error, ErrorCode::None);
        assert_eq!(group.describe().members.len(), 3);
    }
}

#[test]
fn a_full_group_has_no_room_for_others() {
    let mut group = full();
    let leaving = ConsumerGroupHeartbeatRequest {
        instance_id: Some("i0".into()),
        ..heartbeat("m0", -2)
    };
    assert_eq!(group.send(&leaving).error, ErrorCode::None);
    for newcomer in [joining("x", &["t"]), static_joining("x", "other")] {
        assert_eq!(group.send(&newcomer).error, ErrorCode::GroupMaxSizeReached);
    }
    let token = group.shell.join(join("", "classic"));
    assert_eq!(group.shell.joined(token).error, ErrorCode::GroupMaxSizeReached);
}

#[test]
fn a_static_member_comes_back_to_a_full_group_with_the_classic_protocol() {
    let mut group = full();
    for fresh in ["c1", "c2"] {
        let back = JoinGroupRequest {
            group_instance_id: Some("i0".into()),
            ..join("", fresh)
        };
        let token = group.shell.join(back);
        assert_eq!(group.shell.joined(token).error, ErrorCode::None);
        assert_eq!(group.describe().members.len(), 3);
    }
}

#[test]
fn only_new_members_need_memory() {
    let consumers = full().shell.shard;
    let growth = |request| consumers.growth(&GroupRequest::ConsumerGroupHeartbeat(Box::new(request)));
    assert!(growth(static_joining("m0", "i0")).is_none());
    assert!(growth(static_joining("restarted", "i0")).is_none());
    let new = growth(joining("new", &["t"])).unwrap();
    assert!(new.is_known && new.memory.entries == 0);
    assert!((1..consumers.memory().members / 3).contains(&new.memory.members));

    let classic = Shell::stable(GroupConfig::default(), &["a"]).shard;
    let grows = |request| classic.growth(&GroupRequest::JoinGroup(Box::new(request))).is_some();
    assert_eq!([join("a", "b"), join("", "b")].map(grows), [false, true]);
}
