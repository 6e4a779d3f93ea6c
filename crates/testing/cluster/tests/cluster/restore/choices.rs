//! What blank nodes do beside a bucket with points.

use std::fs;

use cluster::ClusterBuilder;

use super::backup::{Backup, RESTORE, comes_to_log, restart_with};
use crate::mirrors::clients::ORDERS;
use crate::mirrors::sites::{Site, nodes};

/// Waits until the first node says that it isn't ready because of `text`.
#[track_caller]
pub(super) fn waits_because(site: &Site, text: &str) {
    cluster::wait_until(text, 60, || {
        let (status, why) = site.0.nodes()[0].http_get("readyz")?;
        anyhow::ensure!(status == 503 && why.contains(text), why);
        Ok(Some(()))
    })
    .unwrap();
}

#[test]
fn a_blank_node_waits_for_the_operators_choice() {
    let backup = Backup::new();
    let mut site = Site(backup.behind(nodes(1)).start().unwrap());
    site.run("topic create orders");
    backup.lose(&mut site);
    site.0.start_all().unwrap();
    waits_because(&site, "has restore points of generation");
    restart_with(&mut site.0, RESTORE, "2020-01-01T00:00:00Z");
    waits_because(&site, "matches no restore point");
    let unmounted = format!("file://{}", site.0.nodes()[0].directory("unmounted").display());
    restart_with(&mut site.0, "klamm.bucket.url", &unmounted);
    waits_because(&site, "may have restore points");
    let empty = Site(backup.behind(nodes(1)).property(RESTORE, "none").start().unwrap());
    assert!(!empty.run("topic list").contains("orders"));
}

#[test]
fn a_formatted_disk_needs_the_cluster_id_of_the_point() {
    let (own, other) = ("2tFFv-lv4MmrNw-QwMpnKA", "MkU3OEVBNTcwNTJENDM2Qg");
    let backup = Backup::new();
    let mut site = Site(
        backup
            .behind(nodes(1))
            .property(RESTORE, "latest")
            .prepare_only()
            .unwrap(),
    );
    let start_formatted = |site: &mut Site, id: &str| {
        let node = site.0.node(1).unwrap();
        node.wipe().unwrap();
        fs::create_dir(node.log_dir()).unwrap();
        let text = format!("#\n#formatted\nnode.id=1\nversion=1\ncluster.id={id}\n");
        fs::write(node.log_dir().join("meta.properties"), text).unwrap();
        node.start().unwrap();
    };
    start_formatted(&mut site, own);
    site.0.wait_for_brokers(1, 60).unwrap();
    site.run("topic create orders");
    backup.lose(&mut site);
    start_formatted(&mut site, other);
    assert!(!site.0.node(1).unwrap().wait_for_exit(60).unwrap().success());
    comes_to_log(&site.0, &format!("the restore point belongs to cluster {own}"));
    start_formatted(&mut site, own);
    site.comes_to_say("topic list", "orders");
}

#[test]
fn a_smaller_test_copy_of_a_chosen_time_runs_beside_the_original() {
    let backup = Backup::new();
    let original = Site(backup.behind(nodes(2)).start().unwrap());
    original.run("topic create orders -p 2");
    original.write(ORDERS, "apple");
    let (time, generation) = backup.next_point();
    original.write(ORDERS, "birch");
    backup.next_point();

    let mut copy = Site(backup.behind(ClusterBuilder::separate(1, 1)).prepare_only().unwrap());
    restart_with(&mut copy.0, RESTORE, &time.to_string());
    comes_to_log(&copy.0, "opened the session with the active controller");
    // The restore has begun, so it stays with its point.
    copy.0
        .nodes()
        .iter()
        .for_each(|node| node.set_property(RESTORE, "latest").unwrap());
    restart_with(&mut copy.0, "klamm.bucket.restore.brokers", "1");
    copy.0.wait_for_brokers(1, 60).unwrap();
    copy.write(ORDERS, "cedar");
    copy.comes_to_have(ORDERS, "0:apple 1:cedar");
    original.comes_to_have(ORDERS, "0:apple 1:birch");

    backup.next_point_of(|name| name != generation);
    copy.0.kill9_all().unwrap();
    backup.next_point();
    let next = backup.behind(nodes(1)).property("klamm.bucket.restore.brokers", "1");
    let mut next = Site(next.prepare_only().unwrap());
    restart_with(&mut next.0, RESTORE, "latest");
    waits_because(&next, "append @GENERATION");
    restart_with(&mut next.0, RESTORE, &format!("latest@{generation}"));
    next.0.wait_for_brokers(1, 60).unwrap();
    next.comes_to_have(ORDERS, "0:apple 1:birch");
}

#[test]
fn a_clone_of_the_disks_writes_to_a_generation_of_its_own() {
    let backup = Backup::new();
    let mut site = Site(backup.behind(nodes(3)).start().unwrap());
    site.run("topic create orders");
    site.write(ORDERS, "apple");
    let (_, original) = backup.next_point();
    site.0.kill9_all().unwrap();
    site.0.start_all().unwrap();
    assert_eq!(backup.next_point().1, original, "a restart is no clone");

    site.0.kill9_all().unwrap();
    for node in site.0.nodes() {
        node.copy().and_then(|()| node.restore()).unwrap();
    }
    site.0.start_all().unwrap();
    assert_ne!(backup.next_point().1, original);
    site.comes_to_have(ORDERS, "0:apple");
}

#[test]
fn an_empty_start_with_a_wrong_prefix_is_refused_or_shown() {
    let (backup, typo) = (Backup::new(), Backup::new());
    let mut site = Site(backup.behind(nodes(1)).start().unwrap());
    backup.lose(&mut site);
    site.0.nodes()[0].set_property(RESTORE, "latest,strict").unwrap();
    restart_with(&mut site.0, "klamm.bucket.url", &typo.url());
    waits_because(&site, "has no restore point");
    restart_with(&mut site.0, RESTORE, "latest");
    typo.next_point();
    restart_with(&mut site.0, "klamm.bucket.url", &backup.url());
    site.comes_to_say("cluster describe", "this cluster has started empty");
}

#[test]
fn a_restored_cluster_needs_the_old_folder_and_a_new_value() {
    let backup = Backup::new();
    let mut site = Site(backup.behind(nodes(1)).start().unwrap());
    site.run("topic create orders -p 1 -c segment.ms=1");
    site.write(ORDERS, "apple");
    for (word, closed) in [("cedar", "apple"), ("elder", "cedar")] {
        site.write(ORDERS, word);
        backup.objects_with("pieces", closed);
    }
    let (_, first) = backup.next_point();
    backup.lose(&mut site);
    restart_with(&mut site.0, RESTORE, &format!("latest@{first}"));
    let (_, second) = backup.next_point();
    let describe = format!("bucket describe --override klamm.bucket.url={}", backup.url());
    site.says(&describe, &format!("{second} (keep this folder)"));
    backup.lose(&mut site);
    site.0.start_all().unwrap();
    waits_because(&site, &format!("append ,ignore={second}"));

    // Tiered storage without the copy leaves pieces, but no points.
    for point in backup.objects_with("points", "") {
        fs::remove_file(point).unwrap();
    }
    restart_with(&mut site.0, RESTORE, "latest");
    waits_because(&site, "can't be restored without a point");
}
