//! Tests of UNDO-1 to UNDO-3 in the controller, and of the plan of an undelete.

use std::collections::BTreeMap;

use types::{BrokerId, ErrorCode, TopicId, TopicIdPartition, TopicName, Uuid};

use super::cluster::{Cluster, code};
use crate::balance::Disk;
use crate::control::{ChangeKind, expire_kept_topics};
use crate::levels::Level;
use crate::proto::control_request::Request;
use crate::proto::{self, ConfigResourceType, KeptLog, KeptLogState, KeptTopic, TierMark, UndeleteTopicRequest};
use crate::record::uuid_bytes;
use crate::undelete_plan::{Doubt, UndeletePlan, plan_undelete};
use crate::undo::{KEEP_MS, UndoSettings, without_room};
use crate::{ImageDelta, LogFate, Mirroring, StoredLog, fate_of, fate_of_kept};

const DAY_MS: i64 = 86_400_000;
const KEPT: LogFate = LogFate::Kept { is_clean: true };

impl Cluster {
    pub(super) fn delete(&mut self, name: &str) -> Option<KeptTopic> {
        let id = self.image.topic(name).unwrap().id;
        let topics = vec![proto::DeleteTopicItem {
            name: name.to_owned(),
            ..Default::default()
        }];
        self.request(Request::DeleteTopics(proto::DeleteTopicsRequest { topics }));
        assert!(self.image.topic(name).is_none() && self.image.was_deleted(id));
        self.image.kept_topic(id).cloned()
    }

    fn undelete(&mut self, request: &UndeleteTopicRequest) -> ErrorCode {
        code(self.request(Request::UndeleteTopic(request.clone())).error_code)
    }

    fn purge(&mut self, id: TopicId) -> ErrorCode {
        let topic_id = uuid_bytes(id.0);
        code(
            self.request(Request::PurgeTopic(proto::PurgeTopicRequest { topic_id }))
                .error_code,
        )
    }

    fn expire_topics(&mut self, agreed_ms: i64) {
        self.request(Request::ExpireKeptTopics(proto::ExpireKeptTopicsRequest { agreed_ms }));
    }

    fn fate(&self, broker: i32, id: TopicIdPartition) -> LogFate {
        let log = StoredLog {
            id,
            topic: &TopicName::new("t"),
            last_epoch: None,
            is_empty: false,
        };
        fate_of(&self.image, BrokerId(broker), log)
    }
}

/// The topic `t` on three brokers, of which the third isn't in sync.
fn with_topic() -> (Cluster, TopicIdPartition) {
    let mut cluster = Cluster::with_brokers(3, 2);
    let id = cluster.topic("t", &[1, 2, 3]);
    cluster.propose(id, &[1, 2]);
    for key in ["retention.bytes", "segment.ms"] {
        cluster.set_config(ConfigResourceType::Topic, "t", key, Some("5"));
    }
    (cluster, id)
}

fn log(state: KeptLogState, log_end_offset: i64) -> Vec<KeptLog> {
    vec![KeptLog {
        state: state.into(),
        log_end_offset,
        ..KeptLog::default()
    }]
}

fn whole(end: i64) -> Vec<KeptLog> {
    log(KeptLogState::Whole, end)
}

/// The plan from the answers of the first brokers.
fn plan(kept: &KeptTopic, answers: &[Vec<KeptLog>]) -> UndeletePlan {
    plan_undelete(kept, &(1..).zip(answers.iter().cloned()).collect())
}

fn request(kept: &KeptTopic, configs: &[(&str, &str)]) -> UndeleteTopicRequest {
    let entry = |&(key, value): &(&str, &str)| proto::ConfigEntry {
        key: key.to_owned(),
        value: Some(value.to_owned()),
    };
    UndeleteTopicRequest {
        topic_id: kept.topic_id.clone(),
        name: kept.name.clone(),
        configs: configs.iter().map(entry).collect(),
        partitions: plan(kept, &[whole(9), whole(9), whole(4)]).partitions,
        ..Default::default()
    }
}

#[test]
fn the_name_of_a_kept_topic_is_free_and_a_new_topic_inherits_nothing() {
    let (mut cluster, id) = with_topic();
    let (before, from) = (cluster.image.clone(), cluster.records.len());
    assert_eq!(cluster.delete("t").unwrap().deadline_ms, DAY_MS);
    let delta = ImageDelta::of(&before, &cluster.image, &cluster.records[from..]);
    assert_eq!(delta, ImageDelta::between(&before, &cluster.image));
    assert!(delta.topics_deleted.contains_key(&id.topic_id) && delta.topics_set_aside.is_empty());
    assert_ne!(cluster.topic("t", &[1]), id);
    assert!(cluster.image.topic_config(&TopicName::new("t")).is_empty());
    assert_eq!([cluster.fate(1, id), cluster.fate(4, id)], [KEPT, LogFate::Deleted]);
}

#[test]
fn an_upgraded_cluster_keeps_topics_only_after_the_key_is_set() {
    for (file, deadline) in [(None, None), (Some(7), Some(7))] {
        let mut cluster = Cluster::unmarked(3);
        cluster.defaults.undo.keep_ms = file;
        assert_eq!(
            cluster.image.undo_keep_ms(file),
            file.unwrap_or(0),
            "under a controller of 0.5"
        );
        cluster.adopt();
        cluster.start(1, false);
        cluster.topic("t", &[1]);
        assert_eq!(cluster.delete("t").map(|kept| kept.deadline_ms), deadline);
    }
}

#[test]
fn an_explicit_delay_limits_the_time_and_internal_topics_are_not_kept() {
    for (kind, name, key, value, deadline) in [
        (ConfigResourceType::Broker, "", KEEP_MS, "0", None),
        (
            ConfigResourceType::Broker,
            "2",
            "log.segment.delete.delay.ms",
            "8",
            Some(8),
        ),
        (ConfigResourceType::Topic, "t", "file.delete.delay.ms", "9", Some(9)),
        (
            ConfigResourceType::Topic,
            "t",
            "file.delete.delay.ms",
            "60000",
            Some(DAY_MS),
        ),
        (
            ConfigResourceType::Broker,
            "",
            "log.segment.delete.delay.ms",
            "60000",
            Some(DAY_MS),
        ),
    ] {
        let (mut cluster, _) = with_topic();
        assert_eq!(cluster.set_config(kind, name, key, Some(value)), ErrorCode::None);
        assert_eq!(cluster.delete("t").map(|kept| kept.deadline_ms), deadline);
    }
}

#[test]
fn a_topic_is_kept_no_longer_than_its_retention_or_its_deadline_for_compaction() {
    const LAG: (&str, &str) = ("max.compaction.lag.ms", "6");
    let cases = [
        (&[][..], None, 3_600_000),
        (&[], Some("8"), 8),
        (&[("retention.ms", "9"), LAG], Some("8"), 9),
        (&[("retention.ms", "-1")], Some("8"), DAY_MS),
        (&[("cleanup.policy", "compact")], Some("8"), DAY_MS),
        (&[("cleanup.policy", "compact"), LAG], None, 6),
        (&[("cleanup.policy", "compact,delete"), LAG], Some("5"), 5),
    ];
    for (configs, default, deadline) in cases {
        let (mut cluster, _) = with_topic();
        let file = config::BrokerDefaults::new(config::Properties::parse("log.retention.hours=1"));
        cluster.defaults.undo = UndoSettings::of_node(&file);
        cluster.set_config(ConfigResourceType::Broker, "", "log.retention.ms", default);
        for (key, value) in configs {
            cluster.set_config(ConfigResourceType::Topic, "t", key, Some(value));
        }
        assert_eq!(cluster.delete("t").unwrap().deadline_ms, deadline, "{configs:?}");
    }
}

#[test]
fn a_topics_default_delay_counts_where_the_brokers_erase_early() {
    let (mut cluster, _) = with_topic();
    cluster.set_config(ConfigResourceType::Broker, "", "log.segment.delete.delay.ms", Some("8"));
    cluster.set_config(ConfigResourceType::Topic, "t", "file.delete.delay.ms", Some("60000"));
    assert_eq!(cluster.delete("t").unwrap().deadline_ms, 60_000);
}

#[test]
fn the_deadline_needs_the_agreed_time_proves_the_deletion_again_and_spares_claimed_logs() {
    let (mut cluster, id) = with_topic();
    let successor = cluster.delete("t").unwrap().successor();
    cluster.now = cluster.now.plus_ms(9 * DAY_MS);
    cluster.expire_topics(DAY_MS - 1);
    for other in 0..10_001 {
        let topic_id = uuid_bytes(Uuid::from_u128(other));
        cluster.image.replay(&proto::DeletedTopic { topic_id }.into()).unwrap();
    }
    assert_eq!(cluster.fate(1, id), KEPT);
    cluster.expire_topics(DAY_MS);
    let fates = [None, Some(successor)].map(|claimed| fate_of_kept(&cluster.image, id.topic_id, claimed, false));
    assert_eq!(fates, [LogFate::Deleted, LogFate::Served]);
}

#[test]
fn the_oldest_topics_above_the_limit_are_forgotten() {
    let mut image = Cluster::new(1).image;
    for (id, deleted_ms) in [(1, 6), (2, 5), (3, 7)] {
        let kept = KeptTopic {
            topic_id: vec![id; 16].into(),
            successor_id: vec![id + 3; 16].into(),
            deleted_ms,
            deadline_ms: DAY_MS,
            partitions: vec![proto::Partition::default(); 34_000],
            ..KeptTopic::default()
        };
        image.replay(&kept.into()).unwrap();
    }
    let records = expire_kept_topics(&image, &proto::ExpireKeptTopicsRequest::default()).records;
    image.replay_all(&records).unwrap();
    assert!(image.kept_topics().map(|kept| kept.deleted_ms).eq([6, 7]));
}

#[test]
fn a_purge_erases_an_existing_or_kept_topic_with_its_claimed_logs() {
    let (mut cluster, id) = with_topic();
    let kept = cluster.delete("t").unwrap();
    let existing = cluster.topic("t", &[1]);
    for id in [id, existing, id] {
        assert_eq!(cluster.purge(id.topic_id), ErrorCode::None);
        assert_eq!(cluster.fate(1, id), LogFate::Deleted);
    }
    assert_eq!(
        fate_of_kept(&cluster.image, id.topic_id, Some(kept.successor()), false),
        LogFate::Deleted
    );
    assert_eq!(cluster.undelete(&request(&kept, &[])), ErrorCode::UnknownTopicId);
    assert_eq!(
        cluster.changes.iter().filter(|it| it.event == "purged a topic").count(),
        2
    );
}

#[test]
fn an_undelete_replaces_only_the_named_topic_and_can_be_repeated() {
    let (mut cluster, id) = with_topic();
    let kept = cluster.delete("t").unwrap();
    let namesake = cluster.topic("t", &[1]);
    let mut request = request(&kept, &[("retention.bytes", "-1")]);
    request.replaced_id = kept.topic_id.clone();
    assert_eq!(cluster.undelete(&request), ErrorCode::TopicAlreadyExists);
    request.replaced_id = uuid_bytes(namesake.topic_id.0);
    let check = UndeleteTopicRequest {
        partitions: Vec::new(),
        ..request.clone()
    };
    assert_eq!(
        (cluster.undelete(&check), cluster.fate(1, namesake)),
        (ErrorCode::None, LogFate::Served)
    );
    assert_eq!(
        [cluster.undelete(&request), cluster.undelete(&request)],
        [ErrorCode::None; 2]
    );

    let topic_id = cluster.image.undeleted_as(id.topic_id).unwrap();
    let new = TopicIdPartition { topic_id, ..id };
    assert!(
        cluster
            .image
            .topic_config(&TopicName::new("t"))
            .values()
            .eq(["-1", "5"])
    );
    assert!(matches!(cluster.fate(1, namesake), LogFate::SetAside(_)));
    assert!(!cluster.image.is_rescued_from(topic_id, namesake.topic_id));
    assert!(cluster.report(new, &[(1, 0, 9), (2, 0, 9)]));
    assert_eq!(cluster.reports.last().unwrap().kind, ChangeKind::LeaderElected);
    assert_eq!((cluster.state(new).0, cluster.partition(new).replicas.len()), (1, 3));

    request.name = "other".to_owned();
    assert_eq!(
        [cluster.undelete(&request), cluster.purge(id.topic_id)],
        [ErrorCode::InvalidRequest; 2]
    );
    cluster.expire_topics(DAY_MS);
    assert!(!cluster.image.was_deleted(topic_id));
}

#[test]
fn a_tiered_topic_returns_with_its_marks_and_no_override_drops_them() {
    let (mut cluster, id) = with_topic();
    cluster.set_config(ConfigResourceType::Topic, "t", "remote.storage.enable", Some("true"));
    let mark = |id| TierMark {
        manifest: "m".to_owned(),
        end_offset: 5,
        tiered_end: 5,
        ..TierMark::blank(id)
    };
    cluster.image.replay(&mark(id).into()).unwrap();
    let kept = cluster.delete("t").unwrap();
    assert_eq!(
        cluster.undelete(&request(&kept, &[("remote.storage.enable", "false")])),
        ErrorCode::InvalidConfig
    );
    assert_eq!(cluster.undelete(&request(&kept, &[])), ErrorCode::None);
    let new = TopicIdPartition {
        topic_id: kept.successor(),
        ..id
    };
    assert_eq!(cluster.partition(new).tier.as_deref(), Some(&mark(new)));
}

#[test]
fn a_mirrored_topic_returns_as_one_that_takes_writes() {
    let (mut cluster, id) = with_topic();
    let mut kept = cluster.delete("t").unwrap();
    kept.partitions[0].mirrored = true;
    cluster.image.replay(&kept.clone().into()).unwrap();
    assert_eq!(cluster.undelete(&request(&kept, &[])), ErrorCode::None);
    let new = cluster.partition(TopicIdPartition {
        topic_id: kept.successor(),
        ..id
    });
    assert_eq!(new.mirroring, Mirroring::StoppedAt(new.leader_epoch));
}

#[test]
fn a_broker_that_returns_from_a_power_cut_does_not_vouch_for_its_log() {
    let (mut cluster, id) = with_topic();
    cluster.delete("t");
    for (broker, unclean) in [(1, false), (2, true), (2, false)] {
        cluster.start(broker, unclean);
    }
    assert_eq!(
        [cluster.fate(1, id), cluster.fate(2, id)],
        [KEPT, LogFate::Kept { is_clean: false }]
    );
}

#[test]
fn one_whole_log_of_the_isr_is_the_proof_and_all_logs_become_replicas() {
    let kept = with_topic().0.delete("t").unwrap();
    let plan = plan(&kept, &[log(KeptLogState::NoNote, 9), whole(9), whole(12)]);
    assert_eq!((plan.doubts, plan.spans[0].end_offset), (Vec::new(), 9));
    assert_eq!(plan.partitions[0].holders, [2]);
    assert_eq!(plan.claims, BTreeMap::from([1, 2, 3].map(|broker| (broker, vec![0]))));
}

#[test]
fn the_plan_names_what_is_not_proven() {
    let kept = with_topic().0.delete("t").unwrap();
    assert_eq!(
        plan(&kept, &[whole(9), whole(9)]).doubts,
        [],
        "broker 3 was not in sync"
    );
    let only = |log| vec![log, Vec::new(), whole(4)];
    for (answers, doubt) in [
        (vec![whole(9)], Doubt::BrokerDown(2)),
        (vec![Vec::new(); 3], Doubt::NoLog),
        (only(Vec::new()), Doubt::NotInSync),
        (only(log(KeptLogState::NoNote, 9)), Doubt::NoNote),
        (only(log(KeptLogState::EndUnknown, 9)), Doubt::EndUnknown),
        (only(log(KeptLogState::Shortened, 8)), Doubt::Shortened),
        (only(log(KeptLogState::Damaged, 9)), Doubt::Damaged),
    ] {
        assert_eq!(plan(&kept, &answers).doubts, [(0, doubt)]);
    }
}

#[test]
fn the_plan_counts_what_the_bucket_has() {
    let kept = with_topic().0.delete("t").unwrap();
    let tiered = proto::TieredLog {
        end_offset: 5,
        lost_offset: Some(2),
        ..Default::default()
    };
    let outlook = proto::Outlook {
        has_backup: true,
        tiered: vec![tiered],
        ..Default::default()
    };
    let [mut with_log, mut without] = [whole(9), Vec::new()].map(|log| plan(&kept, &vec![log; 3]));
    with_log.add_bucket(&outlook);
    assert_eq!(with_log.doubts, [], "the log has the records of the lost piece");
    without.add_bucket(&outlook);
    assert_eq!(without.doubts, [(0, Doubt::OnlyInBackup), (0, Doubt::LostPiece(2))]);
    assert_eq!(without.spans[0].end_offset, 5);
}

#[test]
fn another_broker_takes_the_place_of_a_removed_one() {
    let (mut cluster, id) = with_topic();
    let mut kept = cluster.delete("t").unwrap();
    kept.partitions[0].replicas = vec![1, 9, 2];
    cluster.image.replay(&kept.clone().into()).unwrap();
    assert_eq!(cluster.undelete(&request(&kept, &[])), ErrorCode::None);
    let new = TopicIdPartition {
        topic_id: kept.successor(),
        ..id
    };
    assert_eq!(cluster.partition(new).replicas, [1, 2, 3].map(BrokerId));
}

#[test]
fn an_outcome_is_stored_once_and_only_for_a_topic_that_may_return() {
    let (mut cluster, id) = with_topic();
    let store = |cluster: &mut Cluster, producer_id, committed| {
        let outcome = proto::StoredOutcome {
            topic_id: uuid_bytes(id.topic_id.0),
            producer_id,
            producer_epoch: 3,
            committed,
        };
        let error = code(cluster.request(Request::StoreOutcome(outcome)).error_code);
        let image = crate::MetadataImage::from_snapshot(cluster.image.offset(), cluster.image.to_records()).unwrap();
        let at = |epoch| image.stored_outcome(id.topic_id, types::ProducerIdAndEpoch::new(producer_id, epoch));
        error.is_none().then(|| [2, 3, 4].map(at))
    };
    assert_eq!(store(&mut cluster, 7, true), None);
    cluster.delete("t");
    for committed in [true, false] {
        assert_eq!(store(&mut cluster, 7, committed), Some([None, Some(true), None]));
    }
    assert_eq!(store(&mut cluster, 8, false), Some([Some(false), Some(false), None]));
    cluster.purge(id.topic_id);
    assert_eq!(store(&mut cluster, 9, true), Some([None; 3]));
}

#[test]
fn kept_topics_give_way_on_a_disk_above_80_percent() {
    let discarded = |free, topics: &[(char, u64)]| String::from_iter(without_room(Disk { total: 1_000, free }, topics));
    assert_eq!(discarded(200, &[('a', 700)]), "");
    assert_eq!(discarded(150, &[('a', 14)]), "");
    assert_eq!(discarded(150, &[('a', 9), ('b', 9)]), "a");
    assert_eq!(discarded(100, &[('a', 5), ('b', 500)]), "b");
    assert_eq!(discarded(0, &[('a', 0), ('b', 1)]), "ab");
}

#[test]
fn a_cancelled_reassignment_does_not_favour_an_expired_log_after_an_undelete() {
    // From level 6 on, the plan's logs are known to be complete, so the longest one wins even if it has expired.
    let mut cluster = Cluster::at(Level(5), 2);
    (1..=4).for_each(|id| cluster.start(id, false));
    cluster.topic("t", &[1, 2, 3]);
    assert_eq!(cluster.reassign("t", Some(&[1, 2, 4])), ErrorCode::None);
    let kept = cluster.delete("t").unwrap();
    assert_eq!(cluster.undelete(&request(&kept, &[])), ErrorCode::None);
    let id = TopicIdPartition {
        topic_id: cluster.image.topic("t").unwrap().id,
        partition: types::PartitionIndex(0),
    };
    assert_eq!(cluster.reassign("t", None), ErrorCode::None);
    assert!(cluster.report(id, &[(1, -1, 68), (2, 0, 9), (3, 0, 4)]));
    assert_eq!(cluster.state(id).0, 2);
}

#[test]
fn a_witness_is_a_proof_if_no_replica_was_eligible() {
    let mut kept = with_topic().0.delete("t").unwrap();
    let witness = proto::FormerMember {
        broker_id: 2,
        leader_epoch: 0,
        log: proto::FormerLog::Synced.into(),
    };
    (kept.partitions[0].isr, kept.partitions[0].former_members) = (Vec::new(), vec![witness]);
    let plan = plan(&kept, &[whole(9), whole(8), whole(4)]);
    assert_eq!(plan.doubts, []);
    assert_eq!(plan.partitions[0].holders, [2]);
}
