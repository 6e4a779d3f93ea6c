//! Share groups in a move, on the way back, and in a failback (MIR-5, SHR-1).

use super::clients::ORDERS;
use super::sites::{STOP, Site, create, nodes, two_sites};

fn sites() -> (Site, Site) {
    let (old, new) = two_sites(&nodes(1).property("share.coordinator.state.topic.num.partitions", "1"));
    old.run("config alter group workers --config share.auto.offset.reset=earliest");
    (old, new)
}

/// The group must get exactly these records next, and accepts them.
#[track_caller]
fn works_off(site: &Site, group: &str, jobs: &str) {
    let count = jobs.split(' ').count();
    let output = site.run(&format!(
        "consume orders --share --group {group} --max-messages {count}"
    ));
    assert!(jobs.split(' ').all(|job| output.contains(job)), "{output}");
}

#[test]
fn a_share_group_moves_and_returns_with_its_backlog_and_its_settings() {
    let (old, new) = sites();
    old.write(ORDERS, "job1 job2");
    works_off(&old, "workers", "job1 job2");
    old.write(ORDERS, "job3 job4");
    new.run("mirror start old --wait");
    new.comes_to_say("mirror check old --group workers", "can move to this cluster");
    new.says("config describe group workers", "earliest");
    works_off(&new, "workers", "job3 job4");

    let limit = "config alter group workers --config share.delivery.count.limit=7";
    new.run(limit);
    old.run("config alter group workers --config share.isolation.level=read_committed");
    new.comes_to_say("config describe group workers", "read_committed");
    new.says(STOP, "share.delivery.count.limit is not set on the source, and 7 here");
    new.write(ORDERS, "job5");
    new.refuses("mirror copy-back old", "share.delivery.count.limit is '7' here");
    old.run(limit);
    new.comes_to_say("mirror copy-back old", "restart the clients");
    works_off(&old, "workers", "job5");
}

#[test]
fn after_a_failback_no_share_group_skips_the_records_that_replace_the_dropped_ones() {
    let (old, new) = sites();
    old.write(ORDERS, "job1");
    new.run("mirror start old --wait");
    new.run("mirror stop old --force --yes");
    old.write(ORDERS, "lost1 lost2");
    works_off(&old, "workers", "job1 lost1 lost2");
    old.run("group reset-offsets reset --share --topic orders --to-latest --execute");
    new.write(ORDERS, "job2");

    old.run(&create("back", &new.0.bootstrap()));
    old.run("mirror start back --truncate --yes --wait");
    old.run("mirror stop back --quiet-for 100ms");
    old.write(ORDERS, "job3 job4");
    for group in ["workers", "reset"] {
        works_off(&old, group, "job2 job3 job4");
    }
}
