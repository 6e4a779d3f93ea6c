//! ERASE-1 to ERASE-4, and ERASE-6.

use bytes::Bytes;
use prost::Message as _;
use types::{ErrorCode, LeaderEpoch, LogPosition, Offset, TopicIdPartition};

use super::cluster::{Cluster, code};
use super::restore;
use crate::levels::Level;
use crate::proto::control_request::Request;
use crate::proto::{
    ClusterLevel, EraseRequest, ErasureChange, ErasureEnd, RescueTopicRequest, RescuedPartition, SetTopicAsideRequest,
    UndeleteTopicRequest,
};
use crate::record::uuid_bytes;
use crate::{ERASED_KEYS_MAX, MetadataImage};

const KEY: &[u8] = b"ann@example.org";

fn request(image: &MetadataImage, name: &str, offset: i64) -> EraseRequest {
    let topic = image.topic(name);
    let epochs = topic.iter().flat_map(|it| &it.partitions).map(|it| it.leader_epoch.0);
    EraseRequest {
        topic: name.to_owned(),
        topic_id: topic.map(|topic| uuid_bytes(topic.id.0)).unwrap_or_default(),
        ends: epochs.map(|epoch| ErasureEnd { epoch, offset }).collect(),
        digests: image.key_hasher().digests(&[Bytes::from_static(KEY)]),
        keeps_tombstones: false,
    }
}

impl Cluster {
    fn erase(&mut self, request: EraseRequest) -> ErrorCode {
        code(self.request(Request::Erase(request)).error_code)
    }

    fn erase_key(&mut self, name: &str, offset: i64) {
        assert_eq!(self.erase(request(&self.image, name, offset)), ErrorCode::None);
    }

    fn change_erasures(&mut self, through_id: u64, forgets: bool) -> ErrorCode {
        let change = ErasureChange {
            topic: "t".to_owned(),
            through_id,
            forgets,
            settled_ms: 0,
        };
        code(self.request(Request::ChangeErasures(change)).error_code)
    }

    fn covers(&self, id: TopicIdPartition, epoch: i32, offset: i64) -> bool {
        let (epoch, offset, digest) = (LeaderEpoch(epoch), Offset(offset), self.image.key_hasher().digest(KEY));
        self.image
            .erasures()
            .covers(id, digest, LogPosition { epoch, offset }, false)
    }

    fn first_of(&self, name: &str) -> TopicIdPartition {
        self.image.topic(name).unwrap().partitions_with_ids().next().unwrap().0
    }
}

/// The topic `t`, whose leader epoch is above 0, and that epoch.
fn with_topic() -> (Cluster, TopicIdPartition, i32) {
    let mut cluster = Cluster::with_brokers(3, 1);
    let id = cluster.topic("t", &[1, 2, 3]);
    cluster.fence(1);
    cluster.unfence(1);
    let epoch = cluster.partition(id).leader_epoch.0;
    assert!(epoch > 0);
    (cluster, id, epoch)
}

#[test]
fn a_request_covers_the_earlier_records_of_its_keys_and_stores_no_key() {
    let (mut cluster, id, epoch) = with_topic();
    let other = cluster.topic("u", &[1]);
    cluster.erase_key("t", 10);
    assert!(cluster.covers(id, epoch, 9) && cluster.covers(id, epoch - 1, 50));
    assert!(!cluster.covers(id, epoch, 10) && !cluster.covers(id, epoch + 1, 5) && !cluster.covers(other, 0, 0));
    let digest = cluster.image.key_hasher().digest(b"bob");
    assert!(!cluster.image.erasures().covers(id, digest, LogPosition::MIN, false));
    let stored = Vec::from_iter(cluster.records.iter().flat_map(|record| record.encode_to_vec()));
    assert!(!stored.windows(KEY.len()).any(|bytes| bytes == KEY));
}

#[test]
fn a_compacted_topic_keeps_its_tombstones() {
    let (mut cluster, id, _) = with_topic();
    let asked = EraseRequest {
        keeps_tombstones: true,
        ..request(&cluster.image, "t", 10)
    };
    cluster.erase(asked);
    let (erasures, digest) = (cluster.image.erasures(), cluster.image.key_hasher().digest(KEY));
    let covered = [false, true].map(|is_tombstone| erasures.covers(id, digest, LogPosition::MIN, is_tombstone));
    assert_eq!(covered, [true, false]);
}

#[test]
fn an_outdated_or_forbidden_request_is_refused() {
    let (mut cluster, id, _) = with_topic();
    let before = request(&cluster.image, "t", 10);
    cluster.fence(cluster.partition(id).leader.unwrap().0);
    assert_eq!(cluster.erase(before.clone()), ErrorCode::FencedLeaderEpoch);
    cluster.delete("t");
    cluster.topic("t", &[1]);
    assert_eq!(cluster.erase(before), ErrorCode::UnknownTopicId);
    for (name, error) in [
        ("absent", ErrorCode::UnknownTopicOrPartition),
        ("__consumer_offsets", ErrorCode::PolicyViolation),
    ] {
        assert_eq!(cluster.erase(request(&cluster.image, name, 0)), error);
    }
    assert!(cluster.image.erasures().is_empty());

    let mut old = Cluster::at(Level::OLDEST, 1);
    old.start(1, false);
    old.topic("t", &[1]);
    assert_ne!(old.erase(request(&old.image, "t", 10)), ErrorCode::None);
}

#[test]
fn the_stored_requests_are_bounded_and_only_settled_ones_are_forgotten() {
    let (mut cluster, id, epoch) = with_topic();
    cluster.erase_key("t", 10);
    // The digests of one request are equal, which keeps the test's snapshots cheap.
    let large = |cluster: &Cluster| EraseRequest {
        digests: vec![0; 16 * ERASED_KEYS_MAX].into(),
        ..request(&cluster.image, "t", 5)
    };
    for _ in 0..10 {
        assert_eq!(cluster.erase(large(&cluster)), ErrorCode::None);
    }
    assert_eq!(cluster.erase(large(&cluster)), ErrorCode::PolicyViolation);
    assert_eq!(cluster.change_erasures(11, true), ErrorCode::PolicyViolation);
    assert_eq!(cluster.change_erasures(1, false), ErrorCode::None);
    assert!(cluster.covers(id, epoch, 9));
    assert_eq!(cluster.change_erasures(1, true), ErrorCode::None);
    assert!(!cluster.covers(id, epoch, 9));
    assert_eq!(cluster.image.erasures().reach(id).unwrap().end.offset, Offset(5));
    cluster.change_erasures(99, false);
    cluster.change_erasures(99, true);
    assert!(cluster.image.erasures().is_empty());
    cluster.erase_key("t", 10);
    assert_eq!(cluster.image.erasures().reach(id).unwrap().id, 12);
}

#[test]
fn a_request_follows_a_deleted_topic_into_its_undelete() {
    let (mut cluster, id, epoch) = with_topic();
    let kept = cluster.delete("t").unwrap();
    cluster.erase_key("t", 0);
    assert!(cluster.covers(id, epoch, 99));
    let partition = RescuedPartition {
        holders: vec![2],
        last_epoch: epoch,
        ..RescuedPartition::default()
    };
    let answer = cluster.request(Request::UndeleteTopic(UndeleteTopicRequest {
        topic_id: kept.topic_id,
        name: "back".to_owned(),
        partitions: vec![partition],
        ..UndeleteTopicRequest::default()
    }));
    assert_eq!(answer.error_message, "");
    let back = cluster.first_of("back");
    assert!(cluster.covers(back, epoch, 99));
    assert!(!cluster.covers(back, cluster.partition(back).leader_epoch.0, 0));
}

#[test]
fn a_rescue_from_an_older_log_keeps_its_new_records() {
    let (mut cluster, id, epoch) = with_topic();
    cluster.erase_key("t", 10);
    cluster.request(Request::SetTopicAside(SetTopicAsideRequest { name: "t".to_owned() }));
    let answer = cluster.request(Request::RescueTopic(RescueTopicRequest {
        name: "t".to_owned(),
        topic_id: vec![7; 16].into(),
        predecessors: vec![uuid_bytes(id.topic_id.0)],
        partitions: vec![RescuedPartition {
            holders: vec![2],
            last_epoch: epoch - 1,
            ..RescuedPartition::default()
        }],
        ..RescueTopicRequest::default()
    }));
    assert_eq!(answer.error_message, "");
    let rescued = cluster.first_of("t");
    assert_eq!(cluster.partition(rescued).leader_epoch.0, epoch);
    assert!(cluster.covers(rescued, epoch - 1, 3) && !cluster.covers(rescued, epoch, 4));
}

#[test]
fn a_rescue_from_two_topics_keeps_the_records_of_the_later_one() {
    let (mut cluster, earlier, epoch) = with_topic();
    cluster.delete("t").unwrap();
    cluster.erase_key("t", 0);
    let later = cluster.topic("t", &[1]);
    cluster.request(Request::SetTopicAside(SetTopicAsideRequest { name: "t".to_owned() }));
    let ids = [later, earlier].map(|id| uuid_bytes(id.topic_id.0));
    let damaged = Bytes::from_static(&[9; 16]);
    let partitions = ids.iter().cloned().chain([damaged]).map(|origin| RescuedPartition {
        holders: vec![2],
        last_epoch: epoch,
        origin,
        ..RescuedPartition::default()
    });
    let answer = cluster.request(Request::RescueTopic(RescueTopicRequest {
        name: "t".to_owned(),
        topic_id: vec![7; 16].into(),
        partitions: partitions.collect(),
        predecessors: ids.to_vec(),
        ..RescueTopicRequest::default()
    }));
    assert_eq!(answer.error_message, "");
    let rescued = cluster.image.topic("t").unwrap().partitions_with_ids();
    let covered = Vec::from_iter(rescued.map(|(id, _)| cluster.covers(id, 0, 3)));
    assert_eq!(covered, [false, true, true]);
}

#[test]
fn a_rescue_of_another_topics_log_is_missed_until_all_keys_are_erased_there() {
    let (mut cluster, own, _) = with_topic();
    let ask = |cluster: &mut Cluster, name: &str, keys: &[&'static [u8]]| {
        let keys = Vec::from_iter(keys.iter().copied().map(Bytes::from_static));
        let digests = cluster.image.key_hasher().digests(&keys);
        let asked = request(&cluster.image, name, 10);
        assert_eq!(cluster.erase(EraseRequest { digests, ..asked }), ErrorCode::None);
        Vec::from_iter(cluster.image.erasures().missed("t"))
    };
    ask(&mut cluster, "t", &[KEY, b"bob"]);
    let partition = |origin| RescuedPartition {
        holders: vec![2],
        origin,
        ..RescuedPartition::default()
    };
    for (name, id, origin) in [("own", 7, uuid_bytes(own.topic_id.0)), ("other", 8, vec![9; 16].into())] {
        let answer = cluster.request(Request::RescueTopic(RescueTopicRequest {
            name: name.to_owned(),
            source: "t".to_owned(),
            topic_id: vec![id; 16].into(),
            predecessors: vec![origin.clone()],
            partitions: vec![partition(origin)],
            ..RescueTopicRequest::default()
        }));
        assert_eq!(answer.error_message, "");
    }
    let other = cluster.first_of("other");
    assert!(cluster.covers(cluster.first_of("own"), 0, 3) && !cluster.covers(other, 0, 3));
    assert_eq!(ask(&mut cluster, "t", &[KEY, b"bob"]), [other.topic_id]);

    let kept = cluster.delete("other").unwrap();
    let answer = cluster.request(Request::UndeleteTopic(UndeleteTopicRequest {
        topic_id: kept.topic_id,
        name: "back".to_owned(),
        partitions: vec![partition(Bytes::new())],
        ..UndeleteTopicRequest::default()
    }));
    assert_eq!(answer.error_message, "");
    let back = cluster.first_of("back").topic_id;
    assert!(ask(&mut cluster, "back", &[KEY]).contains(&back));
    assert_eq!(ask(&mut cluster, "back", &[b"bob"]), []);
}

#[test]
fn a_point_from_before_the_requests_gets_them() {
    let (mut cluster, id, epoch) = with_topic();
    let gone = cluster.topic("u", &[1]);
    let point = cluster.image.clone();
    cluster.erase_key("t", 100);
    cluster.delete("u");
    cluster.topic("u", &[1]);
    cluster.erase_key("u", 0);
    cluster.change_erasures(1, false);

    let (mut asked, newer) = (restore::request(&point), [cluster.image.clone(), cluster.image]);
    asked
        .snapshot
        .extend(point.later_erasures(&newer, |_| LogPosition::MAX));
    let restored = restore::finish(restore::with_log(&[]), &asked, &[1, 2, 3]);
    let settled = restored.image.erasures().requests().map(|it| it.settled_ms);
    assert_eq!(Vec::from_iter(settled), [0, 0]);
    for (id, epoch) in [(id, epoch), (gone, 0)] {
        assert!(restored.covers(id, epoch, 59));
        assert!(!restored.covers(id, restored.partition(id).leader_epoch.0, 60));
    }
}

#[test]
fn a_point_from_before_the_upgrade_gets_the_level_of_the_requests() {
    let mut cluster = Cluster::at(Level::OLDEST, 1);
    cluster.start(1, false);
    let (id, point) = (cluster.topic("t", &[1]), cluster.image.clone());
    cluster.image.replay(&ClusterLevel { level: 6 }.into()).unwrap();
    cluster.erase_key("t", 100);
    let mut asked = restore::request(&point);
    asked
        .snapshot
        .extend(point.later_erasures(&[cluster.image], |_| LogPosition::MAX));
    assert!(restore::finish(restore::with_log(&[]), &asked, &[1]).covers(id, 0, 59));
}
