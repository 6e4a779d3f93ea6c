//! Mirrors when either side removes offsets, or undeletes a topic (MIR-5, MIR-9).

use rdkafka::consumer::Consumer as _;
use rdkafka::{Offset, TopicPartitionList};

use super::clients::{ORDERS, PATIENCE};
use super::sites::{STOP, Site, create, nodes, two_sites};

pub(super) fn has_offset(site: &Site, group: &str) -> bool {
    let mut list = TopicPartitionList::new();
    list.add_partition(ORDERS.0, ORDERS.1);
    let list = site.consumer(group).committed_offsets(list, PATIENCE).unwrap();
    list.elements()[0].offset() != Offset::Invalid
}

#[test]
fn offsets_that_the_source_removes_go_unless_the_group_has_moved() {
    let (old, new) = two_sites(&nodes(1).property("share.coordinator.state.topic.num.partitions", "1"));
    let groups = ["undone", "deleted", "moved"];
    old.write(ORDERS, "job1");
    old.commit("deleted", ORDERS, 1);
    old.commit("moved", ORDERS, 1);
    old.run("group reset-offsets undone --topic orders --to-latest --execute");
    old.run("group reset-offsets workers --share --topic orders --to-latest --execute");
    new.run("mirror start old --wait");
    new.catch_up();
    assert_eq!(groups.map(|group| has_offset(&new, group)), [true; 3]);
    new.commit("moved", ("orders", 1), 0);

    old.run("group undo undone --execute");
    old.run("group delete deleted moved workers");
    old.write(ORDERS, "job2");
    new.catch_up();
    assert_eq!(groups.map(|group| has_offset(&new, group)), [false, false, true]);
    new.comes_to_say("mirror check old", "group moved: it has an offset in orders-0 here");
    new.run("config alter group workers --config share.auto.offset.reset=earliest");
    new.says("consume orders --share --group workers --max-messages 1", "job1");
}

#[test]
fn a_standby_and_a_failback_follow_an_undeleted_topic() {
    let (old, new) = two_sites(&nodes(1));
    old.write(ORDERS, "a");
    old.commit("billing", ORDERS, 1);
    new.run("mirror start old --wait");
    new.catch_up();
    old.run("topic delete orders");
    new.refuses("mirror check old", "the source no longer has the topic");
    assert_eq!(new.committed("billing", ORDERS), 1);
    old.run("topic undelete orders");
    old.write(ORDERS, "b");
    new.comes_to_have(ORDERS, "0:a 1:b");

    new.run("mirror stop old --force --yes");
    new.write(ORDERS, "c");
    new.run("topic delete orders");
    new.run("topic undelete orders");
    new.wait_for_offset(ORDERS, 3);
    old.run(&create("back", &new.0.bootstrap()));
    old.run("mirror start back --truncate --yes");
    old.comes_to_have(ORDERS, "0:a 1:b 2:c");
}

#[test]
fn a_standby_keeps_the_records_that_an_undeleted_topic_lacks() {
    let (old, new) = two_sites(&nodes(1));
    old.write(ORDERS, "a b");
    new.run("mirror start old --wait");
    new.catch_up();
    new.run("mirror pause old");
    old.delete_before(ORDERS, 1);
    old.run("topic delete orders");
    old.run("topic undelete orders");
    old.write(ORDERS, "c");
    new.run("mirror resume old");
    new.comes_to_say("mirror check old", "without 1 of the oldest offsets");
    new.refuses("mirror start old --truncate", "--yes");
    new.comes_to_have(ORDERS, "0:a 1:b");
    new.run("mirror start old --truncate --yes");
    new.wait_for_offset(ORDERS, 3);
}

#[test]
fn copy_back_takes_an_undeleted_topic_and_leaves_none_behind_unasked() {
    let ((old, new), copy_back) = (two_sites(&nodes(1)), "mirror copy-back old");
    old.run("topic create payments --config retention.ms=-1");
    old.write(ORDERS, "a");
    new.run("mirror start old --wait");
    new.run(STOP);
    new.write(ORDERS, "b");
    new.run("topic delete orders");
    new.refuses(copy_back, "topic orders: it was deleted or replaced here");
    new.run("topic undelete orders");
    new.comes_to_say(copy_back, "restart the clients");
    old.comes_to_have(ORDERS, "0:a 1:b");

    new.run("topic delete payments");
    new.run("topic undelete payments --as renamed");
    for site in [&old, &new] {
        site.run("topic create twin --config retention.ms=-1");
    }
    new.write(("twin", 0), "x");
    let output = new.refuses(copy_back, "topic payments: it was deleted or replaced here");
    assert!(output.contains("topic twin: both clusters have it"));
    new.run("mirror alter old --set topics.exclude=payments,twin");
    new.run(copy_back);

    old.run("topic delete orders");
    old.run("topic create orders --partitions 2 --config retention.ms=-1");
    old.write(ORDERS, "z");
    new.refuses(copy_back, "it was created again on the source");
}
