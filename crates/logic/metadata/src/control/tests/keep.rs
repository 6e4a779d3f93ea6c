//! Tests of promise KEEP: the proofs for a deletion, lost metadata, and rescued topics.

use types::{BrokerId, ErrorCode, LeaderEpoch, TopicId, TopicIdPartition, TopicName, Uuid};

use super::cluster::{Cluster, code};
use crate::proto::control_request::Request;
use crate::record::uuid_bytes;
use crate::{ImageDelta, LogFate, MetadataImage, StoredLog, fate_of, proto};

fn fate(image: &MetadataImage, broker: i32, id: TopicIdPartition, last_epoch: i32) -> LogFate {
    let log = StoredLog {
        id,
        topic: &TopicName::new("t"),
        last_epoch: Some(LeaderEpoch(last_epoch)),
        is_empty: false,
    };
    fate_of(image, BrokerId(broker), log)
}

fn delete(cluster: &mut Cluster) {
    let topics = vec![proto::DeleteTopicItem {
        name: "t".to_owned(),
        ..Default::default()
    }];
    cluster.request(Request::DeleteTopics(proto::DeleteTopicsRequest { topics }));
}

fn through_snapshot(image: &MetadataImage) -> MetadataImage {
    MetadataImage::from_snapshot(image.offset(), image.to_records()).unwrap()
}

#[test]
fn a_log_is_deleted_only_on_proof() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let id = cluster.topic("t", &[1, 2]);
    let flipped = TopicIdPartition {
        topic_id: TopicId(Uuid::from_u128(id.topic_id.0.as_u128() ^ 1)),
        ..id
    };
    assert_eq!(fate(&cluster.image, 2, id, 0), LogFate::Served);
    assert!(matches!(fate(&cluster.image, 2, flipped, 0), LogFate::SetAside(_)));
    assert!(matches!(fate(&MetadataImage::new(), 2, id, 0), LogFate::SetAside(_)));

    cluster.reassign("t", Some(&[1]));
    assert_eq!(fate(&cluster.image, 2, id, 0), LogFate::Moved);
    assert!(matches!(fate(&cluster.image, 2, id, 5), LogFate::SetAside(_)));

    cluster.defaults.undo.keep_ms = Some(0);
    let before = cluster.image.clone();
    delete(&mut cluster);
    cluster.topic("t", &[1]);
    let after = through_snapshot(&cluster.image);
    assert_eq!(after, cluster.image);
    assert_eq!(fate(&after, 1, id, 1), LogFate::Deleted);
    assert!(ImageDelta::between(&before, &after).topics_set_aside.is_empty());
}

#[test]
fn the_replay_of_a_deletion_below_level_3_lists_none() {
    let mut cluster = Cluster::with_brokers(1, 1);
    let id = cluster.topic("t", &[1]);
    let is_of_level_1 = |record: &proto::MetadataRecord| {
        !matches!(record.record, Some(proto::metadata_record::Record::ClusterLevel(_)))
    };
    cluster.image =
        MetadataImage::from_snapshot(cluster.image.offset(), cluster.image.to_records().filter(is_of_level_1)).unwrap();
    let topic_id = crate::record::uuid_bytes(id.topic_id.0);
    cluster.image.replay(&proto::RemoveTopic { topic_id }.into()).unwrap();
    assert!(matches!(fate(&cluster.image, 1, id, 0), LogFate::SetAside(_)));
}

#[test]
fn a_longer_log_that_lost_records_does_not_continue_them() {
    let mark = |cluster: &mut Cluster| cluster.request(Request::MarkHistory(proto::MarkHistoryRequest::default()));
    let mut cluster = Cluster::with_brokers(1, 1);
    mark(&mut cluster);
    let old = cluster.image.clone();
    cluster.topic("lost", &[1]);
    let lost = cluster.image.position();
    mark(&mut cluster);
    let lost_with_mark = cluster.image.position();
    assert!(cluster.image.continues(lost) && cluster.image.continues(old.position()));
    assert!(!old.continues(lost));

    cluster.image = old.clone();
    mark(&mut cluster);
    for name in ["a", "b", "c"] {
        cluster.topic(name, &[1]);
    }
    let image = through_snapshot(&cluster.image);
    assert!(image.offset().0 > lost_with_mark.offset && image.continues(old.position()));
    assert!(!image.continues(lost) && !image.continues(lost_with_mark));
}

#[test]
fn the_longest_rescued_log_leads_in_a_higher_epoch() {
    let mut cluster = Cluster::with_brokers(3, 1);
    let replaced = cluster.topic("t", &[1]);
    let topic_id = TopicId(Uuid::from_u128(77));
    let rescue = |cluster: &mut Cluster, replace| {
        let request = proto::RescueTopicRequest {
            name: "t".to_owned(),
            topic_id: uuid_bytes(topic_id.0),
            partitions: vec![proto::RescuedPartition {
                holders: vec![1, 2],
                others: vec![3],
                last_epoch: 9,
                ..Default::default()
            }],
            replace,
            highest_producer_id: Some(5_000),
            ..Default::default()
        };
        code(cluster.request(Request::RescueTopic(request)).error_code)
    };
    assert_eq!(rescue(&mut cluster, false), ErrorCode::TopicAlreadyExists);
    assert_eq!(rescue(&mut cluster, true), ErrorCode::None);
    assert_eq!(rescue(&mut cluster, false), ErrorCode::None, "a repeated request");
    assert!(matches!(fate(&cluster.image, 1, replaced, 0), LogFate::SetAside(_)));
    assert_eq!(cluster.image.next_producer_id().0, 5_001);
    assert!(through_snapshot(&cluster.image).is_rescued_from(topic_id, replaced.topic_id));

    let id = TopicIdPartition { topic_id, ..replaced };
    assert!(!cluster.report(id, &[(1, 9, 10)]));
    assert!(cluster.report(id, &[(1, 9, 10), (2, 9, 20)]));
    assert_eq!(cluster.partition(id).leader, Some(BrokerId(2)));
    assert!(cluster.partition(id).leader_epoch > LeaderEpoch(9));
    assert_eq!(cluster.partition(id).undelete_epoch, LeaderEpoch(10));
}

#[test]
fn an_interrupted_rescue_keeps_the_settings_of_the_topic_that_it_replaces() {
    let mut cluster = Cluster::with_brokers(1, 1);
    let (replaced, name) = (cluster.topic("t", &[1]), "t".to_owned());
    for (key, value) in [("max.message.bytes", "7000"), ("retention.ms", "5000")] {
        cluster.set_config(proto::ConfigResourceType::Topic, "t", key, Some(value));
    }
    // The repeated command finds no topic any more.
    for _ in 0..2 {
        let name = name.clone();
        cluster.request(Request::SetTopicAside(proto::SetTopicAsideRequest { name }));
        cluster.image = through_snapshot(&cluster.image);
        let kept = cluster.image.replaced_topic("t").unwrap();
        assert_eq!(kept.topic_id, uuid_bytes(replaced.topic_id.0));
    }
    // A client creates the topic meanwhile. The operator deletes it once, and replaces it the next time.
    cluster.topic("t", &[1]);
    delete(&mut cluster);
    cluster.topic("t", &[1]);
    cluster.request(Request::SetTopicAside(proto::SetTopicAsideRequest {
        name: name.clone(),
    }));
    cluster.request(Request::RescueTopic(proto::RescueTopicRequest {
        name,
        topic_id: uuid_bytes(Uuid::from_u128(77)),
        partitions: vec![proto::RescuedPartition {
            holders: vec![1],
            ..Default::default()
        }],
        configs: vec![proto::ConfigEntry {
            key: "retention.ms".to_owned(),
            value: Some("-1".to_owned()),
        }],
        ..Default::default()
    }));
    let configs = cluster.image.topic_config(&TopicName::new("t"));
    assert_eq!(
        [&configs["max.message.bytes"], &configs["retention.ms"]],
        ["7000", "-1"]
    );
    assert_eq!(cluster.image.replaced_topics().count(), 0);
}

#[test]
fn a_rescue_replaces_no_topic_until_the_upgrade_is_finished() {
    let mut cluster = Cluster::at(crate::levels::Level::OLDEST, 1);
    cluster.start(1, false);
    cluster.topic("t", &[1]);
    let plan = Request::RescueTopic(proto::RescueTopicRequest {
        name: "t".to_owned(),
        replace: true,
        ..Default::default()
    });
    let set_aside = Request::SetTopicAside(proto::SetTopicAsideRequest { name: "t".to_owned() });
    for request in [plan, set_aside] {
        assert_eq!(code(cluster.request(request).error_code), ErrorCode::PolicyViolation);
    }
    assert!(cluster.image.topic("t").is_some());
}

#[test]
fn names_that_differ_in_case_collide_only_beside_a_disk_that_ignores_case() {
    let mut cluster = Cluster::with_brokers(1, 1);
    let create = |cluster: &mut Cluster, names: &[&str]| {
        let item = |name: &&str| proto::CreateTopicItem {
            name: (*name).to_owned(),
            partitions: 1,
            replication_factor: 1,
            ..Default::default()
        };
        cluster.request(Request::CreateTopics(proto::CreateTopicsRequest {
            topics: names.iter().map(item).collect(),
            ..Default::default()
        }));
        names.iter().filter(|name| cluster.image.topic(name).is_some()).count()
    };
    assert_eq!(create(&mut cluster, &["a", "A", "b"]), 3);
    let mut registration = cluster.registration(2);
    registration.features.push(crate::control::ignores_case_feature());
    cluster.request(Request::RegisterBroker(registration));
    assert_eq!(
        create(&mut cluster, &["B", "__Consumer_offsets", "__CLUSTER_METADATA"]),
        0
    );
    assert_eq!(create(&mut cluster, &["C", "c"]), 1);
}
