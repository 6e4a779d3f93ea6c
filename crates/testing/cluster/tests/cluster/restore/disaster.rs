//! All disks are lost, and the records come back.

use std::fs;

use rdkafka::producer::Producer as _;

use super::backup::{Backup, RESTORE, comes_to_log, restart_with};
use super::choices::waits_because;
use crate::mirrors::clients::{ORDERS, PATIENCE, Place};
use crate::mirrors::sites::{Site, nodes};
use crate::pages::Procedure;

const STATE: Place = ("state", 0);
const JOBS: Place = ("jobs", 0);

#[test]
fn a_cluster_returns_with_its_groups_and_only_whole_transactions() {
    let backup = Backup::new();
    let mut site = Site(backup.behind(nodes(3)).start().unwrap());
    site.run("topic create orders -p 2 -c segment.ms=1 -c max.message.bytes=77777");
    site.run("topic create jobs -p 1");
    site.write(ORDERS, "apple");
    site.begin(ORDERS, "birch").commit_transaction(PATIENCE).unwrap();
    site.comes_to_have(ORDERS, "0:apple 1:birch");
    let survivor = site.begin(ORDERS, "cedar");
    site.write(ORDERS, "daisy");
    site.commit("billing", ORDERS, 1);
    site.write(JOBS, "first second third");
    site.delete_before(JOBS, 1);
    site.run("group reset-offsets workers --share -t jobs --to-earliest --execute");
    site.says("consume jobs --share -g workers -n 1", "second");
    backup.objects_with("pieces", "apple");
    backup.lose(&mut site);

    let mut page = Procedure::new("restore", "Steps", &[]);
    page.follow("Choose", &mut site.0, &[1, 2, 3]);
    page.follow("Check", &mut site.0, &[1]);
    page.follow("Start", &mut site.0, &[1, 2, 3]);
    site.0.wait_for_isr("orders", 3, 60).unwrap();
    site.comes_to_have(ORDERS, "0:apple 1:birch 4:daisy");
    page.follow("Check", &mut site.0, &[1]);
    site.comes_to_have(JOBS, "1:second 2:third");
    assert!(survivor.commit_transaction(PATIENCE).is_err());
    assert_eq!(site.committed("billing", ORDERS), 1);
    site.says("config describe topic orders", "77777");
    site.says("consume jobs --share -g workers -n 1", "third");
    site.begin(ORDERS, "cedar").commit_transaction(PATIENCE).unwrap();
    site.comes_to_have(ORDERS, "0:apple 1:birch 4:daisy 6:cedar");
    assert_eq!(site.0.error_lines(&[]), [""; 0]);
}

#[test]
fn compaction_goes_on_through_two_restores() {
    let backup = Backup::new();
    let nodes = backup.behind(nodes(1)).property("log.cleanup.policy", "compact");
    let mut site = Site(nodes.property(RESTORE, "latest").start().unwrap());
    site.run("topic create state -p 1 -c segment.ms=1 -c min.cleanable.dirty.ratio=0");
    for (words, expected) in [
        ("a1 b1 a2", "1:b1 2:a2 3:e"),
        ("b2", "2:a2 3:e 4:b2 5:k"),
        ("a3", "3:e 4:b2 5:k 6:a3 7:t"),
    ] {
        site.write(STATE, words);
        // A later letter has a later timestamp, which rolls the segment.
        site.write(STATE, &expected[expected.len() - 1..]);
        site.comes_to_have(STATE, expected);
        if words != "a3" {
            backup.lose(&mut site);
            site.0.start_all().unwrap();
            site.0.wait_for_brokers(1, 60).unwrap();
        }
    }
}

#[test]
fn a_lost_journal_stops_only_its_partitions_until_it_is_back() {
    let backup = Backup::new();
    let mut site = Site(backup.behind(nodes(1)).start().unwrap());
    for (place, word) in [(JOBS, "first"), (ORDERS, "apple")] {
        site.run(&format!("topic create {} -p 1", place.0));
        site.write(place, word);
        backup.next_point();
    }
    backup.lose(&mut site);
    let journals = backup.objects_with("journals", "apple");
    journals
        .iter()
        .for_each(|path| fs::rename(path, path.with_extension("away")).unwrap());
    restart_with(&mut site.0, RESTORE, "latest");
    waits_because(&site, "For the newest whole point, set");
    restart_with(&mut site.0, RESTORE, "latest,partial");
    site.comes_to_say("cluster describe", "/journals/");
    site.comes_to_have(JOBS, "0:first");

    site.0.kill9_all().unwrap();
    journals
        .iter()
        .for_each(|path| fs::rename(path.with_extension("away"), path).unwrap());
    site.0.start_all().unwrap();
    site.0.wait_for_brokers(1, 60).unwrap();
    site.comes_to_have(ORDERS, "0:apple");
    site.comes_to_have(JOBS, "0:first");
}

#[test]
fn a_disk_of_the_lost_cluster_is_refused_and_keeps_its_records() {
    let backup = Backup::new();
    let mut site = Site(backup.behind(nodes(3)).start().unwrap());
    let (time, _) = backup.next_point();
    site.run("topic create orders -p 1");
    site.0.wait_for_isr("orders", 3, 60).unwrap();
    site.write(ORDERS, "apple");
    cluster::replicas::wait_identical(&site.0, "orders", 60).unwrap();
    site.0.kill9_all().unwrap();
    site.0.nodes()[2].copy().unwrap();
    site.0.nodes().iter().for_each(|node| node.wipe().unwrap());
    restart_with(&mut site.0, RESTORE, &time.to_string());
    site.0.wait_for_brokers(3, 60).unwrap();

    let old = site.0.node(3).unwrap();
    old.kill9().unwrap();
    old.restore().unwrap();
    old.start().unwrap();
    assert!(!old.wait_for_exit(60).unwrap().success());
    fs::remove_dir_all(old.log_dir().join("__cluster_metadata-0")).unwrap();
    old.set_property("klamm.accept.metadata.loss", "true").unwrap();
    old.start().unwrap();
    comes_to_log(&site.0, "accepting a loss of metadata");
    site.comes_to_say("log list", "orders");
    site.run("log rescue orders");
    site.comes_to_have(ORDERS, "0:apple");
}
