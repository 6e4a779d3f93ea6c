//! Deleted topics come back, or go for good (UNDO-1 to UNDO-3). The simulation has the faults during an undelete.

use std::fs;
use std::path::PathBuf;

use anyhow::ensure;
use cluster::{ClusterBuilder, TopicSpec, Workload, WorkloadSpec, can_break_disks, read_all, replicas, wait_until};
use serde_json::{Value, json};

use crate::mirrors::clients::{ORDERS, delivered, send};
use crate::mirrors::sites::{Site, nodes, nodes_with_acls};
use crate::pages::Procedure;

const SECONDS: u64 = 60;

fn json_of(site: &Site, line: &str) -> Value {
    site.0.klamm_json(&Vec::from_iter(line.split(' '))).unwrap()
}

/// The kept topics. All running brokers have applied the deletions afterwards.
fn deleted(site: &Site) -> Value {
    json_of(site, "topic list --deleted")
}

pub(super) fn create(site: &Site, topic: &'static str, words: &str) {
    site.run(&format!("topic create {topic} -p 1 -c retention.ms=-1"));
    site.write((topic, 0), words);
}

/// The first node's directories of a topic, whether they are served, kept or about to be removed.
fn directories(site: &Site, topic: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(site.0.nodes()[0].log_dir()).unwrap().map(Result::unwrap);
    let own = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(&format!("{topic}-")));
    own.map(|entry| entry.path()).collect()
}

fn wait_until_erased(site: &Site, topic: &str) {
    wait_until("the logs to go", SECONDS, || {
        let left = directories(site, topic);
        ensure!(left.is_empty(), "{left:?}");
        Ok(Some(()))
    })
    .unwrap();
}

#[test]
fn topics_return_after_a_new_topic_a_kill_of_all_nodes_and_a_stopped_broker() {
    let builder = nodes(3)
        .property("log.retention.ms", "-1")
        .property("num.partitions", "1");
    let mut site = Site(builder.start().unwrap());
    a_running_producer_takes_the_name(&mut site);
    a_stopped_broker_misses_the_deletion(&mut site);
}

fn a_running_producer_takes_the_name(site: &mut Site) {
    site.0
        .create_topic(&TopicSpec::new("orders", 2, 3).config("max.message.bytes", "54321"))
        .unwrap();
    let producer = site.producer(&[("message.timeout.ms", "3000")]);
    site.write(ORDERS, "erased apple birch");
    wait_until("a record", SECONDS, || {
        Ok(Some(delivered(send(&producer, ("orders", 1), "early"))?))
    })
    .unwrap();
    site.delete_before(ORDERS, 1);
    site.commit("billing", ORDERS, 2);
    site.run(&format!(
        "kafka-topics --bootstrap-server {} --delete --topic orders",
        site.0.bootstrap()
    ));
    let kept = deleted(site);
    let time = |key: &str| kept[0][key].as_i64().unwrap();
    assert_eq!(time("keptUntilMs") - time("deletedMs"), 24 * 3_600_000);

    // UNDO-1: the new topic inherits nothing.
    wait_until("a new topic", SECONDS, || {
        Ok(Some(delivered(send(&producer, ORDERS, "late"))?))
    })
    .unwrap();
    drop(producer);
    assert_eq!(deleted(site)[0]["partitionsWithLogs"], 2);
    assert!(!site.run("topic describe orders").contains("=54321"));
    site.says("consume orders --from-beginning -n 1", "late\n");
    site.comes_to_say(
        "group reset-offsets billing --topic orders --to-earliest -o json",
        "\"before\": null",
    );
    assert_eq!(json_of(site, "log list"), json!([]));

    site.0.kill9_all().unwrap();
    site.0.start_all().unwrap();
    site.0.wait_for_brokers(3, SECONDS).unwrap();
    site.0.wait_for_isr("__consumer_offsets", 3, SECONDS).unwrap();
    site.comes_to_say("topic undelete orders", "give --replace");
    assert_eq!(deleted(site)[0]["keptUntilMs"], kept[0]["keptUntilMs"]);
    let newer = read_all(&site.0, "orders", SECONDS).unwrap();

    let mut page = Procedure::new("undo", "Steps", &[]);
    assert!(page.follow("Find", &mut site.0, &[1]).contains("orders"));
    assert!(
        page.follow("Undelete", &mut site.0, &[1])
            .contains("klamm log rescue orders")
    );
    page.follow("Keep", &mut site.0, &[1]);
    site.says("topic undelete orders --replace", "is back already");
    assert_eq!(deleted(site), json!([]));
    assert_eq!(read_all(&site.0, "orders-new", SECONDS).unwrap(), newer);
    site.says("topic describe orders", "=54321");
    assert_eq!(site.committed("billing", ORDERS), 2);
    site.0.wait_for_isr("orders", 3, SECONDS).unwrap();
    site.write(ORDERS, "cedar");
    site.comes_to_have(ORDERS, "1:apple 2:birch 3:cedar");
}

fn a_stopped_broker_misses_the_deletion(site: &mut Site) {
    site.0.create_topic(&TopicSpec::new("load", 3, 3)).unwrap();
    let load = Workload::start(&site.0, &WorkloadSpec::new("load", 3)).unwrap();
    load.wait_for_acks(200, SECONDS).unwrap();
    let controller = site.0.active_controller().unwrap();
    let stopped = controller % 3 + 1;
    site.0.terminate(stopped).unwrap();
    load.wait_for_acks(200, SECONDS).unwrap();
    let history = load.finish().unwrap();
    site.says("topic delete load orders", "are kept until");
    // The stopped broker has left the ISR before the deletion, so it has no record that the others lack.
    site.comes_to_say("topic undelete orders --dry-run", "replicas: 3");
    site.run("topic undelete orders");
    site.comes_to_say("consume orders -p 0 --from-beginning -e", "apple\nbirch\ncedar\n");

    site.0.restart(stopped).unwrap();
    site.0.wait_for_isr("orders", 3, SECONDS).unwrap();
    site.comes_to_say("log list", "undeleted without this log");
    assert_eq!(deleted(site)[0]["topic"], "load");
    site.run("topic undelete load");
    site.0.wait_for_isr("load", 3, SECONDS).unwrap();
    history.check(&read_all(&site.0, "load", SECONDS).unwrap()).unwrap();
    replicas::wait_identical(&site.0, "load", SECONDS).unwrap();
    site.refuses("topic delete orders --purge", "may be the only copy");
    site.says("log list", "undeleted without this log");
    site.run("topic delete orders --purge --yes");
    assert!(!site.run("log list").contains("orders"));
}

/// It has the only log of one topic, and one of two logs of another.
#[test]
fn a_broker_with_kept_logs_is_removed() {
    let mut site = Site(
        ClusterBuilder::separate(1, 3)
            .property("log.retention.ms", "-1")
            .start()
            .unwrap(),
    );
    for (topic, replicas) in [("solo", "3"), ("orders", "1:3")] {
        site.run(&format!(
            "kafka-topics --bootstrap-server {} --create --topic {topic} --replica-assignment {replicas}",
            site.0.bootstrap()
        ));
        site.write((topic, 0), "apple");
    }
    site.run("topic delete solo orders");
    deleted(&site);
    let warning = "the last logs of 1 deleted topic(s), such as solo";
    site.says("cluster drain 3 --remove --yes", warning);
    site.refuses("cluster safe-to-remove 3", warning);
    site.run("cluster safe-to-remove 3 --ignore-deleted-topics");
    site.0.terminate(3).unwrap();
    site.comes_to_say("cluster safe-to-remove 3", "isn't in the cluster");
    site.run("topic undelete orders");
    site.0.wait_for_isr("orders", 2, SECONDS).unwrap();
}

#[test]
fn the_operator_decides_what_is_in_doubt() {
    let builder = nodes_with_acls(1)
        .property("super.users", "User:admin")
        .property("allow.everyone.if.no.acl.found", "true");
    let mut site = Site(builder.property("auto.create.topics.enable", "false").start().unwrap());
    several_topics_have_had_one_name(&site);
    retention_would_remove_unread_records(&site);
    a_log_and_a_note_are_lost(&mut site);
    the_time_ends(&site);
    permissions_are_checked(&site);
}

fn several_topics_have_had_one_name(site: &Site) {
    for words in ["first", "second", "third"] {
        create(site, "orders", words);
        assert!(json_of(site, "topic delete orders")[0]["keptUntilMs"].is_i64());
    }
    create(site, "orders", "current");
    let kept = deleted(site);
    let [first, second] = [0, 1].map(|at| kept[at]["topicId"].as_str().unwrap());
    site.refuses("topic undelete orders --replace", &format!("--id {first}"));
    site.refuses("topic delete orders --purge", "add --yes");
    site.says(&format!("topic delete orders --purge --id {second}"), "can't be undone");
    site.refuses(&format!("topic undelete orders --id {second}"), "no such deleted topic");
    let undelete = format!("topic undelete orders --id {first} --as copy -c retention.ms=");
    site.refuses(&format!("{undelete}-7"), "INVALID_CONFIG");
    site.run(&format!("{undelete}7654321000000"));
    site.says("topic describe copy", "7654321000000");
    site.comes_to_have(ORDERS, "0:current");

    site.run("topic delete orders --purge --yes");
    wait_until_erased(site, "orders");
    site.comes_to_have(("copy", 0), "0:first");
    site.refuses("topic delete orders --purge", "UNKNOWN_TOPIC_OR_PARTITION");
    assert_eq!(
        json_of(site, "topic delete orders --if-exists"),
        json!([{"topic": "orders", "deleted": false}])
    );
}

/// The topic has the cluster's retention, which becomes shorter than the age of its records while it is away.
fn retention_would_remove_unread_records(site: &Site) {
    site.run("config alter broker --default -c log.retention.ms=-1");
    site.run("topic create bills -p 1");
    site.write(("bills", 0), "apple birch cedar");
    site.commit("billing", ("bills", 0), 1);
    site.run("topic delete bills");
    site.run("config alter broker --default -c log.retention.ms=60000");
    site.refuses("topic undelete bills --accept-loss", "remove up to 2 unread record(s)");
    site.refuses("topic undelete bills --dry-run", "retention: removes 3");
    let plan = &json_of(site, "topic undelete bills -c retention.ms=-1 --dry-run")[0];
    assert_eq!(
        plan["partitions"],
        json!([{"startOffset": 0, "endOffset": 3, "retainedFrom": 0, "replicas": [1]}])
    );
    assert_eq!(plan["groups"], json!([{"group": "billing", "offsets": {"0": 1}}]));
    assert_eq!(deleted(site)[0]["topic"], "bills");
    site.run("topic undelete bills -c retention.ms=-1");
    site.comes_to_have(("bills", 0), "0:apple 1:birch 2:cedar");
}

fn a_log_and_a_note_are_lost(site: &mut Site) {
    for topic in ["lost", "unnoted", "whole"] {
        create(site, topic, "apple");
    }
    site.commit("billing", ("lost", 0), 1);
    site.run("topic delete lost unnoted whole");
    site.0.terminate(1).unwrap();
    fs::remove_dir_all(&directories(site, "lost")[0]).unwrap();
    fs::remove_file(directories(site, "unnoted")[0].join("klamm.stray")).unwrap();
    site.0.restart(1).unwrap();
    site.0.wait_for_brokers(1, SECONDS).unwrap();
    let refusal = site.refuses("topic undelete lost unnoted whole", "partition 0: no log is left");
    assert!(refusal.contains("erased records may return"));
    site.comes_to_have(("whole", 0), "0:apple");
    site.run("topic undelete lost unnoted --accept-loss");
    site.comes_to_have(("unnoted", 0), "0:apple");
    site.write(("lost", 0), "birch");
    site.comes_to_have(("lost", 0), "0:birch");
    assert_eq!(
        site.committed("billing", ("lost", 0)),
        0,
        "the group doesn't skip the new record"
    );
}

fn the_time_ends(site: &Site) {
    site.run("config alter broker --default -c klamm.undo.keep.ms=500");
    site.run("topic delete whole");
    wait_until_erased(site, "whole");
    site.refuses("topic undelete whole", "no such deleted topic");
    site.run("config alter broker --default -c klamm.undo.keep.ms=0");
    site.says("topic delete lost", "can't be undone");
    site.run("config alter broker --default -c klamm.undo.keep.ms=24h");
}

fn permissions_are_checked(site: &Site) {
    let add = |acl: &str| {
        site.run(&format!(
            "kafka-acls --bootstrap-server {} --add {acl}",
            site.0.bootstrap()
        ));
        deleted(site)
    };
    let own = "--allow-principal User:ANONYMOUS";
    site.run("topic delete bills copy unnoted");
    add(&format!("{own} --cluster --operation ClusterAction --operation Alter"));
    add(&format!("{own} --topic bills --topic copy --operation Read"));
    add("--allow-principal User:ann --topic bills --topic unnoted --operation Read");
    site.refuses("topic undelete bills --as free", "User:* may read free, but not bills");
    site.says("topic undelete bills", "ALLOW User:ann READ on TOPIC bills");
    site.refuses("topic delete copy --purge", "TOPIC_AUTHORIZATION_FAILED");
    site.refuses("topic delete bills --purge", "TOPIC_AUTHORIZATION_FAILED");
    let visible = add("--deny-principal User:ANONYMOUS --cluster --operation Alter");
    assert_eq!(
        Vec::from_iter(visible.as_array().unwrap().iter().map(|it| &it["topic"])),
        ["copy"]
    );
    site.refuses("topic undelete copy", "CLUSTER_AUTHORIZATION_FAILED");
}

#[test]
fn kept_logs_never_keep_a_disk_full() {
    if !can_break_disks("kept_logs_never_keep_a_disk_full") {
        return;
    }
    let site = Site(nodes(1).disk(1, "data", 96 << 20).start().unwrap());
    create(&site, "orders", "apple");
    for topic in ["earlier", "later"] {
        site.run(&format!("topic create {topic} -p 1 -c compression.type=uncompressed"));
        site.spawn(&format!("produce {topic}"))
            .input(&format!("{:10000}\n", 1).repeat(1400))
            .end(0, "");
    }
    site.says("topic delete earlier", "are kept until");
    let disk = site.0.disk(1, "data").unwrap();
    disk.fill().unwrap();
    wait_until_erased(&site, "earlier");
    site.refuses("topic undelete earlier", "no log is left");

    disk.fill().unwrap();
    site.says("topic delete later", "Broker 1 has no room to keep topic later");
    wait_until_erased(&site, "later");
    site.write(ORDERS, "birch");
    // The disk is still 85 % full, but a small topic fits.
    site.says("topic delete orders", "are kept until");
    site.run("topic undelete orders");
    site.comes_to_have(ORDERS, "0:apple 1:birch");
}
