//! Producers and consumers.

use std::time::Duration;

use cluster::{Workload, WorkloadSpec, read_all, replicas};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};

use crate::site::{SECONDS, TOPIC, run, three_nodes, try_run, wait_for_records, with_topic};

#[test]
fn no_acknowledged_record_is_lost_when_the_leader_is_killed() {
    let mut cluster = with_topic(&three_nodes());
    let load = Workload::start(&cluster, &WorkloadSpec::new(TOPIC, 1).producers(1)).unwrap();
    load.wait_for_acks(200, SECONDS).unwrap();
    let leader = cluster.leader(TOPIC, 0).unwrap();
    cluster.kill9(leader).unwrap();
    load.wait_for_acks(200, SECONDS).unwrap();
    let history = load.finish().unwrap();
    history.check(&read_all(&cluster, TOPIC, SECONDS).unwrap()).unwrap();
    cluster.restart(leader).unwrap();
    cluster.wait_for_isr(TOPIC, 3, SECONDS).unwrap();
    replicas::wait_identical(&cluster, TOPIC, SECONDS).unwrap();
}

#[test]
fn consumers_see_only_the_committed_transaction() {
    let cluster = with_topic(&three_nodes());
    let timeout = Duration::from_secs(SECONDS);
    let producer: BaseProducer = cluster.client().set("transactional.id", "till").create().unwrap();
    producer.init_transactions(timeout).unwrap();
    let begin_with = |value: &str| {
        producer.begin_transaction().unwrap();
        producer.send(BaseRecord::<(), _>::to(TOPIC).payload(value)).unwrap();
        producer.flush(timeout).unwrap();
    };
    begin_with("aborted");
    producer.abort_transaction(timeout).unwrap();
    begin_with("committed");
    producer.commit_transaction(timeout).unwrap();
    wait_for_records(&cluster, "2:committed");
}

#[test]
fn a_topic_takes_only_records_that_fit_its_schema() {
    let nodes = three_nodes().property("klamm.schema.registry.listener", "127.0.0.1:0");
    let cluster = nodes.start().unwrap();
    run(&cluster, "topic create orders -p 1 -c klamm.schema.value=content");
    let file = tempfile::Builder::new().suffix(".avsc").tempfile().unwrap();
    std::fs::write(&file, r#""int""#).unwrap();
    let register = ["schema", "register", "orders-value", file.path().to_str().unwrap()];
    cluster.klamm_json(&register).unwrap();
    try_run(&cluster, "produce orders text").unwrap_err();
    run(&cluster, "produce orders --schema 42");
    assert_eq!(run(&cluster, "consume orders --from-beginning -n 1 --decode"), "42\n");
}

#[test]
fn a_failing_record_of_an_ordered_queue_holds_up_only_its_key() {
    let cluster = with_topic(&three_nodes());
    let settings = "-c klamm.share.order=key -c klamm.share.retry.delay.ms=300000";
    run(&cluster, &format!("config alter group workers {settings}"));
    run(
        &cluster,
        "group reset-offsets workers --share -t orders --to-earliest --execute",
    );
    run(&cluster, "produce orders --fixed-key stuck x y");
    let take = |options: &str| run(&cluster, &format!("consume orders --share -g workers {options}"));
    assert_eq!(take("-n 1 --acknowledge release"), "x\n");
    run(&cluster, "produce orders --fixed-key free a b");
    assert_eq!(take("-n 2"), "a\nb\n");
}
