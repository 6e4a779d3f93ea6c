//! The replication factor and the min ISR of topics for which the operator has set none.

use config::{BrokerDefaults, MinIsr, Properties};
use types::{BrokerId, TopicIdPartition, TopicName};

use super::cluster::Cluster;
use super::levels::raise;
use crate::control::can_grow_topics;
use crate::image::numbers;
use crate::levels::{Level, Release};
use crate::proto::control_request::Request;
use crate::proto::{
    AlterPartitionReassignmentsRequest, BrokerIds, ConfigEntry, CreatePartitionsItem, CreatePartitionsRequest,
    CreateTopicItem, GrowTopicsRequest, ReassignmentItem,
};
use crate::setting_features;

const UNSET: usize = 0;
const TRANSACTIONS: &str = "__transaction_state";

/// Starts a broker with this properties file.
pub(super) fn start_with(cluster: &mut Cluster, id: i32, file: &str) {
    let mut request = cluster.registration(id);
    request.previous_broker_epoch = cluster.image.broker(BrokerId(id)).map(|it| it.epoch.0);
    request.rack = Properties::parse(file).get("broker.rack").map(str::to_owned);
    let defaults = BrokerDefaults::new(Properties::parse(file));
    request.features.extend(setting_features(&defaults));
    assert_eq!(cluster.request(Request::RegisterBroker(request)).error_code, 0);
    cluster.unfence(id);
}

fn item(name: &str, replication_factor: i32) -> CreateTopicItem {
    CreateTopicItem {
        name: name.to_owned(),
        partitions: 1,
        replication_factor,
        ..CreateTopicItem::default()
    }
}

/// What a broker without settings requests for its transactions.
fn transactions() -> CreateTopicItem {
    CreateTopicItem {
        wait_for_replication: true,
        configs: vec![ConfigEntry {
            key: "min.insync.replicas".to_owned(),
            value: Some("2".to_owned()),
        }],
        ..item(TRANSACTIONS, 3)
    }
}

fn min_isr(cluster: &Cluster, topic: &str) -> MinIsr {
    cluster.image.min_insync_replicas(&TopicName::new(topic))
}

fn first_partition(cluster: &Cluster, topic: &str) -> TopicIdPartition {
    let topic = cluster.image.topic(topic).unwrap();
    topic.partitions_with_ids().next().unwrap().0
}

/// Lets the topics grow, and the new replicas catch up. Returns the replicas of the transactions.
fn grow(cluster: &mut Cluster) -> Vec<i32> {
    let has_work = can_grow_topics(&cluster.image, &cluster.defaults);
    cluster.request(Request::GrowTopics(GrowTopicsRequest {}));
    let id = first_partition(cluster, TRANSACTIONS);
    assert_eq!(cluster.partition(id).is_reassigning(), has_work);
    let replicas = numbers(&cluster.partition(id).replicas);
    if has_work {
        assert_eq!(cluster.propose(id, &replicas).error_code, 0);
    }
    replicas
}

#[test]
fn a_topic_gets_up_to_three_replicas_unless_a_node_sets_the_factor() {
    let mut cluster = Cluster::new(UNSET);
    for (id, expected) in (1..).zip([1, 2, 3, 3]) {
        cluster.start(id, false);
        assert_eq!(cluster.create(item(&format!("t{id}"), -1)).replication_factor, expected);
    }
    start_with(&mut cluster, 5, "default.replication.factor=2");
    assert_eq!(cluster.create(item("of-broker", -1)).replication_factor, 2);
    cluster.defaults.default_replication_factor = Some(1);
    assert_eq!(cluster.create(item("of-controller", -1)).replication_factor, 1);
    assert_eq!(cluster.create(item("own", 4)).replication_factor, 4);
}

#[test]
fn only_three_replicas_need_two_in_sync() {
    let mut cluster = Cluster::with_brokers(3, UNSET);
    let (two, three) = (cluster.topic("two", &[1, 2]), cluster.topic("three", &[1, 2, 3]));
    cluster.fence(3);
    cluster.fence(2);
    assert_eq!(cluster.partition(two).elr, []);
    assert_eq!(cluster.partition(three).elr, [BrokerId(2)]);

    // The leader may now commit alone, so broker 2 is no longer eligible.
    start_with(&mut cluster, 3, "min.insync.replicas=1");
    assert_eq!(min_isr(&cluster, "three"), MinIsr::Set(1));
    assert_eq!(cluster.partition(three).elr, []);
    start_with(&mut cluster, 2, "min.insync.replicas=3");
    assert_eq!(min_isr(&cluster, "three"), MinIsr::Set(1));
}

#[test]
fn the_end_of_the_upgrade_drops_a_min_isr_that_nobody_has_set() {
    for (of_controller, of_broker, expected) in [
        (UNSET, "", MinIsr::Unset),
        (UNSET, "min.insync.replicas=1", MinIsr::Set(1)),
        (1, "", MinIsr::Set(1)),
        (3, "", MinIsr::Set(3)),
    ] {
        let mut cluster = Cluster::at(Level(5), of_controller);
        start_with(&mut cluster, 1, of_broker);
        assert_eq!(min_isr(&cluster, "t"), MinIsr::Set(of_controller.max(1)));
        assert_eq!(raise(&mut cluster, 6, Some(Release::current())), "");
        assert_eq!(min_isr(&cluster, "t"), expected);
    }
}

#[test]
fn an_internal_topic_grows_to_three_replicas_in_different_racks() {
    let mut cluster = Cluster::new(UNSET);
    start_with(&mut cluster, 1, "broker.rack=a");
    assert_eq!(cluster.create(transactions()).replication_factor, 1);
    assert_eq!(min_isr(&cluster, TRANSACTIONS), MinIsr::Unset);
    assert_eq!(grow(&mut cluster), [1]);
    start_with(&mut cluster, 2, "broker.rack=b");
    assert_eq!(grow(&mut cluster), [1, 2]);
    start_with(&mut cluster, 3, "broker.rack=a");
    start_with(&mut cluster, 4, "broker.rack=c");
    assert_eq!(grow(&mut cluster), [1, 2, 4]);
    assert_eq!(grow(&mut cluster), [1, 2, 4]);
    assert!(!cluster.image.is_pinned(first_partition(&cluster, TRANSACTIONS)));
}

#[test]
fn an_internal_topic_keeps_a_factor_that_a_broker_sets() {
    let mut cluster = Cluster::new(UNSET);
    start_with(&mut cluster, 1, "transaction.state.log.replication.factor=3");
    assert_ne!(
        cluster.create(transactions()).error_code,
        0,
        "it waits for three brokers"
    );
    start_with(&mut cluster, 1, "transaction.state.log.replication.factor=1");
    cluster.topic(TRANSACTIONS, &[1]);
    cluster.start(2, false);
    assert_eq!(grow(&mut cluster), [1]);
}

/// Lets the topics grow. Returns the number of replicas of each partition of `topic`.
fn grown(cluster: &mut Cluster, topic: &str) -> Vec<usize> {
    cluster.request(Request::GrowTopics(GrowTopicsRequest {}));
    let partitions = cluster.image.topic(topic).unwrap().partitions.iter();
    partitions.map(|it| it.replicas.len()).collect()
}

fn reassign(cluster: &mut Cluster, topic: &str, replicas: Option<&[i32]>) {
    let request = AlterPartitionReassignmentsRequest {
        partitions: vec![ReassignmentItem {
            name: topic.to_owned(),
            partition: 0,
            replicas: replicas.map(|ids| BrokerIds { ids: ids.to_vec() }),
        }],
        ..AlterPartitionReassignmentsRequest::default()
    };
    cluster.request(Request::AlterPartitionReassignments(request));
}

#[test]
fn a_topic_grows_only_if_the_cluster_has_chosen_its_factor() {
    let mut cluster = Cluster::with_brokers(1, UNSET);
    cluster.create(item("default", -1));
    cluster.create(item("factor", 1));
    cluster.topic("assigned", &[1]);
    cluster.defaults.default_replication_factor = Some(1);
    cluster.create(item("setting", -1));
    cluster.defaults.default_replication_factor = None;
    cluster.request(Request::CreatePartitions(CreatePartitionsRequest {
        topics: vec![CreatePartitionsItem {
            name: "default".to_owned(),
            count: 2,
            ..CreatePartitionsItem::default()
        }],
        ..CreatePartitionsRequest::default()
    }));
    for id in 2..=4 {
        cluster.start(id, false);
    }
    assert_eq!(grown(&mut cluster, "default"), [3, 3]);
    for topic in ["factor", "assigned", "setting"] {
        assert_eq!(grown(&mut cluster, topic), [1], "{topic}");
    }
}

#[test]
fn a_factor_that_is_set_later_limits_the_growth() {
    let mut cluster = Cluster::with_brokers(1, UNSET);
    cluster.create(item("t", -1));
    start_with(&mut cluster, 2, "default.replication.factor=2");
    cluster.start(3, false);
    assert_eq!(grown(&mut cluster, "t"), [2]);
}

#[test]
fn an_operators_reassignment_or_cancellation_ends_the_growth() {
    for topic in [item("t", -1), transactions()] {
        for replicas in [Some(&[1][..]), None] {
            let mut cluster = Cluster::with_brokers(1, UNSET);
            cluster.create(topic.clone());
            // A move between log directories does this.
            reassign(&mut cluster, &topic.name, Some(&[1]));
            cluster.start(2, false);
            assert_eq!(grown(&mut cluster, &topic.name), [2]);
            reassign(&mut cluster, &topic.name, replicas);
            assert_eq!(grown(&mut cluster, &topic.name), [1], "{} {replicas:?}", topic.name);
        }
    }
}
