//! Mirrors of topics whose records are only in a bucket.

use cluster::ClusterBuilder;

use super::clients::ORDERS;
use super::sites::{STOP, Site, create, nodes};
use super::undo::has_offset;

/// Tiers the topic, and waits until no record is on the disk.
fn tier_up_to(site: &Site, end: i64) {
    site.run("config alter topic orders -c remote.storage.enable=true -c local.retention.ms=1");
    let first_local = format!(
        "kafka-get-offsets --bootstrap-server {} --topic orders --time -4",
        site.0.bootstrap()
    );
    site.comes_to_say(&first_local, &format!("orders:0:{end}"));
}

/// Two sites with a bucket each. The new one has mirrored the tiered records `a b`, and has `c d` since the stop.
fn after_stop(buckets: &[tempfile::TempDir; 2], stop: &str) -> [Site; 2] {
    let [old, new] = buckets.each_ref().map(|bucket| {
        let builder = nodes(1).property("klamm.bucket.url", &format!("file://{}", bucket.path().display()));
        Site(
            builder
                .property("remote.log.manager.task.interval.ms", "50")
                .start()
                .unwrap(),
        )
    });
    old.run("topic create orders --partitions 1 --config retention.ms=-1");
    old.write(ORDERS, "a b");
    tier_up_to(&old, 2);
    old.run("topic create __remote_log_metadata");
    let plan = new.says(&create("old", &old.0.bootstrap()), "To copy:  unknown");
    assert!(plan.contains("1 topic (orders)") && !plan.contains("needed"));
    new.run("mirror start old --wait");
    new.catch_up();
    new.run(stop);
    new.write(ORDERS, "c d");
    tier_up_to(&new, 4);
    [old, new]
}

#[test]
fn copy_back_finds_a_forced_stop_among_tiered_records() {
    let buckets = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [old, new] = after_stop(&buckets, "mirror stop old --force --yes");
    new.says("mirror copy-back old", "Copied 2 records");
    old.comes_to_have(ORDERS, "0:a 1:b 2:c 3:d");
}

#[test]
fn a_failback_compares_a_last_batch_that_is_tiered() {
    let buckets = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [old, new] = after_stop(&buckets, STOP);
    old.run(&create("back", &new.0.bootstrap()));
    old.run("mirror start back --truncate --yes --wait");
    old.comes_to_have(ORDERS, "0:a 1:b 2:c 3:d");
}

#[test]
fn a_standby_keeps_the_offsets_of_a_blank_source_whose_records_are_all_tiered() {
    let bucket = tempfile::tempdir().unwrap();
    let source = ClusterBuilder::separate(1, 1)
        .property("offsets.topic.num.partitions", "1")
        .property("log.retention.check.interval.ms", "100")
        .property("log.initial.task.delay.ms", "0")
        .property("klamm.bucket.url", &format!("file://{}", bucket.path().display()))
        .property("remote.log.manager.task.interval.ms", "50");
    let (mut old, new) = (Site(source.start().unwrap()), Site(nodes(1).start().unwrap()));
    old.run("topic create orders --partitions 1 --config retention.ms=-1");
    old.write(ORDERS, "a b");
    old.commit("billing", ORDERS, 1);
    old.commit("unread", ORDERS, 0);
    tier_up_to(&old, 2);
    old.run("config alter topic orders -c local.retention.ms=-2");
    new.run(&create("old", &old.0.bootstrap()));
    new.run("mirror start old --wait");
    new.catch_up();

    let broker = old.0.leader(ORDERS.0, ORDERS.1).unwrap();
    old.0.kill9(broker).unwrap();
    old.0.node(broker).unwrap().wipe().unwrap();
    old.0.restart(broker).unwrap();
    old.0.wait_for_brokers(1, 60).unwrap();
    old.run("cluster elect --all --type unclean");
    old.write(ORDERS, "c");
    old.commit("deleted", ORDERS, 3);
    assert!(!has_offset(&old, "billing"));
    new.catch_up();
    assert!(has_offset(&new, "deleted"));
    old.run("group delete deleted");
    new.catch_up();
    assert_eq!(
        ["billing", "unread", "deleted"].map(|group| has_offset(&new, group)),
        [true, true, false]
    );
    new.says(
        "mirror check old",
        "(billing, unread): it has an offset in orders-0 here",
    );
}
