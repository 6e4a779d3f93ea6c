//! Consumer groups during failures of their coordinator.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::{ClusterBuilder, Group, History, Outcome, TopicSpec, Workload, WorkloadSpec, wait_until};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer as _};
use rdkafka::{Message as _, Offset, TopicPartitionList};

use crate::{PARTITIONS, TOPIC, three_nodes, verify};

const GROUP: &str = "workers";

fn acked_places(history: &History) -> BTreeSet<(i32, i64)> {
    let acked = history.sent.iter().filter_map(|sent| match sent.outcome {
        Outcome::Acked(Some(offset)) => Some((sent.partition, offset)),
        _ => None,
    });
    acked.collect()
}

#[test]
fn a_group_survives_its_coordinator_and_committed_offsets_never_go_back() {
    let mut cluster = three_nodes();
    let load = Workload::start(&cluster, &WorkloadSpec::new(TOPIC, PARTITIONS)).unwrap();
    let group = Group::start(&cluster, GROUP, TOPIC, PARTITIONS, 2).unwrap();
    group.wait_for_commits(3, 60).unwrap();
    for _ in 0..2 {
        let coordinator = cluster.coordinator(GROUP).unwrap();
        cluster.kill9(coordinator).unwrap();
        group.check_committed(&cluster).unwrap();
        group.wait_for_commits(3, 60).unwrap();
        load.wait_for_acks(1_000, 30).unwrap();
        cluster.restart(coordinator).unwrap();
        cluster.wait_for_isr(TOPIC, 3, 60).unwrap();
    }
    cluster.kill9_all().unwrap();
    cluster.start_all().unwrap();
    cluster.wait_for_brokers(3, 60).unwrap();
    group.check_committed(&cluster).unwrap();
    group.wait_for_commits(3, 60).unwrap();
    let history = verify(&cluster, load);
    group.wait_for_records(&acked_places(&history), 60).unwrap();
    group.check_committed(&cluster).unwrap();
    group.finish().unwrap();
}

#[test]
fn librdkafka_reads_partitions_whose_offsets_it_asks_of_a_former_coordinator() {
    let builder = ClusterBuilder::new(3).property("auto.leader.rebalance.enable", "false");
    let mut cluster = builder.start().unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, 1, 3)).unwrap();
    let load = Workload::start(&cluster, &WorkloadSpec::new(TOPIC, 1)).unwrap();
    load.wait_for_acks(2, 60).unwrap();
    let at = |offset| {
        let mut list = TopicPartitionList::new();
        list.add_partition_offset(TOPIC, 0, offset).unwrap();
        list
    };
    let consumer: BaseConsumer = cluster.client().set("group.id", GROUP).create().unwrap();
    let commit = || {
        wait_until("a commit", 60, || {
            Ok(consumer.commit(&at(Offset::Offset(1)), CommitMode::Sync).ok())
        })
        .unwrap();
    };
    commit();
    let preferred = cluster.coordinator(GROUP).unwrap();
    cluster.wait_for_isr("__consumer_offsets", 3, 60).unwrap();
    cluster.terminate(preferred).unwrap();
    commit();
    cluster.restart(preferred).unwrap();
    cluster.wait_for_isr("__consumer_offsets", 3, 60).unwrap();
    // The consumer has no reason to notice this election, because its connection stays open.
    wait_until("the preferred coordinator", 60, || {
        cluster.klamm(&["cluster", "elect"])?;
        Ok((cluster.coordinator(GROUP)? == preferred).then_some(()))
    })
    .unwrap();
    consumer.assign(&at(Offset::Stored)).unwrap();
    let first = wait_until("a record", 60, || {
        let record = consumer.poll(Duration::from_millis(50)).and_then(Result::ok);
        Ok(record.map(|record| record.offset()))
    });
    assert_eq!(first.unwrap(), 1);
    verify(&cluster, load);
}

#[test]
fn the_log_says_once_why_groups_wait_for_the_offsets_topic() {
    let setting = "offsets.topic.replication.factor";
    let mut cluster = ClusterBuilder::new(1).property(setting, "3").start().unwrap();
    for group in ["a", "b", "c"] {
        let refused = cluster.klamm(&["group", "delete", group]).unwrap();
        let said = String::from_utf8_lossy(&refused.stderr).into_owned();
        assert!(!refused.status.success() && said.contains(setting), "{said}");
    }
    let log = cluster.node(1).unwrap().log();
    let warnings = log
        .lines()
        .filter(|line| line.contains("WARN") && line.contains(setting));
    assert_eq!(warnings.count(), 1, "{log}");
}

#[test]
fn the_log_says_why_a_group_keeps_the_classic_protocol() {
    let builder = ClusterBuilder::new(1).property("group.consumer.migration.policy", "disabled");
    let mut cluster = builder
        .property("group.initial.rebalance.delay.ms", "0")
        .start()
        .unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, 1, 1)).unwrap();
    let member = |protocol| {
        let mut config = cluster.client();
        config.set("group.id", GROUP).set("group.protocol", protocol);
        let consumer: BaseConsumer = config.create().unwrap();
        consumer.subscribe(&[TOPIC]).unwrap();
        consumer
    };
    let old = member("classic");
    wait_until("an assignment", 60, || {
        let _ = old.poll(Duration::from_millis(50));
        Ok((old.assignment()?.count() > 0).then_some(()))
    })
    .unwrap();
    let _new = member("consumer");
    let reason = "classic group workers to consumer group because online upgrade is disabled";
    cluster.node(1).unwrap().wait_for_log(reason, 60).unwrap();
}
