//! Policies: their rules on each way in, the topics that are older than a rule, and the limit on bytes.

use bytes::Bytes;
use types::{ErrorCode, TopicIdPartition};

use super::cluster::{Cluster, code};
use super::default_replicas::start_with;
use crate::levels::Level;
use crate::policies::{PolicySizes, statuses};
use crate::proto::ConfigResourceType::{Broker, Topic};
use crate::proto::change_mirror_request::Change;
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;
use crate::proto::{self, AlterPolicyRequest, ControlResponse, CreateTopicItem, Policy};
use crate::record::uuid_bytes;

const OK: ErrorCode = ErrorCode::None;
const REFUSED: ErrorCode = ErrorCode::PolicyViolation;
const WEEK_MS: u64 = 604_800_000;

fn policy(prefix: &str) -> Policy {
    Policy {
        prefix: prefix.to_owned(),
        ..Policy::default()
    }
}

fn strict() -> Policy {
    let forbidden = [
        "cleanup.policy=compact",
        "flush.messages",
        "unclean.leader.election.enable=true",
    ];
    Policy {
        min_replicas: Some(3),
        min_insync_replicas: Some(2),
        max_partitions: Some(4),
        max_total_partitions: Some(6),
        max_retention_ms: Some(WEEK_MS),
        forbidden_settings: forbidden.map(str::to_owned).into(),
        ..policy("a.")
    }
}

fn item(name: &str, partitions: i32, replication_factor: i32, configs: &[(&str, &str)]) -> CreateTopicItem {
    let entry = |&(key, value): &(&str, &str)| proto::ConfigEntry {
        key: key.to_owned(),
        value: Some(value.to_owned()),
    };
    CreateTopicItem {
        name: name.to_owned(),
        partitions,
        replication_factor,
        configs: configs.iter().map(entry).collect(),
        ..CreateTopicItem::default()
    }
}

fn with_policy(policy: Policy) -> Cluster {
    let mut cluster = Cluster::with_brokers(4, 0);
    cluster.set_policy(policy);
    cluster
}

impl Cluster {
    fn alter_policy(&mut self, policy: Policy, delete: bool, validate_only: bool) -> ControlResponse {
        self.request(Request::AlterPolicy(AlterPolicyRequest {
            policy: Some(policy),
            delete,
            validate_only,
        }))
    }

    fn set_policy(&mut self, policy: Policy) {
        assert_eq!(self.alter_policy(policy, false, false).error_message, "");
    }

    fn add_partitions(&mut self, name: &str, count: i32) -> ErrorCode {
        let topics = vec![proto::CreatePartitionsItem {
            name: name.to_owned(),
            count,
            ..Default::default()
        }];
        let request = proto::CreatePartitionsRequest {
            topics,
            validate_only: false,
        };
        match self.request(Request::CreatePartitions(request)).response {
            Some(Response::CreatePartitions(answer)) => code(answer.topics[0].error_code),
            other => panic!("{other:?}"),
        }
    }

    fn breaches(&self, policy: Policy) -> Vec<String> {
        let status = statuses(&self.image, vec![policy], true).remove(0);
        assert_eq!(status.breach_count as usize, status.breaches.len());
        Vec::from_iter(status.breaches.iter().map(|it| format!("{}: {}", it.topic, it.message)))
    }

    /// Stores the verdicts, and returns whether the topic's producers are refused.
    fn judge(&mut self, sizes: &mut PolicySizes, topic: &str) -> bool {
        for verdict in sizes.verdicts(&self.image) {
            self.request(Request::SetPolicyFullness(verdict));
        }
        self.image.full_policy_of(topic, false).is_some()
    }

    fn report_size(&self, sizes: &mut PolicySizes, broker_id: i32, id: TopicIdPartition, bytes: u64) {
        let size = proto::ReplicaSize {
            topic_id: uuid_bytes(id.topic_id.0),
            index: id.partition.0,
            bytes,
        };
        let report = proto::SizeReport {
            broker_id,
            broker_epoch: self.epoch(broker_id),
            sizes: vec![size],
        };
        sizes.add(&self.image, &report);
    }
}

#[test]
fn a_creation_that_breaks_a_rule_gets_it_in_words() {
    let mut cluster = with_policy(strict());
    #[rustfmt::skip]
    let cases = [
        (item("a.t", 5, 3, &[]), "it may have at most 4 partitions, not 5"),
        (item("a.t", 1, 2, &[("min.insync.replicas", "2")]), "it needs at least 3 replicas, not 2"),
        (item("a.t", 1, 3, &[("min.insync.replicas", "1")]), "it needs at least 2 min.insync.replicas, not 1"),
        (item("a.t", 1, 3, &[("retention.ms", "-1")]), "it needs a retention.ms from 0 to 604800000, not -1"),
        (item("a.t", 1, 3, &[("cleanup.policy", "")]), "it may keep records for at most 604800000 ms, so it needs a cleanup.policy"),
        (item("a.t", 1, 3, &[("cleanup.policy", "delete, compact")]), "it may not have cleanup.policy=compact"),
        (item("a.t", 1, 3, &[("flush.messages", "1")]), "it may not set flush.messages"),
        (item("a.t", 1, 3, &[("unclean.leader.election.enable", " TRUE")]), "it may not have unclean.leader.election.enable=true"),
    ];
    for (item, rule) in cases {
        let elsewhere = CreateTopicItem {
            name: format!("b.{}", cluster.image.offset()),
            ..item.clone()
        };
        let result = cluster.create(item);
        assert_eq!(code(result.error_code), REFUSED);
        assert_eq!(
            result.error_message,
            format!("topic a.t would break the policy for a.*: {rule}")
        );
        assert_eq!(cluster.create(elsewhere).error_message, "");
    }
    assert_eq!(cluster.create(item("a.t", -1, -1, &[])).error_message, "");
}

#[test]
fn the_total_counts_the_earlier_topics_of_a_request_and_of_a_dry_run() {
    let mut cluster = with_policy(strict());
    for validate_only in [true, false] {
        let topics = vec![item("a.1", 4, 3, &[]), item("a.2", 3, 3, &[]), item("a.3", 1, 3, &[])];
        let answer = cluster.request(Request::CreateTopics(proto::CreateTopicsRequest {
            topics,
            validate_only,
        }));
        let Some(Response::CreateTopics(answer)) = answer.response else {
            panic!()
        };
        assert_eq!(
            Vec::from_iter(answer.topics.iter().map(|it| code(it.error_code))),
            [OK, REFUSED, OK]
        );
    }
    assert_eq!(cluster.add_partitions("a.1", 5), REFUSED);
    assert_eq!(cluster.add_partitions("a.3", 3), REFUSED);
    assert_eq!(cluster.add_partitions("a.3", 2), OK);
}

#[test]
fn every_matching_policy_applies_but_none_to_the_clusters_own_topics() {
    let mut cluster = with_policy(Policy {
        max_partitions: Some(2),
        ..policy("")
    });
    cluster.set_policy(strict());
    assert!(
        cluster
            .create(item("a.t", 3, 3, &[]))
            .error_message
            .contains("policy for *")
    );
    assert!(
        cluster
            .create(item("a.t", 2, 1, &[]))
            .error_message
            .contains("policy for a.*")
    );
    for name in ["__consumer_offsets", "_schemas"] {
        assert_eq!(cluster.create(item(name, 3, 1, &[])).error_message, "");
    }
    assert!(!policy("").covers(access::AUDIT_TOPIC));
    assert_eq!(code(cluster.create(item("__mine", 3, 1, &[])).error_code), REFUSED);
    cluster.alter_policy(policy(""), true, false);
    assert_eq!(cluster.create(item("a.t", 3, 3, &[])).error_message, "");
}

#[test]
fn inherited_values_count_wherever_they_are_set() {
    let mut cluster = with_policy(strict());
    cluster.create(item("a.own", 1, 3, &[("retention.ms", "5")]));
    assert_eq!(cluster.set_config(Broker, "", "log.retention.ms", Some("-1")), OK);
    assert_eq!(cluster.set_config(Topic, "a.own", "retention.ms", None), REFUSED);
    let refusal = cluster.create(item("a.new", 1, 3, &[])).error_message;
    assert!(refusal.ends_with("not -1 (the cluster's default)"), "{refusal}");
    assert_eq!(cluster.set_config(Broker, "", "log.retention.ms", None), OK);
    assert_eq!(cluster.set_config(Topic, "a.own", "retention.ms", None), OK);
    for (broker, key, value) in [
        ("", "log.retention.ms", "604800001"),
        ("2", "log.retention.ms", "-1"),
        ("", "min.insync.replicas", "1"),
        ("", "unclean.leader.election.enable", "true"),
    ] {
        assert_eq!(cluster.set_config(Broker, broker, key, Some(value)), REFUSED, "{key}");
    }
    // A broker's file can't be refused, but it is seen.
    start_with(&mut cluster, 5, "log.retention.hours=169");
    assert_eq!(
        cluster.breaches(strict()),
        ["a.own: it needs a retention.ms from 0 to 604800000, not 608400000 (the cluster's default)"]
    );
    assert_eq!(code(cluster.create(item("a.new", 1, 3, &[])).error_code), REFUSED);
    assert_eq!(cluster.set_config(Broker, "", "log.retention.ms", Some("9")), OK);
    assert_eq!(cluster.breaches(strict()), [""; 0]);
}

#[test]
fn an_older_topic_is_listed_and_can_be_moved_and_repaired_but_not_made_worse() {
    let mut cluster = Cluster::with_brokers(4, 0);
    let id = cluster.topic("a.old", &[1, 2]);
    cluster.set_config(Topic, "a.old", "retention.ms", Some("900000000"));
    cluster.set_config(Topic, "a.old", "flush.messages", Some("5"));
    let (breaches, offset) = (cluster.breaches(strict()), cluster.image.offset());
    assert_eq!(breaches.len(), 4, "{breaches:?}");
    cluster.alter_policy(strict(), false, true);
    assert_eq!(cluster.image.offset(), offset);
    cluster.set_policy(strict());
    assert_eq!(cluster.image.offset().0, offset.0 + 1, "only the policy is written");

    assert_eq!(cluster.add_partitions("a.old", 2), REFUSED);
    assert_eq!(cluster.reassign("a.old", Some(&[1])), REFUSED);
    assert_eq!(cluster.reassign("a.old", Some(&[1, 2, 3])), OK);
    assert_eq!(cluster.reassign("a.old", Some(&[1, 4])), OK);
    assert_eq!(cluster.reassign("a.old", None), OK);
    for (key, value, expected) in [
        ("retention.ms", Some("900000001"), REFUSED),
        ("retention.ms", Some("800000000"), OK),
        ("segment.ms", Some("5"), OK),
        ("flush.messages", Some("6"), REFUSED),
        ("flush.messages", None, OK),
        ("retention.ms", None, OK),
    ] {
        assert_eq!(
            cluster.set_config(Topic, "a.old", key, value),
            expected,
            "{key}={value:?}"
        );
    }
    assert_eq!(cluster.reassign("a.old", Some(&[1, 2, 3])), OK);
    cluster.propose(id, &[1, 2, 3]);
    assert_eq!(cluster.breaches(strict()), [""; 0]);
    assert_eq!(cluster.reassign("a.old", Some(&[1, 2])), REFUSED);
}

#[test]
fn an_undelete_and_a_rescue_are_checked_but_not_a_replacement() {
    let mut cluster = Cluster::with_brokers(3, 0);
    cluster.topic("a.gone", &[1]);
    cluster.topic("a.damaged", &[1]);
    let kept = cluster.delete("a.gone").unwrap();
    cluster.set_policy(strict());
    for (name, expected) in [("a.gone", REFUSED), ("b", OK)] {
        // Without partitions, it is the check of the plan.
        for partitions in [Vec::new(), vec![proto::RescuedPartition::default()]] {
            let undelete = Request::UndeleteTopic(proto::UndeleteTopicRequest {
                topic_id: kept.topic_id.clone(),
                name: name.to_owned(),
                partitions,
                ..Default::default()
            });
            assert_eq!(code(cluster.request(undelete).error_code), expected);
        }
    }
    let rescue = |name: &str, topic_id: &'static [u8]| {
        Request::RescueTopic(proto::RescueTopicRequest {
            name: name.to_owned(),
            topic_id: Bytes::from_static(topic_id),
            partitions: vec![proto::RescuedPartition {
                holders: vec![1],
                ..Default::default()
            }],
            ..Default::default()
        })
    };
    assert_eq!(code(cluster.request(rescue("a.lost", &[])).error_code), REFUSED);
    assert_eq!(code(cluster.request(rescue("a.lost", &[9; 16])).error_code), REFUSED);
    let name = "a.damaged".to_owned();
    cluster.request(Request::SetTopicAside(proto::SetTopicAsideRequest { name }));
    assert_eq!(cluster.request(rescue("a.damaged", &[9; 16])).error_message, "");
}

#[test]
fn a_mirror_is_told_why_a_topic_isnt_created_or_grown() {
    let mut cluster = with_policy(strict());
    let mut change = |change| {
        let request = proto::ChangeMirrorRequest {
            name: "old".to_owned(),
            version: cluster.image.mirror("old").map_or(0, |mirror| mirror.version),
            change: Some(change),
        };
        match cluster.request(Request::ChangeMirror(request)).response {
            Some(Response::ChangeMirror(answer)) => String::from_iter(answer.refused.into_iter().map(|it| it.reason)),
            other => panic!("{other:?}"),
        }
    };
    change(Change::Create(proto::MirrorSource {
        cluster_id: "village".to_owned(),
        settings: Vec::new(),
    }));
    let copy = |partitions, replication_factor| {
        let topics = vec![proto::CopiedTopic {
            name: "a.t".to_owned(),
            source_topic_id: Bytes::from_static(&[7; 16]),
            source_epochs: vec![0; partitions],
            replication_factor,
            ..Default::default()
        }];
        Change::CopyTopics(proto::CopyTopics { topics, adopts: false })
    };
    assert!(change(copy(4, 2)).contains("at least 3 replicas"));
    assert_eq!(change(copy(4, 3)), "");
    assert!(change(copy(5, 3)).contains("at most 4 partitions"));
}

#[test]
fn a_policy_is_validated_needs_its_level_and_leaves_events() {
    let mut cluster = Cluster::with_brokers(1, 0);
    cluster.defaults.keeps_events = true;
    let forbidding = |setting: &str| Policy {
        forbidden_settings: vec![setting.to_owned()],
        ..policy("a")
    };
    for (policy, text) in [
        (policy("a*"), "a prefix has"),
        (forbidding("retention.mss"), "did you mean retention.ms?"),
        (forbidding("cleanup.policy=shred"), "shred"),
        (forbidding(&"x".repeat(3_000)), "at most 2048 bytes"),
    ] {
        let message = cluster.alter_policy(policy, false, false).error_message;
        assert!(message.contains(text), "{message}");
    }
    cluster.set_policy(forbidding("retention.ms"));
    cluster.set_policy(forbidding("retention.ms"));
    cluster.alter_policy(policy("a"), true, false);
    let events = Vec::from_iter(cluster.image.events().all().map(|event| event.text.as_str()));
    assert_eq!(
        events,
        ["set a policy: a* --forbid retention.ms", "deleted a policy: a*"]
    );
    let refusal = Cluster::at(Level::OLDEST, 1).alter_policy(policy("a"), false, false);
    assert!(refusal.error_message.contains("finished upgrade"));
}

#[test]
fn the_bytes_count_once_through_failovers_of_leaders_and_of_the_controller() {
    let limit = |bytes| Policy {
        max_bytes: Some(bytes),
        ..policy("a.")
    };
    let (mut cluster, mut sizes) = (with_policy(limit(100)), PolicySizes::default());
    let [one, two, other] =
        [("a.1", [1, 2]), ("a.2", [2, 1]), ("b", [1, 2])].map(|(name, ids)| cluster.topic(name, &ids));
    cluster.report_size(&mut sizes, 1, one, 60);
    cluster.report_size(&mut sizes, 2, two, 39);
    cluster.report_size(&mut sizes, 1, other, 500);
    cluster.fence(1);
    cluster.report_size(&mut sizes, 2, one, 60);
    cluster.report_size(&mut sizes, 1, one, 90);
    assert!(!cluster.judge(&mut sizes, "a.1"));
    cluster.report_size(&mut sizes, 2, two, 40);
    assert!(cluster.judge(&mut sizes, "a.1") && !cluster.judge(&mut sizes, "b"));

    // A new controller lifts the verdict only when it has all sizes.
    let mut sizes = PolicySizes::default();
    cluster.report_size(&mut sizes, 2, two, 0);
    assert!(cluster.judge(&mut sizes, "a.1"));
    cluster.report_size(&mut sizes, 2, one, 60);
    assert!(!cluster.judge(&mut sizes, "a.1"));

    // A verdict for an earlier limit is dropped, and a higher limit needs no sizes.
    cluster.set_policy(limit(60));
    let late = sizes.verdicts(&cluster.image).remove(0);
    cluster.set_policy(limit(50));
    cluster.request(Request::SetPolicyFullness(late));
    assert!(cluster.image.full_policy_of("a.1", false).is_none() && cluster.judge(&mut sizes, "a.1"));
    cluster.set_policy(limit(60));
    assert!(cluster.image.full_policy_of("a.1", false).is_some());
    cluster.set_policy(limit(61));
    assert!(!cluster.judge(&mut PolicySizes::default(), "a.1"));
}

#[test]
fn tombstones_are_refused_from_twice_the_limit_on() {
    let limit = |bytes| Policy {
        max_bytes: Some(bytes),
        ..policy("a.")
    };
    let (mut cluster, mut sizes) = (with_policy(limit(100)), PolicySizes::default());
    let id = cluster.topic("a.1", &[1, 2]);
    for (bytes, refuses_tombstones) in [(100, false), (199, false), (200, true), (199, false), (300, true)] {
        cluster.report_size(&mut sizes, 1, id, bytes);
        assert!(cluster.judge(&mut sizes, "a.1") && sizes.verdicts(&cluster.image).is_empty());
        assert_eq!(cluster.image.full_policy_of("a.1", true).is_some(), refuses_tombstones);
    }
    // A new controller that knows no sizes keeps the verdict, and a higher limit needs none.
    assert!(PolicySizes::default().verdicts(&cluster.image).is_empty());
    cluster.set_policy(limit(151));
    let refuses = |only_deletes| cluster.image.full_policy_of("a.1", only_deletes).is_some();
    assert!(refuses(false) && !refuses(true));
}
