//! What `create` and `start` refuse, and what a running mirror copies.

use super::clients::ORDERS;
use super::sites::{STOP, Site, create, nodes, two_sites};

#[test]
fn an_address_of_this_cluster_or_of_a_third_is_refused() {
    let ((old, new), third) = (two_sites(&nodes(1)), Site(nodes(1).start().unwrap()));
    new.refuses(&create("own", &new.0.bootstrap()), "this cluster's id");
    new.says(
        &format!("{} --dry-run", create("third", &third.0.bootstrap())),
        "Nothing was changed",
    );
    new.refuses("mirror describe third", "third");
    new.run("mirror start old --wait");
    let source_id = new.status()["sourceClusterId"].take();
    for call in ["alter old", "check old --records", "copy-back old"] {
        for other in [&third, &new] {
            new.refuses(
                &format!("mirror {call} --from {}", other.0.bootstrap()),
                source_id.as_str().unwrap(),
            );
        }
    }
    new.says("mirror list", &old.0.bootstrap());
}

#[test]
fn a_topic_that_a_client_has_created_holds_up_the_start_and_keeps_its_records() {
    let (old, new) = two_sites(&nodes(1).property("log.retention.ms", "-1"));
    old.run("topic create visits");
    old.write(ORDERS, "a");
    new.write(ORDERS, "early");
    for options in ["", " --dry-run", " --truncate --yes"] {
        new.refuses(&format!("mirror start old{options}"), "A client may have created it");
    }
    assert_eq!(new.status()["state"], "EMPTY");
    new.says("mirror start old --force", "Started 1 topic (visits)");
    new.refuses("mirror check old", "A client may have created it");
    new.comes_to_have(ORDERS, "0:early");
    new.run("topic delete orders");
    new.catch_up();
    new.comes_to_have(ORDERS, "0:a");
}

#[test]
fn a_throttle_holds_back_a_copy_and_batches_above_the_topics_limit_arrive() {
    let (old, new) = two_sites(&nodes(1));
    old.write(ORDERS, &format!("{} ", "x".repeat(900_000)).repeat(24));
    old.run("config alter topic orders --config max.message.bytes=1000");
    new.run("config alter broker --default --config mirror.replication.throttled.rate=1KB");
    let start = new.spawn("mirror start old --wait");
    start.wait_for("Started");
    new.refuses("mirror check old", "aren't copied yet");
    new.run("mirror describe old");
    assert_eq!(new.status()["isCaughtUp"], false);
    new.run("config alter broker --default --delete-config mirror.replication.throttled.rate");
    start.end(0, "Progress: ");
    new.says("mirror check old --records", "20.60 MiB byte for byte");
    new.says("topic describe orders", "max.message.bytes=1000");
    for change in ["--config retention.ms=5", "--delete-config max.message.bytes"] {
        new.refuses(&format!("config alter topic orders {change}"), "mirror old copies");
    }
    new.run("mirror alter old --set topic.properties.exclude=retention.ms");
    new.run("config alter topic orders --config retention.ms=5 --config flush.messages=1");
}

#[test]
fn a_topic_that_only_one_side_has_compacted_has_the_same_last_values() {
    let (old, new) = two_sites(&nodes(1));
    old.run("config alter topic orders --config cleanup.policy=compact --config min.compaction.lag.ms=9000w --config segment.ms=1");
    new.run("mirror alter old --set topic.properties.exclude=min.compaction.lag.ms");
    old.run("config alter topic orders --config min.cleanable.dirty.ratio=0");
    old.write(ORDERS, "a1 b1 a2");
    old.write(ORDERS, "z");
    new.run("mirror start old --wait");
    new.run(STOP);
    new.write(ORDERS, "~");
    new.comes_to_have(ORDERS, "1:b1 2:a2 3:z 4:~");
    new.says(
        "mirror check old --records",
        "the last value of each key in 1 compacted partition",
    );
}

#[test]
fn a_topic_that_the_source_has_created_anew_fails_and_can_still_be_failed_over() {
    let (old, new) = two_sites(&nodes(1));
    old.write(ORDERS, "a");
    new.run("mirror start old --wait");
    old.run("topic delete orders");
    old.run("topic create orders --partitions 2 --config retention.ms=-1");
    old.write(ORDERS, "b c");
    new.comes_to_say(
        "mirror describe old",
        "2 partitions (orders-0, orders-1): the topic was deleted on the source, and created again",
    );
    assert_eq!(new.status()["topics"][0]["state"], "FAILED");
    new.refuses("cluster describe", "mirror old no longer follows its source in orders");
    new.refuses("mirror check old --records", "the batch at offset 0 differs");
    new.run("mirror stop old --force --yes");
    new.write(ORDERS, "d");
    new.comes_to_have(ORDERS, "0:a 1:d");
}

#[test]
fn a_topic_that_has_moved_is_not_closed_without_a_question() {
    let (_old, new) = two_sites(&nodes(1));
    new.run("mirror start old --wait");
    new.run(STOP);
    new.refuses("mirror start old --truncate", "closes 1 topic (orders)");
    assert_eq!(new.status()["state"], "STOPPED");
}
