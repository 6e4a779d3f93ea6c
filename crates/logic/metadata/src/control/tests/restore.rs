//! Restores a cluster from the snapshot of another one.

use types::{BrokerId, TopicIdPartition};

use super::cluster::Cluster;
use crate::image::{ConfigResource, MetadataImage, config_record};
use crate::proto::control_request::Request;
use crate::proto::{self, MetadataRecord, MirrorState, RestoreRequest, RestoredLog, TierMark, UserScramCredential};
use crate::record::uuid_bytes;

fn user(name: &str, iterations: u32) -> UserScramCredential {
    UserScramCredential {
        name: name.to_owned(),
        mechanism: 1,
        iterations,
        ..Default::default()
    }
}

/// Three brokers with an ordinary, a compacted and a mirrored topic. The pieces of each end at offset 50.
fn lost() -> (MetadataImage, [TopicIdPartition; 3]) {
    let mut cluster = Cluster::with_brokers(3, 2);
    cluster.request(Request::MarkHistory(proto::MarkHistoryRequest::default()));
    let ids = [
        cluster.topic("a", &[3, 1, 2]),
        cluster.topic("b", &[2, 3]),
        cluster.topic("c", &[3]),
    ];
    let compacted = ConfigResource::Topic(types::TopicName::new("b"));
    let mut records: Vec<MetadataRecord> = vec![
        proto::BucketState {
            generation: "first".to_owned(),
            ..Default::default()
        }
        .into(),
        config_record(&compacted, "cleanup.policy", Some("compact")),
        config_record(&ConfigResource::Broker(BrokerId(1)), "num.io.threads", Some("9")),
        user("alice", 5000).into(),
        proto::Mirror::default().into(),
        proto::MirrorTopic {
            topic_id: uuid_bytes(ids[2].topic_id.0),
            ..Default::default()
        }
        .into(),
    ];
    records.extend(ids.map(|id| {
        MetadataRecord::from(TierMark {
            version: 7,
            manifest: "m".to_owned(),
            end_offset: 50,
            ..TierMark::blank(id)
        })
    }));
    cluster.image.replay_all(&records).unwrap();
    (cluster.image, ids)
}

pub(super) fn request(lost: &MetadataImage) -> RestoreRequest {
    let logs = lost
        .topics()
        .flat_map(|topic| topic.partitions_with_ids())
        .map(|(id, _)| RestoredLog {
            partition: Some(id.into()),
            start_offset: 5,
            end_offset: 60,
            has_manifest: true,
        });
    RestoreRequest {
        point: "point".to_owned(),
        snapshot: lost.to_records().collect(),
        generation_count: 1,
        first_users: vec![user("alice", 4096), user("node", 4096)],
        logs: logs.collect(),
        ..Default::default()
    }
}

pub(super) fn with_log(records: &[MetadataRecord]) -> Cluster {
    let mut cluster = Cluster::new(1);
    (cluster.image, cluster.records) = (MetadataImage::new(), records.to_vec());
    cluster.image.replay_all(records).unwrap();
    cluster
}

/// Does what the active controller does, from any state.
pub(super) fn finish(mut cluster: Cluster, request: &RestoreRequest, brokers: &[i32]) -> Cluster {
    for places_topics in [false, true] {
        let answer = cluster.request(Request::Restore(RestoreRequest {
            places_topics,
            ..request.clone()
        }));
        assert_eq!(answer.error_code, 0, "{}", answer.error_message);
        for id in brokers {
            if cluster.epoch(*id) < 0 {
                let mut registration = cluster.registration(*id);
                registration.features.truncate(1);
                assert_ne!(
                    cluster
                        .request(Request::RegisterBroker(registration.clone()))
                        .error_code,
                    0
                );
                registration.features.push(crate::control::bucket_feature());
                assert_eq!(cluster.request(Request::RegisterBroker(registration)).error_message, "");
            }
            assert_eq!(cluster.unfence(*id), places_topics);
        }
    }
    cluster
}

#[test]
fn a_restore_keeps_policies_and_groups_of_users_and_refuses_no_topic() {
    let (mut lost, _) = lost();
    let policy = proto::Policy {
        min_replicas: Some(3),
        max_bytes: Some(1),
        ..Default::default()
    };
    let full = proto::PolicyFullness {
        is_full: true,
        ..Default::default()
    };
    let groups = proto::UserGroups {
        user: "alice".to_owned(),
        groups: vec!["payments".to_owned()],
    };
    lost.replay_all(&[policy.clone().into(), full.into(), groups.into()])
        .unwrap();
    let image = finish(with_log(&[]), &request(&lost), &[1, 2]).image;
    assert_eq!(
        (image.full_policy_of("a", false), image.topics().count()),
        (Some(&policy), 3)
    );
    assert_eq!(image.acls().memberships().of("alice").names(), ["payments"]);
}

#[test]
fn a_restore_keeps_the_balancers_default_but_not_its_work() {
    for is_founded_with_balancer in [false, true] {
        let (mut lost, ids) = lost();
        let state = proto::BalancerState {
            is_founded_with_balancer,
            is_requested: true,
            new_brokers: vec![proto::NewBroker::default()],
        };
        let note = proto::MoveNote {
            topic_id: uuid_bytes(ids[0].topic_id.0),
            ..Default::default()
        };
        lost.replay_all(&[state.into(), note.into()]).unwrap();
        let image = finish(with_log(&[]), &request(&lost), &[1, 2, 3]).image;
        let policy = image.broker_config(None).get("klamm.balance").map(String::as_str);
        assert_eq!(policy, (!is_founded_with_balancer).then_some("leaders"));
        assert!(!image.needs_adoption());
        assert_eq!((image.last_move(ids[0]), image.new_brokers().count()), (None, 0));
        assert!(!image.is_balance_requested());
    }
}

#[test]
fn the_restored_cluster_has_the_topics_but_not_the_history_of_the_lost_one() {
    let (lost, ids) = lost();
    let cluster = finish(with_log(&[]), &request(&lost), &[1, 2, 3]);
    let image = &cluster.image;
    assert_eq!((image.cluster_id(), image.level()), (lost.cluster_id(), lost.level()));
    assert_eq!(cluster.state(ids[0]), (3, vec![3], vec![], vec![]));
    let marks = ids.map(|id| cluster.partition(id).tier.clone().unwrap());
    assert!(
        marks
            .iter()
            .all(|mark| mark.is_restoring && mark.start_offset == 5 && mark.end_offset == 50)
    );
    assert_eq!(marks.map(|mark| mark.tiered_end), [50, 0, 0]);
    let shared = lost
        .configs()
        .filter(|(resource, _)| !matches!(resource, ConfigResource::Broker(_)));
    assert!(image.configs().eq(shared));
    for kept in [user("alice", 5000), user("node", 4096)] {
        assert!(image.to_records().any(|record| record == kept.clone().into()));
    }
    assert_eq!(
        image.mirror_topic(ids[2].topic_id).unwrap().state(),
        MirrorState::Paused
    );
    assert!(image.offset() > lost.offset() && !image.continues(lost.position()));
}

#[test]
fn a_restore_that_ends_after_any_record_is_completed() {
    let (request, brokers) = (request(&lost().0), [1, 8, 9]);
    let whole = finish(with_log(&[]), &request, &brokers);
    let state = |cluster: &Cluster| {
        let is_broker =
            |record: &MetadataRecord| matches!(record.record, Some(proto::metadata_record::Record::RegisterBroker(_)));
        Vec::from_iter(cluster.image.to_records().filter(|record| !is_broker(record)))
    };
    let last = MetadataRecord::from(whole.image.bucket().unwrap().clone());
    for count in 0..=whole.records.iter().position(|record| *record == last).unwrap() {
        let cut = with_log(&whole.records[..count]);
        assert!(cut.image.cluster_id().is_none() || cut.image.scram_users().count() == 2);
        assert_eq!(
            state(&finish(cut, &request, &brokers)),
            state(&whole),
            "after {count} records"
        );
    }
}

#[test]
fn replicas_of_missing_brokers_move_to_the_others() {
    let (lost, ids) = lost();
    let placed = |brokers: &[i32]| {
        let cluster = finish(with_log(&[]), &request(&lost), brokers);
        ids.map(|id| cluster.partition(id).to_record(id).replicas)
    };
    assert_eq!(placed(&[1, 2, 3, 4]), [vec![3, 1, 2], vec![2, 3], vec![3]]);
    assert_eq!(placed(&[7, 8, 9]), [vec![7, 8, 9], vec![8, 7], vec![9]]);
    assert_eq!(placed(&[2]), [[2], [2], [2]]);
}

#[test]
fn no_two_restores_share_leader_epochs_or_producer_ids() {
    let (lost, [id, ..]) = lost();
    let restored = |from: &MetadataImage, generation_count| {
        finish(
            with_log(&[]),
            &RestoreRequest {
                generation_count,
                ..request(from)
            },
            &[1],
        )
        .image
    };
    let (first, second) = (restored(&lost, 1), restored(&lost, 2));
    let third = restored(&first, 3);
    assert_eq!(
        third.bucket().unwrap().ancestors,
        ["first", first.bucket().unwrap().generation.as_str()]
    );
    for pair in [lost, first, second, third].windows(2) {
        let epoch = |image: &MetadataImage| image.partition(id).unwrap().leader_epoch.0;
        assert!(epoch(&pair[1]) - epoch(&pair[0]) >= 1000);
        assert!(pair[1].restore().unwrap().first_producer_id - pair[0].next_producer_id().0 >= 1 << 31);
    }
}

#[test]
fn pieces_that_the_log_did_not_continue_are_ignored() {
    let (lost, [id, ..]) = lost();
    let mut request = request(&lost);
    request.logs[0].has_manifest = false;
    let mark = finish(with_log(&[]), &request, &[1])
        .partition(id)
        .tier
        .clone()
        .unwrap();
    assert_eq!(
        (mark.manifest.as_str(), mark.end_offset, mark.has_remote()),
        ("", 5, false)
    );
}

#[test]
fn only_tiered_topics_stay_in_the_bucket() {
    for (enabled, tiered_end) in [("false", 0), ("true", 50)] {
        let (mut lost, ids) = lost();
        let topic = ConfigResource::Topic(types::TopicName::new("a"));
        lost.replay_all(&[config_record(&topic, "remote.storage.enable", Some(enabled))])
            .unwrap();
        let request = RestoreRequest {
            downloads: true,
            ..request(&lost)
        };
        let cluster = finish(with_log(&[]), &request, &[1, 2, 3]);
        assert_eq!(cluster.partition(ids[0]).tier.clone().unwrap().tiered_end, tiered_end);
    }
}

#[test]
fn a_restore_drops_the_kept_topics_and_keeps_the_default_of_undo() {
    let mut cluster = Cluster::new(1);
    cluster.image = lost().0;
    let id = cluster.delete("a").unwrap().id();
    let restored = finish(with_log(&[]), &request(&cluster.image), &[1]).image;
    assert!(restored.kept_topic(id).is_none() && restored.was_deleted(id));
    assert_eq!(restored.undo_keep_ms(None), 86_400_000);
}
