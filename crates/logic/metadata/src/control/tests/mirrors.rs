//! Mirrors: their topics, epochs, stops and ACLs.

use bytes::Bytes;
use types::{BrokerId, ErrorCode, LeaderEpoch, PartitionIndex, TopicIdPartition};

use super::cluster::{Cluster, code};
use crate::proto::change_mirror_request::Change;
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;
use crate::proto::{self, ControlResponse, MirrorState};
use crate::{ConfigResource, MetadataImage, Mirroring};

const SOURCE_ID: Bytes = Bytes::from_static(&[7; 16]);

fn version(cluster: &Cluster) -> i64 {
    cluster.image.mirror("old").map_or(0, |mirror| mirror.version)
}

fn change_at(cluster: &mut Cluster, version: i64, change: Change) -> ControlResponse {
    let (name, change) = ("old".to_owned(), Some(change));
    cluster.request(Request::ChangeMirror(proto::ChangeMirrorRequest {
        name,
        version,
        change,
    }))
}

fn change(cluster: &mut Cluster, change: Change) -> ErrorCode {
    code(change_at(cluster, version(cluster), change).error_code)
}

fn creation() -> Change {
    let password = proto::MirrorSetting {
        key: "sasl.password".to_owned(),
        value: "hunter2".to_owned(),
    };
    Change::Create(proto::MirrorSource {
        cluster_id: "village".to_owned(),
        settings: vec![password],
    })
}

fn copy_of(name: &str, source_epochs: &[i32], adopts: bool) -> Change {
    let topic = proto::CopiedTopic {
        name: name.to_owned(),
        source_topic_id: SOURCE_ID,
        source_epochs: source_epochs.to_vec(),
        replication_factor: 3,
        ..Default::default()
    };
    Change::CopyTopics(proto::CopyTopics {
        topics: vec![topic],
        adopts,
    })
}

/// Whether the topic was copied.
fn copy(cluster: &mut Cluster, name: &str, source_epochs: &[i32], adopts: bool) -> bool {
    match change_at(cluster, version(cluster), copy_of(name, source_epochs, adopts)).response {
        Some(Response::ChangeMirror(response)) => response.refused.is_empty(),
        other => panic!("{other:?}"),
    }
}

fn set_state(cluster: &mut Cluster, state: MirrorState) {
    let set = proto::SetMirrorState {
        topic_ids: vec![SOURCE_ID],
        state: state.into(),
    };
    assert_eq!(change(cluster, Change::SetState(set)), ErrorCode::None);
}

fn stop(cluster: &mut Cluster, stop_offsets: &[i64], force: bool) -> ErrorCode {
    let topics = vec![proto::StoppedTopic {
        topic_id: SOURCE_ID,
        stop_offsets: stop_offsets.to_vec(),
    }];
    change(
        cluster,
        Change::Stop(proto::StopTopics {
            pattern: String::new(),
            topics,
            force,
        }),
    )
}

/// Three brokers that mirror `orders`, whose source is in epoch 50.
fn mirroring() -> (Cluster, TopicIdPartition) {
    let mut cluster = Cluster::with_brokers(3, 2);
    assert_eq!(change(&mut cluster, creation()), ErrorCode::None);
    assert_eq!(change(&mut cluster, Change::Start(String::new())), ErrorCode::None);
    assert!(copy(&mut cluster, "orders", &[50], false));
    let (topic_id, partition) = (cluster.image.topic("orders").unwrap().id, PartitionIndex(0));
    (cluster, TopicIdPartition { topic_id, partition })
}

#[test]
fn a_group_gets_the_changes_of_the_source_and_keeps_its_own_settings() {
    let (mut cluster, _) = mirroring();
    cluster.set_config(proto::ConfigResourceType::Group, "g", "b", Some("own"));
    let before = version(&cluster);
    for (source, expected) in [("a=1 b=1", "1 own"), ("a=2 b=1", "2 own"), ("", "own")] {
        let pairs = source.split(' ').filter_map(|pair| pair.split_once('='));
        let settings = pairs.map(|(key, value)| proto::MirrorSetting {
            key: key.to_owned(),
            value: value.to_owned(),
        });
        let groups = vec![proto::MirrorGroup {
            name: "g".to_owned(),
            settings: settings.collect(),
        }];
        assert_eq!(
            change(&mut cluster, Change::CopyGroups(proto::CopyGroups { groups })),
            ErrorCode::None
        );
        let configs = cluster.image.config(&ConfigResource::Group("g".to_owned()));
        assert_eq!(Vec::from_iter(configs.values().cloned()).join(" "), expected);
    }
    assert_eq!(version(&cluster), before);
}

#[test]
fn a_copied_topic_has_the_id_of_its_source_and_higher_epochs() {
    let (mut cluster, id) = mirroring();
    assert_eq!(SOURCE_ID, id.topic_id.0.as_bytes().as_slice());
    assert!(copy(&mut cluster, "orders", &[50, 7], false));
    let partitions = &cluster.image.topic("orders").unwrap().partitions;
    assert!(
        partitions
            .iter()
            .map(|partition| partition.leader_epoch.0)
            .eq([1_050, 1_007])
    );
    assert!(
        partitions
            .iter()
            .all(|partition| partition.mirroring == Mirroring::Mirrored)
    );
    assert!(!format!("{:?}{:?}", cluster.image, cluster.changes).contains("hunter2"));
}

#[test]
fn other_and_internal_topics_are_never_taken() {
    let (mut cluster, _) = mirroring();
    cluster.topic("own", &[1]);
    for name in ["own", "__consumer_offsets", "__cluster_metadata", "../up"] {
        assert!(!copy(&mut cluster, name, &[0], true), "{name}");
    }
}

#[test]
fn a_planned_stop_is_refused_after_a_resume_or_with_unchecked_partitions() {
    let (mut cluster, id) = mirroring();
    assert_eq!(stop(&mut cluster, &[9], false), ErrorCode::InvalidUpdateVersion);
    set_state(&mut cluster, MirrorState::Stopping);
    assert!(copy(&mut cluster, "orders", &[50, 0], false));
    assert_eq!(stop(&mut cluster, &[9], false), ErrorCode::InvalidUpdateVersion);
    assert_eq!(stop(&mut cluster, &[9, 0], false), ErrorCode::None);
    assert_eq!(
        cluster.partition(id).mirroring,
        Mirroring::StoppedAt(LeaderEpoch(1_051))
    );
}

#[test]
fn only_an_operator_makes_a_stopped_topic_follow_again() {
    let (mut cluster, id) = mirroring();
    let before = version(&cluster);
    assert_eq!(stop(&mut cluster, &[], true), ErrorCode::None);
    set_state(&mut cluster, MirrorState::Mirroring);
    assert!(!copy(&mut cluster, "orders", &[50], false));
    assert!(!cluster.image.is_mirrored(id.topic_id));
    let late = change_at(&mut cluster, before, copy_of("late", &[0], false));
    assert_eq!(code(late.error_code), ErrorCode::InvalidUpdateVersion);

    assert!(copy(&mut cluster, "orders", &[3_000], true));
    let partition = cluster.partition(id);
    assert_eq!(
        (partition.mirroring, partition.leader_epoch),
        (Mirroring::Mirrored, LeaderEpoch(4_000))
    );
}

#[test]
fn a_topic_follows_no_source_whose_next_records_an_erasure_would_cover() {
    let (mut cluster, id) = mirroring();
    stop(&mut cluster, &[], true);
    let epoch = cluster.partition(id).leader_epoch.0;
    let answer = cluster.request(Request::Erase(proto::EraseRequest {
        topic: "orders".to_owned(),
        topic_id: SOURCE_ID,
        ends: vec![proto::ErasureEnd { epoch, offset: 9 }],
        digests: Bytes::from_static(&[1; 16]),
        keeps_tombstones: false,
    }));
    assert_eq!(answer.error_message, "");
    assert!(!copy(&mut cluster, "orders", &[50], true));
    // This source has followed the topic since its stop.
    assert!(copy(&mut cluster, "orders", &[3_000], true));
}

#[test]
fn only_a_successor_of_the_same_name_inherits_a_stop_also_after_a_snapshot() {
    let (mut cluster, id) = mirroring();
    stop(&mut cluster, &[], true);
    let (old, new) = (id.topic_id, cluster.delete("orders").unwrap().successor());
    let image = MetadataImage::from_snapshot(cluster.image.offset(), cluster.image.to_records()).unwrap();
    assert_eq!(Vec::from_iter(image.removed_from_mirror("old")), ["orders"]);
    let passed_on = |name, former| {
        let mut records = vec![proto::Partition::default().into()];
        image.pass_on_mirror(new, name, &[former], &mut records);
        records
    };
    assert_eq!([passed_on("other", old).len(), passed_on("orders", new).len()], [1, 1]);
    let stopped = proto::Partition {
        leader_epoch: 1_052,
        stop_epoch: 1_051,
        ..Default::default()
    };
    let records = passed_on("orders", old);
    assert_eq!((records.len(), &records[0]), (2, &proto::MetadataRecord::from(stopped)));
}

#[test]
fn the_stop_epoch_outlives_the_mirror() {
    let (mut cluster, id) = mirroring();
    let deletion = Change::Delete(proto::RemoveMirror::default());
    assert_eq!(change(&mut cluster, deletion.clone()), ErrorCode::InvalidRequest);
    stop(&mut cluster, &[], true);
    assert_eq!(change(&mut cluster, deletion), ErrorCode::None);
    assert!(cluster.image.mirror_topic(id.topic_id).is_none());
    assert_eq!(cluster.partition(id).mirroring.stop_epoch(), Some(LeaderEpoch(1_051)));
}

#[test]
fn an_epoch_is_renewed_once_and_never_after_the_stop() {
    let (mut cluster, id) = mirroring();
    let BrokerId(leader) = cluster.partition(id).leader.unwrap();
    let renew = |cluster: &mut Cluster, leader_epoch, has_truncated| {
        let partitions = vec![proto::RenewedEpoch {
            topic_id: SOURCE_ID,
            index: 0,
            leader_epoch,
            source_epoch: 600,
            has_truncated,
            ends_divergence: false,
        }];
        let request = proto::RenewMirrorEpochsRequest {
            broker_id: leader,
            broker_epoch: cluster.epoch(leader),
            partitions,
            ..Default::default()
        };
        cluster.request(Request::RenewMirrorEpochs(request));
        (cluster.partition(id).leader_epoch.0, cluster.partition(id).isr.len())
    };
    assert_eq!(renew(&mut cluster, 1_050, false), (1_600, 3));
    assert_eq!(renew(&mut cluster, 1_050, true), (1_600, 3));
    assert_eq!(renew(&mut cluster, 1_600, true), (1_601, 1));
    stop(&mut cluster, &[], true);
    assert_eq!(renew(&mut cluster, 1_602, false), (1_602, 1));
}

#[test]
fn a_divergence_lasts_until_its_leader_ends_it_and_late_requests_change_nothing() {
    let (mut cluster, id) = mirroring();
    let BrokerId(leader) = cluster.partition(id).leader.unwrap();
    let mut ask = |diverged, partitions| {
        let request = proto::RenewMirrorEpochsRequest {
            broker_id: leader,
            broker_epoch: cluster.epoch(leader),
            partitions,
            diverged,
            overtaken: Vec::new(),
        };
        cluster.request(Request::RenewMirrorEpochs(request));
        let topic = cluster.image.mirror_topic(id.topic_id).unwrap();
        (cluster.partition(id).leader_epoch.0, topic.has_diverged(id.partition))
    };
    let report = |leader_epoch| proto::DivergedLog {
        topic_id: SOURCE_ID,
        index: 0,
        leader_epoch,
    };
    let renewal = |leader_epoch, ends_divergence| proto::RenewedEpoch {
        topic_id: SOURCE_ID,
        leader_epoch,
        ends_divergence,
        ..Default::default()
    };
    assert_eq!(ask(vec![report(1_050)], vec![]), (1_050, true));
    assert_eq!(ask(vec![], vec![renewal(1_050, false)]), (1_051, true));
    assert_eq!(ask(vec![], vec![renewal(1_050, true)]), (1_051, true));
    assert_eq!(ask(vec![], vec![renewal(1_051, true)]), (1_052, false));
    assert_eq!(ask(vec![report(1_051)], vec![]), (1_052, false));
    assert_eq!(ask(vec![report(1_052)], vec![renewal(1_052, false)]), (1_053, true));
}

#[test]
fn a_mirror_removes_only_the_acls_that_it_has_created() {
    let (mut cluster, _) = mirroring();
    let acl = |user: &str| proto::AccessControlEntry {
        resource_type: 2,
        resource_name: "orders".to_owned(),
        pattern_type: 3,
        principal: format!("User:{user}"),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
    };
    cluster.request(Request::CreateAcls(proto::CreateAclsRequest { acls: vec![acl("own")] }));
    let both = vec![acl("own"), acl("copied")];
    change(
        &mut cluster,
        Change::CopyAcls(proto::CopyAcls {
            created: both.clone(),
            removed: Vec::new(),
        }),
    );
    assert_eq!(cluster.image.acls().len(), 2);
    change(
        &mut cluster,
        Change::CopyAcls(proto::CopyAcls {
            created: Vec::new(),
            removed: both,
        }),
    );
    assert!(cluster.image.acls().iter().map(|acl| &acl.principal).eq(["User:own"]));
}

#[test]
fn the_first_mark_moves_the_producer_ids() {
    let mut cluster = Cluster::new(1);
    let mut mark = || {
        cluster.request(Request::MarkHistory(proto::MarkHistoryRequest::default()));
        cluster.image.next_producer_id()
    };
    let first = mark();
    assert!(first.is_random());
    assert_eq!(mark(), first);
}
