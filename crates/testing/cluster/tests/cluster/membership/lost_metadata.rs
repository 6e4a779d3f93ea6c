//! Controllers that lose metadata. The brokers keep their logs, and `klamm log rescue` takes them back (promise KEEP).

use std::fs;
use std::time::Duration;

use cluster::{Cluster, ClusterBuilder, ReadRecord, TopicSpec, read_all, replicas, wait_until};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};
use serde_json::{Value, json};

use crate::mirrors::clients::ORDERS;
use crate::mirrors::sites::{Site, nodes};
use crate::pages::Procedure;

const TOPIC: &str = "orders";
const ACCEPT: &str = "klamm.accept.metadata.loss";
const SECONDS: u64 = 60;
const PATIENCE: Duration = Duration::from_secs(SECONDS);

/// Runs a command that must succeed, and returns its output.
fn run(cluster: &Cluster, line: &str) -> String {
    let output = cluster.klamm(&line.split(' ').collect::<Vec<_>>()).unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn records(cluster: &Cluster, topic: &str) -> Vec<ReadRecord> {
    let mut records = read_all(cluster, topic, SECONDS).unwrap();
    records.sort_by_key(|record| (record.partition, record.offset));
    records
}

fn set_aside(cluster: &Cluster) -> Value {
    cluster.klamm_json(&["log", "list"]).unwrap()
}

/// Waits until the node has exited with an error that names the way on.
fn assert_refuses(cluster: &mut Cluster, id: i32) {
    let node = cluster.node(id).unwrap();
    assert!(!node.wait_for_exit(SECONDS).unwrap().success());
    let log = node.log();
    let last = log.lines().rfind(|line| line.contains("ERROR")).unwrap_or_default();
    assert!(last.contains(ACCEPT) && last.contains("klamm log rescue"), "{log}");
}

#[test]
fn the_topics_of_an_emptied_controller_are_rescued_from_the_most_complete_logs() {
    let builder = ClusterBuilder::separate(1, 2).property("cluster.id", "fixed");
    let mut cluster = builder.start().unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, 3, 2)).unwrap();
    run(&cluster, "produce orders -p 0 a b");
    cluster.terminate(1).unwrap();
    run(&cluster, "produce orders -p 0 c");
    run(&cluster, "produce orders -p 1 d");
    let written = records(&cluster, TOPIC);

    cluster.kill9(101).unwrap();
    cluster.node(101).unwrap().wipe().unwrap();
    cluster.restart(101).unwrap();
    assert_refuses(&mut cluster, 2);
    cluster.restart(1).unwrap();
    assert_refuses(&mut cluster, 1);
    let mut page = Procedure::new("lost-metadata", "Steps", &[]);
    page.follow("Move", &mut cluster, &[101]);
    page.follow("Accept", &mut cluster, &[1, 2]);
    page.follow("Start", &mut cluster, &[101, 1, 2]);
    cluster.wait_for_brokers(2, SECONDS).unwrap();
    let description = cluster.klamm(&["cluster", "describe"]).unwrap().stdout;
    let description = String::from_utf8(description).unwrap();
    assert!(description.contains("klamm log rescue orders"), "{description}");

    page.follow("Rescue", &mut cluster, &[1]);
    assert_eq!(set_aside(&cluster), json!([]));
    cluster.wait_for_isr(TOPIC, 2, SECONDS).unwrap();
    assert_eq!(cluster.partitions(TOPIC).unwrap().len(), 3);
    assert_eq!(records(&cluster, TOPIC), written);
    page.follow("Check", &mut cluster, &[1]);
    run(&cluster, "produce orders -p 0 e");
    replicas::wait_identical(&cluster, TOPIC, SECONDS).unwrap();

    // A topic that is purged while a broker is down isn't set aside.
    cluster.terminate(1).unwrap();
    let purge = cluster.klamm(&["topic", "delete", "orders", "--purge"]).unwrap();
    let error = String::from_utf8(purge.stderr).unwrap();
    assert!(
        !purge.status.success() && error.contains("couldn't check the logs of broker 1"),
        "{error}"
    );
    wait_until("the empty list to be no yes", SECONDS, || {
        let output = cluster.klamm(&["log", "list"])?;
        let is_named = String::from_utf8(output.stderr)?.contains("couldn't check the logs of broker 1");
        Ok((is_named && !output.status.success()).then_some(()))
    })
    .unwrap();
    cluster.restart(1).unwrap();
    let log = cluster.node(1).unwrap().log_dir().join("orders-0");
    wait_until("the log to go", SECONDS, || Ok((!log.exists()).then_some(()))).unwrap();
    cluster.wait_for_brokers(2, SECONDS).unwrap();
    let list = || cluster.klamm_json(&["log", "list"]).map(Some);
    assert_eq!(wait_until("an answer", SECONDS, list).unwrap(), json!([]));

    page.follow("Remove", &mut cluster, &[1, 2]);
    let settings = fs::read_to_string(cluster.node(1).unwrap().properties_path()).unwrap();
    assert!(!settings.contains(ACCEPT), "{settings}");
}

/// Writes one aborted and one committed record.
fn write_transactions(cluster: &Cluster) {
    let producer: BaseProducer = cluster.client().set("transactional.id", "t").create().unwrap();
    producer.init_transactions(PATIENCE).unwrap();
    for value in ["aborted", "committed"] {
        producer.begin_transaction().unwrap();
        producer.send(BaseRecord::<(), str>::to(TOPIC).payload(value)).unwrap();
        producer.flush(PATIENCE).unwrap();
        match value {
            "aborted" => producer.abort_transaction(PATIENCE).unwrap(),
            _ => producer.commit_transaction(PATIENCE).unwrap(),
        }
    }
}

#[test]
fn a_single_node_without_its_metadata_gets_back_its_records_transactions_and_offsets() {
    let builder = ClusterBuilder::new(1).property("transaction.state.log.num.partitions", "1");
    let mut cluster = builder.start().unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, 1, 1)).unwrap();
    write_transactions(&cluster);
    assert_eq!(
        run(&cluster, "consume orders -g g --from-beginning -n 1"),
        "committed\n"
    );
    run(&cluster, "produce orders next");
    cluster.kill9(1).unwrap();
    fs::remove_dir_all(cluster.node(1).unwrap().log_dir().join("__cluster_metadata-0")).unwrap();
    cluster.restart(1).unwrap();
    assert_refuses(&mut cluster, 1);
    cluster.node(1).unwrap().set_property(ACCEPT, "true").unwrap();
    cluster.restart(1).unwrap();
    cluster.wait_for_brokers(1, SECONDS).unwrap();

    let early = cluster.klamm(&["log", "rescue", "__consumer_offsets"]).unwrap();
    let refusal = String::from_utf8(early.stderr).unwrap();
    assert!(refusal.contains("the offsets of orders would be deleted"), "{refusal}");

    // A client has created the topic again.
    cluster.create_topic(&TopicSpec::new(TOPIC, 1, 1)).unwrap();
    assert!(!cluster.klamm(&["log", "rescue", TOPIC]).unwrap().status.success());
    run(&cluster, "log rescue --all --replace");
    assert_eq!(set_aside(&cluster), json!([]));
    cluster.kill9(1).unwrap();
    cluster.restart(1).unwrap();
    cluster.wait_for_brokers(1, SECONDS).unwrap();
    assert_eq!(
        run(&cluster, "consume orders --from-beginning -n 2"),
        "committed\nnext\n"
    );
    assert_eq!(run(&cluster, "consume orders -g g --from-beginning -n 1"), "next\n");
    write_transactions(&cluster);
}

#[test]
fn the_only_replica_with_a_damaged_topic_id_is_kept_and_rescued() {
    let mut cluster = Cluster::start(1).unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, 2, 1)).unwrap();
    run(&cluster, "produce orders -p 0 a");
    run(&cluster, "produce orders -p 1 b");
    let written = records(&cluster, TOPIC);
    cluster.terminate(1).unwrap();
    let file = cluster.node(1).unwrap().log_dir().join("orders-0/partition.metadata");
    fs::write(file, "version: 0\ntopic_id: 2tFFv-lv4MmrNw-QwMpnKA\n").unwrap();
    cluster.restart(1).unwrap();
    cluster.wait_for_brokers(1, SECONDS).unwrap();
    wait_until("a log that is set aside", SECONDS, || {
        Ok(set_aside(&cluster).get(0).cloned())
    })
    .unwrap();
    run(&cluster, "log rescue orders --replace");
    assert_eq!(records(&cluster, TOPIC), written);
    assert_eq!(set_aside(&cluster), json!([]));
}

#[test]
fn a_rescue_takes_the_named_topic_and_leaves_deleted_ones_aside() {
    let mut site = Site(
        nodes(1)
            .property("log.retention.ms", "-1")
            .property(ACCEPT, "true")
            .start()
            .unwrap(),
    );
    site.run("topic create orders secrets -p 1");
    site.write(ORDERS, "deleted deleted deleted");
    site.write(("secrets", 0), "deleted");
    site.run("topic delete orders secrets");
    let created = site.run("topic create orders -p 1");
    let id = created
        .split_whitespace()
        .skip_while(|word| *word != TOPIC)
        .nth(1)
        .unwrap();
    site.write(ORDERS, "apple birch");
    site.commit("billing", ORDERS, 1);
    site.0.terminate(1).unwrap();
    fs::remove_dir_all(site.0.nodes()[0].log_dir().join("__cluster_metadata-0")).unwrap();
    site.0.restart(1).unwrap();
    site.comes_to_say("log list secrets", "no longer has that deletion");
    site.comes_to_say("log list orders", "no longer has that deletion");
    site.run("topic create orders -p 1");
    site.write(ORDERS, "newer newer newer newer");

    site.refuses("log rescue --all", "the offsets of orders would be deleted");
    let rescue = format!("log rescue orders --id {id} --replace");
    site.says(&format!("{rescue} --dry-run"), "records: up to 2 in 1 partition(s)");
    site.run(&rescue);
    site.comes_to_have(ORDERS, "0:apple 1:birch");
    site.run("log rescue orders --as orders-new");
    site.says("log rescue --all --replace", "2 log(s) of deleted topics stay aside");
    assert!(!site.run("topic list").contains("secrets"));
    assert_eq!(site.committed("billing", ORDERS), 1);
}
