//! Flipped bits and removed files in the logs of real nodes (promises HEAL and KEEP).

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use cluster::replicas::{Batch, batches_below};
use cluster::{Cluster, ClusterBuilder, TopicSpec, read_all, wait_until};

const TOPIC: &str = "t";
const RECORDS: i64 = 400;

/// A cluster with one partition of several segments on all nodes.
fn filled(nodes: usize, scrub_interval_ms: &str) -> Cluster {
    let builder = ClusterBuilder::new(nodes).property("klamm.log.scrub.interval.ms", scrub_interval_ms);
    let cluster = builder
        .property("auto.leader.rebalance.enable", "false")
        .start()
        .unwrap();
    let topic = TopicSpec::new(TOPIC, 1, nodes.try_into().unwrap()).config("segment.bytes", "1048576");
    cluster.create_topic(&topic).unwrap();
    for _ in 0..8 {
        // The command writes one more record, to warm up.
        let count = (RECORDS / 8 - 1).to_string();
        let arguments = [
            "bench", "produce", "--topic", TOPIC, "--count", &count, "--size", "10000",
        ];
        assert!(cluster.klamm(&arguments).unwrap().status.success());
    }
    cluster
}

fn folder(cluster: &mut Cluster, node: i32) -> PathBuf {
    cluster.node(node).unwrap().replica_directory("t-0")
}

fn segments(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    paths.sort();
    paths
}

fn flip(path: &Path, position: u64, bit: u8) {
    let file = OpenOptions::new().read(true).write(true).open(path).unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, position).unwrap();
    file.write_all_at(&[byte[0] ^ (1 << bit)], position).unwrap();
}

fn offsets(cluster: &Cluster) -> Vec<i64> {
    let read = read_all(cluster, TOPIC, 60).unwrap();
    read.iter().map(|record| record.offset).collect()
}

fn wait_until_healed(cluster: &mut Cluster, good: &[Batch]) {
    for node in 1..=3 {
        let folder = folder(cluster, node);
        let is_good = || Ok((batches_below(&folder, RECORDS)? == good).then_some(()));
        wait_until(&format!("the good batches on node {node}"), 60, is_good).unwrap();
    }
    cluster.wait_for_isr(TOPIC, 3, 60).unwrap();
}

fn stop_all(cluster: &mut Cluster) {
    (1..=3).rev().for_each(|node| cluster.terminate(node).unwrap());
}

#[test]
fn readers_and_the_scrub_find_damage_and_the_replicas_repair_each_other() {
    let mut cluster = filled(3, "200");
    let first = folder(&mut cluster, 1);
    let good = batches_below(&first, RECORDS).unwrap();
    // No replica is whole, but each record has a good copy.
    stop_all(&mut cluster);
    flip(&segments(&first)[0], 7, 7);
    flip(&segments(&folder(&mut cluster, 2))[1], 1000, 0);
    fs::remove_file(&segments(&folder(&mut cluster, 3))[2]).unwrap();
    cluster.start_all().unwrap();
    assert_eq!(offsets(&cluster), (0..RECORDS).collect::<Vec<_>>());
    wait_until_healed(&mut cluster, &good);

    // Damage on running followers meets no reader.
    let leader = cluster.leader(TOPIC, 0).unwrap();
    let followers: Vec<i32> = (1..=3).filter(|node| *node != leader).collect();
    flip(segments(&folder(&mut cluster, followers[0])).last().unwrap(), 15, 4);
    fs::remove_file(&segments(&folder(&mut cluster, followers[1]))[0]).unwrap();
    wait_until_healed(&mut cluster, &good);
    let is_well = || Ok(cluster.klamm(&["cluster", "describe"])?.status.success().then_some(()));
    wait_until("a cluster that needs no care", 30, is_well).unwrap();
}

#[test]
fn a_replica_that_lost_its_log_is_not_elected_before_one_that_has_it() {
    let mut cluster = filled(3, "60000");
    let first = folder(&mut cluster, 1);
    let good = batches_below(&first, RECORDS).unwrap();
    // Node 1 stops last, so it is the only member of the ISR.
    stop_all(&mut cluster);
    flip(&first.join("partition.metadata"), 25, 0);
    for node in [1, 3, 2] {
        cluster.node(node).unwrap().start().unwrap();
        if node == 3 {
            cluster.node(1).unwrap().wait_until_ready(60).unwrap();
        }
    }
    wait_until_healed(&mut cluster, &good);
}

#[test]
fn the_last_copy_is_kept_and_named_until_an_operator_skips_it() {
    let mut cluster = filled(1, "200");
    let folder = folder(&mut cluster, 1);
    let lost = batches_below(&folder, RECORDS).unwrap().remove(0);
    flip(&segments(&folder)[0], 1000, 0);
    let named = format!("offsets 0 to {} of t-0", lost.last_offset);
    let described = wait_until("the damage in cluster describe", 60, || {
        let text = String::from_utf8(cluster.klamm(&["cluster", "describe"])?.stdout)?;
        Ok((text.contains(&named) && text.contains("no replica has a good copy")).then_some(text))
    });
    assert!(described.unwrap().contains("klamm log skip t/0"));
    let metrics = cluster.node(1).unwrap().http_get("metrics").unwrap().1;
    assert!(metrics.contains("\nklamm_log_damaged_ranges 1\n"), "{metrics}");

    let skipped = cluster.klamm_json(&["log", "skip", "t/0"]).unwrap();
    assert_eq!(skipped[0]["lastOffset"], lost.last_offset);
    assert_eq!(offsets(&cluster), (lost.last_offset + 1..RECORDS).collect::<Vec<_>>());
    let kept = fs::read(folder.join("00000000000000000000.damaged")).unwrap();
    assert_eq!(kept.len(), lost.bytes.len());
    let is_well = || Ok(cluster.klamm(&["cluster", "describe"])?.status.success().then_some(()));
    wait_until("a cluster that needs no care", 30, is_well).unwrap();
}
