//! Repair, undo and backup.

use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;

use cluster::wait_until;

use crate::site::{SECONDS, TOPIC, next_of_group, run, three_nodes, wait_for_records, with_topic};

#[test]
fn a_flipped_bit_is_repaired_from_another_replica() {
    let mut cluster = with_topic(&three_nodes().property("klamm.log.scrub.interval.ms", "200"));
    run(&cluster, "produce orders a b");
    cluster::replicas::wait_identical(&cluster, TOPIC, SECONDS).unwrap();
    cluster.terminate(3).unwrap();
    let folder = cluster.node(3).unwrap().replica_directory("orders-0");
    let segment = folder.join("00000000000000000000.log");
    let good = cluster::replicas::batches_below(&folder, 2).unwrap();
    let mut bytes = fs::read(&segment).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&segment, bytes).unwrap();
    cluster.restart(3).unwrap();
    let is_repaired = || Ok((cluster::replicas::batches_below(&folder, 2)? == good).then_some(()));
    wait_until("the repair", SECONDS, is_repaired).unwrap();
    wait_for_records(&cluster, "0:a 1:b");
}

#[test]
fn a_deleted_topic_returns_with_its_records_and_offsets() {
    let cluster = with_topic(&three_nodes());
    run(&cluster, "produce orders a b");
    assert_eq!(next_of_group(&cluster), "a");
    run(&cluster, "topic delete orders --yes");
    run(&cluster, "topic undelete orders");
    wait_for_records(&cluster, "0:a 1:b");
    assert_eq!(next_of_group(&cluster), "b");
}

#[test]
fn an_offset_reset_is_undone() {
    let cluster = with_topic(&three_nodes());
    run(&cluster, "produce orders a b");
    assert_eq!(next_of_group(&cluster), "a");
    run(
        &cluster,
        "group reset-offsets billing -t orders --to-earliest --execute",
    );
    run(&cluster, "group undo billing --execute");
    assert_eq!(next_of_group(&cluster), "b");
}

/// The time of the bucket's newest complete restore point, in milliseconds.
fn newest_point(bucket: &Path) -> Option<u128> {
    let generations = fs::read_dir(bucket).ok()?.flatten();
    let points = generations.flat_map(|generation| fs::read_dir(generation.path().join("points")));
    let names = points
        .flatten()
        .flatten()
        .flat_map(|file| file.file_name().into_string());
    let uploaded = names.filter(|name| !name.contains('#'));
    let times = uploaded.filter_map(|name| name.split_once("_complete_")?.0.split_once('_')?.1.parse().ok());
    times.max()
}

#[test]
fn a_cluster_that_lost_all_disks_is_restored_from_its_backup() {
    let bucket = tempfile::tempdir().unwrap();
    let nodes = three_nodes()
        .property("klamm.bucket.url", &format!("file://{}", bucket.path().display()))
        .property("klamm.bucket.copy", "true")
        .property("klamm.bucket.point.interval.ms", "200");
    let mut cluster = with_topic(&nodes);
    run(&cluster, "produce orders a b");
    assert_eq!(next_of_group(&cluster), "a");
    let now = UNIX_EPOCH.elapsed().unwrap().as_millis();
    let next_point = || Ok(newest_point(bucket.path()).filter(|time| *time > now));
    wait_until("a restore point", SECONDS, next_point).unwrap();
    cluster.kill9_all().unwrap();
    for node in cluster.nodes() {
        node.wipe().unwrap();
        node.set_property("klamm.bucket.restore", "latest").unwrap();
    }
    cluster.start_all().unwrap();
    wait_for_records(&cluster, "0:a 1:b");
    assert_eq!(next_of_group(&cluster), "b");
}
