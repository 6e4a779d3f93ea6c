//! The offsets of groups (MIR-5).

use std::time::Duration;

use cluster::wait_until;
use rdkafka::consumer::{BaseConsumer, Consumer as _};

use super::clients::ORDERS;
use super::sites::{STOP, Site, create, nodes, nodes_with_acls, two_sites};

/// A member that has its assignment, and never commits.
fn member(site: &Site, group: &str, protocol: &str, topic: &str) -> BaseConsumer {
    let mut config = site.0.client();
    config
        .set("group.id", group)
        .set("group.protocol", protocol)
        .set("enable.auto.commit", "false");
    let consumer: BaseConsumer = config.set("fetch.wait.max.ms", "10").create().unwrap();
    consumer.subscribe(&[topic]).unwrap();
    wait_until("an assignment", 60, || {
        let _ = consumer.poll(Duration::ZERO);
        Ok((consumer.assignment()?.count() > 0).then_some(()))
    })
    .unwrap();
    consumer
}

#[test]
fn only_groups_that_still_read_the_topics_on_the_source_hold_up_a_stop() {
    let (old, new) = two_sites(&nodes(1).property("group.initial.rebalance.delay.ms", "0"));
    old.run("topic create other");
    old.write(ORDERS, "a b c");
    new.run("mirror start old --topics orders --wait");
    new.catch_up();
    old.refuses("topic describe __consumer_offsets", "__consumer_offsets");

    for (group, offset) in [("beyond", 99), ("early", 1), ("moved", 1), ("elsewhere", 2)] {
        old.commit(group, ORDERS, offset);
    }
    let _elsewhere = member(&old, "elsewhere", "classic", "other");
    let readers = ["classic", "consumer"].map(|protocol| member(&old, protocol, protocol, "orders"));
    new.catch_up();
    new.refuses("mirror check old --group classic", "still read orders");
    new.refuses("mirror check old --group consumer", "still read orders");
    new.refuses("mirror check old --group misspelt", "no such group");

    let _early = member(&new, "early", "classic", "orders");
    old.commit("early", ORDERS, 2);
    new.commit("moved", ORDERS, 3);
    let stop = new.spawn(STOP);
    stop.wait_for("still read orders");
    drop(readers);
    stop.end(0, "started here without the source's last offset");
    assert_eq!(
        ["beyond", "early", "moved", "elsewhere"].map(|group| new.committed(group, ORDERS)),
        [3, 1, 3, 2]
    );
}

#[test]
fn after_a_failback_no_group_skips_the_records_that_replace_the_dropped_ones() {
    let (old, new) = two_sites(&nodes(1));
    old.write(ORDERS, "a");
    new.run("mirror start old --wait");
    new.run("mirror stop old --force --yes");
    old.write(ORDERS, "lost too");
    old.commit("moved", ORDERS, 3);
    old.commit("never-copied", ORDERS, 3);
    new.write(ORDERS, "b c d e");
    new.commit("moved", ORDERS, 2);

    old.run(&create("back", &new.0.bootstrap()));
    old.run("mirror start back --truncate --yes --wait");
    old.run("mirror stop back --quiet-for 100ms");
    assert_eq!(
        ["moved", "never-copied"].map(|group| old.committed(group, ORDERS)),
        [2, 1]
    );
}

#[test]
fn a_group_moves_only_with_all_its_topics_and_without_the_offsets_of_a_trial() {
    let ((old, new), check) = (two_sites(&nodes(1)), "mirror check old --group billing");
    old.run("topic create payments");
    for place in [ORDERS, ("payments", 0)] {
        old.write(place, "a b c");
        old.commit("billing", place, 1);
    }
    new.run("mirror start old --topics orders --wait");
    new.refuses(&format!("{check} --topics orders"), "it also reads payments");
    new.run("mirror start old --wait");
    new.comes_to_say(check, "can move to this cluster");

    new.commit("billing", ("orders", 1), 2);
    new.refuses(check, "a higher offset in orders-1");
    new.commit("billing", ORDERS, 0);
    new.refuses(check, "a lower offset");
    new.refuses("mirror copy-back old", "--further rewind");
    new.commit("billing", ORDERS, 3);
    new.refuses(check, "a higher offset");
    new.run("topic delete payments");
    new.catch_up();

    new.says(STOP, "a higher offset");
    new.comes_to_say(check, "can move to this cluster");
    new.refuses("mirror check old --group misspelt", "no such group");
    old.commit("late", ORDERS, 1);
    new.refuses("mirror check old --group late", "whose copy has stopped");
}

#[test]
fn a_mirrored_topic_is_not_deleted_under_a_group_that_has_moved() {
    let (old, new) = two_sites(&nodes(1));
    old.write(ORDERS, "a b c");
    for group in ["copied", "moved"] {
        old.commit(group, ORDERS, 1);
    }
    new.run("mirror start old --wait");
    new.catch_up();
    new.run("topic delete orders");
    new.comes_to_have(ORDERS, "0:a 1:b 2:c");
    new.catch_up();

    new.commit("moved", ORDERS, 2);
    new.commit("only-here", ORDERS, 3);
    let refusal = new.refuses(
        "topic delete orders --yes",
        "reset-offsets moved --topic orders:0 --to-offset 2",
    );
    assert!(
        refusal.contains("only-here") && !refusal.contains("reset-offsets copied"),
        "{refusal}"
    );
    assert_eq!(new.committed("moved", ORDERS), 2);
    new.run("topic delete orders --accept-lost-offsets");
}

#[test]
fn a_user_who_may_not_list_mirrors_neither_prunes_a_mirrored_topic_nor_deletes_it_under_a_group() {
    let builder = nodes_with_acls(1).property("allow.everyone.if.no.acl.found", "true");
    let (old, new) = two_sites(&builder.property("super.users", "User:nobody"));
    old.write(ORDERS, "a b c");
    new.run("mirror start old --wait");
    new.commit("moved", ORDERS, 2);
    let only_nodes = "acls: [{allow: ANONYMOUS, operations: cluster-action, cluster: true}]";
    new.spawn("apply - --yes --accept-lockout").input(only_nodes).end(0, "");
    new.refuses("mirror list", "");
    let prune = new.spawn("apply - --prune --yes --accept-lost-records");
    prune
        .input("claims: [orders*]\ntopics: {}")
        .end(0, "a mirror copies them: orders");
    new.refuses("topic delete orders --yes", "reset-offsets moved");
}
