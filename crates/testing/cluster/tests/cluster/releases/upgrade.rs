//! Upgrades from the last release to this one, rolls back, then upgrades again and finishes (promise UPGRADE).
//!
//! `KLAMM_LAST_RELEASE` is the path of the older binary. `tests/upgrade/run.sh` builds it and runs these tests.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::ensure;
use cluster::{Cluster, ClusterBuilder, Node, TopicSpec, Workload, WorkloadSpec, klamm_binary, wait_until};

use super::released_data;
use crate::faults::journal::{assert_records_return, with_records_only_in_journals};
use crate::{PARTITIONS, TOPIC, verify};

const SECONDS: u64 = 60;
const OLD_RELEASE: &str = "0.5.0";
const NEW_RELEASE: &str = env!("CARGO_PKG_VERSION");

#[test]
#[ignore = "needs the binary of the last release"]
fn combined_nodes_go_up_back_and_up_for_good() {
    upgrade(ClusterBuilder::new(3), &[3]);
}

#[test]
#[ignore = "needs the binary of the last release"]
fn isolated_roles_go_up_back_and_up_for_good() {
    upgrade(ClusterBuilder::separate(3, 3), &[3, 103]);
}

#[test]
#[ignore = "needs the binary of the last release"]
fn a_mistaken_start_of_the_last_release_after_a_power_cut_loses_nothing() {
    let mut cluster = with_records_only_in_journals();
    for id in 1..=3 {
        start(&mut cluster, id, &last_release());
    }
    for id in 1..=3 {
        let node = cluster.node(id).unwrap();
        assert!(!node.wait_for_exit(SECONDS).unwrap().success());
        node.set_binary(&klamm_binary().unwrap());
    }
    assert_records_return(&mut cluster);
}

/// Node 1 has the data of release 0.2 and runs the last release, so the cluster is still at level 2. Node 2 is a broker.
fn unfinished_upgrade() -> (Cluster, released_data::Answers) {
    let builder = released_data::with_acls_on(ClusterBuilder::new(2).voters(1)).binary(&last_release());
    released_data::unpack(builder, "0.2/clean.tar.gz")
}

#[test]
#[ignore = "needs the binary of the last release"]
fn the_first_new_node_has_an_unfinished_upgrade_finished_and_can_roll_back() {
    let (mut cluster, answers) = unfinished_upgrade();
    released_data::start(&mut cluster, &answers);
    cluster.nodes()[1].wait_until_ready(SECONDS).unwrap();
    wait_for_versions(&cluster, "The cluster is at level 2.");
    let (new, old) = (klamm_binary().unwrap(), last_release());
    for (id, binary) in [(2, &new), (1, &new), (1, &old), (2, &old)] {
        cluster.terminate(id).unwrap();
        start(&mut cluster, id, binary);
        for node in cluster.nodes() {
            node.wait_until_ready(SECONDS).unwrap();
        }
        wait_for_versions(&cluster, "The cluster is at level 5.");
        assert_eq!(cluster.describe().unwrap()["balance"]["policy"], "leaders");
    }
    released_data::compare(&cluster, &answers);
}

#[test]
#[ignore = "needs the binary of the last release"]
fn a_stopped_old_broker_delays_the_raise_only_until_the_controller_is_upgraded() {
    let (mut cluster, answers) = unfinished_upgrade();
    let new = klamm_binary().unwrap();
    // Without its role, broker 1 stays registered with release 0.2.
    let first = &cluster.nodes()[0];
    let path = first.properties_path();
    let combined = std::fs::read_to_string(&path).unwrap();
    let is_of_role = |line: &&str| {
        ["process.roles", "listeners", "advertised.", "inter.broker."]
            .iter()
            .any(|key| line.starts_with(key))
    };
    let others = Vec::from_iter(combined.lines().filter(|line| !is_of_role(line))).join("\n");
    let port = first.ports().controller;
    std::fs::write(
        &path,
        format!("{others}\nprocess.roles=controller\nlisteners=CONTROLLER://127.0.0.1:{port}\n"),
    )
    .unwrap();
    cluster.restart(1).unwrap();
    start(&mut cluster, 2, &new);
    let waiting = &cluster.nodes()[1];
    waiting
        .wait_for_log("broker 1 is registered with release 0.2", SECONDS)
        .unwrap();
    let (status, reasons) = waiting.http_get("readyz").unwrap();
    assert!(
        status == 503 && reasons.contains("format level is too old"),
        "{reasons}"
    );

    cluster.terminate(1).unwrap();
    start(&mut cluster, 1, &new);
    cluster.nodes()[1].wait_until_ready(SECONDS).unwrap();

    cluster.terminate(1).unwrap();
    cluster.terminate(2).unwrap();
    std::fs::write(&path, combined).unwrap();
    released_data::start(&mut cluster, &answers);
    released_data::compare(&cluster, &answers);
}

fn last_release() -> PathBuf {
    PathBuf::from(std::env::var_os("KLAMM_LAST_RELEASE").expect("KLAMM_LAST_RELEASE is set"))
}

/// Runs the whole upgrade. After it is finished, the nodes in `returning` must refuse to run with the old binary.
fn upgrade(builder: ClusterBuilder, returning: &[i32]) {
    let old = last_release();
    let new = klamm_binary().unwrap();
    let mut cluster = builder.binary(&old).start().unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, PARTITIONS, 3)).unwrap();
    let load = Workload::start(&cluster, &WorkloadSpec::new(TOPIC, PARTITIONS).producers(1)).unwrap();
    let mut ids: Vec<i32> = cluster.nodes().iter().map(Node::id).collect();
    wait_until_whole(&cluster, &load);

    // If brokers and controllers are separate nodes, this first upgrade restarts the brokers first.
    roll_up(&mut cluster, &load, &ids, &new);
    let declined = finish(&cluster, "no").unwrap_err();
    for words in ["a downgrade to release 0.5", "[yes/no]", "nothing was changed"] {
        assert!(declined.contains(words), "{declined}");
    }
    cluster.create_topic(&TopicSpec::new("by-new", 1, 3)).unwrap();

    roll(&mut cluster, &load, &ids, &old);
    wait_for_versions(&cluster, "The cluster is at level 5. No upgrade is under way.");
    cluster.wait_for_isr("by-new", 3, SECONDS).unwrap();

    // Upgrade again in the reverse order, so that separate controllers are restarted before the brokers.
    ids.reverse();
    roll_up(&mut cluster, &load, &ids, &new);
    finish(&cluster, "yes").unwrap();
    wait_for_versions(&cluster, "The cluster is at level 6. No upgrade is under way.");

    for id in returning {
        assert_refused(&mut cluster, *id, &old);
        start(&mut cluster, *id, &new);
        wait_until_whole(&cluster, &load);
    }
    let history = verify(&cluster, load);
    assert!(history.not_acked().is_empty(), "{:?}", history.not_acked().first());
    for node in cluster.nodes() {
        assert!(!node.log().contains("metadata image differs"), "node {}", node.id());
    }
}

/// Upgrades the nodes one by one. Checks that the upgrade can't be finished while one node has the old release.
fn roll_up(cluster: &mut Cluster, load: &Workload, ids: &[i32], new: &Path) {
    let (last, others) = ids.split_last().unwrap();
    roll(cluster, load, others, new);
    let waits = format!("The upgrade waits until these nodes run release 0.6: {last}.");
    let table = wait_for_versions(cluster, &waits);
    for id in ids {
        let release = if id == last { OLD_RELEASE } else { NEW_RELEASE };
        let is_row = |line: &str| line.trim_start().starts_with(&format!("{id} ")) && line.contains(release);
        assert!(table.lines().any(is_row), "{table}");
    }
    let refused = finish(cluster, "yes").unwrap_err();
    assert!(refused.contains(&waits), "{refused}");
    roll(cluster, load, &[*last], new);
    let table = wait_for_versions(cluster, "All nodes support it");
    assert!(table.contains("The cluster is at level 5."), "{table}");
}

fn roll(cluster: &mut Cluster, load: &Workload, ids: &[i32], binary: &Path) {
    for id in ids {
        stop(cluster, *id);
        start(cluster, *id, binary);
        wait_until_whole(cluster, load);
    }
}

fn stop(cluster: &mut Cluster, id: i32) {
    wait_until(&format!("node {id} to be safe to stop"), SECONDS, || {
        let output = cluster.klamm(&["cluster", "safe-to-stop", &id.to_string()])?;
        ensure!(output.status.success(), "{output:?}");
        Ok(Some(()))
    })
    .unwrap();
    cluster.terminate(id).unwrap();
}

fn start(cluster: &mut Cluster, id: i32, binary: &Path) {
    cluster.node(id).unwrap().set_binary(binary);
    cluster.restart(id).unwrap();
}

fn wait_until_whole(cluster: &Cluster, load: &Workload) {
    for node in cluster.nodes() {
        node.wait_until_ready(SECONDS).unwrap();
    }
    cluster.wait_for_isr(TOPIC, 3, SECONDS).unwrap();
    load.wait_for_acks(200, SECONDS).unwrap();
}

/// Restarts a node with the old binary. The node must exit with an error that says why.
fn assert_refused(cluster: &mut Cluster, id: i32, old: &Path) {
    stop(cluster, id);
    let before = cluster.node(id).unwrap().log().len();
    start(cluster, id, old);
    let node = cluster.node(id).unwrap();
    assert!(!node.wait_for_exit(SECONDS).unwrap().success());
    let log = node.log().split_off(before);
    assert!(log.contains("too old for this cluster"), "{log}");
}

/// Waits until `klamm cluster versions` prints these words. Returns all that it printed.
fn wait_for_versions(cluster: &Cluster, words: &str) -> String {
    wait_until(words, SECONDS, || {
        let output = cluster.klamm(&["cluster", "versions"])?;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        ensure!(text.contains(words) && !text.contains("no answer"), "{text}");
        Ok(Some(text))
    })
    .unwrap()
}

/// Runs `klamm cluster upgrade finish`, and types `answer` at its confirmation prompt. If the command fails, returns
/// its stderr as the error.
fn finish(cluster: &Cluster, answer: &str) -> Result<(), String> {
    let (input, mut typed) = std::io::pipe().unwrap();
    writeln!(typed, "{answer}").unwrap();
    let output = Command::new(klamm_binary().unwrap())
        .args(["cluster", "upgrade", "finish"])
        .env("KLAMM_BOOTSTRAP", cluster.bootstrap())
        .stdin(Stdio::from(input))
        .output()
        .unwrap();
    if output.status.success() {
        Ok(())
    } else {
        Err(String::from_utf8_lossy(&output.stderr).into_owned())
    }
}
