//! Nodes that start while a disk isn't mounted. A missing disk is never taken for an empty one (EMPTY-2, DIR-2).

use std::fs;
use std::path::{Path, PathBuf};

use cluster::{Cluster, ClusterBuilder, Node, TopicSpec, read_all, wait_until};

const TOPIC: &str = "orders";
const SECONDS: u64 = 60;

fn run(cluster: &Cluster, line: &str) {
    let output = cluster.klamm(&line.split(' ').collect::<Vec<_>>()).unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// Leaves an empty directory, as an unmounted disk does.
fn unmount(directory: &Path) {
    fs::rename(directory, directory.with_extension("volume")).unwrap();
    fs::create_dir(directory).unwrap();
}

fn mount(directory: &Path) {
    fs::remove_dir_all(directory).unwrap();
    fs::rename(directory.with_extension("volume"), directory).unwrap();
}

fn mark(node: &Node) -> PathBuf {
    node.directory("state/cluster-id")
}

/// Starts nodes with mark files. With `apart`, the metadata log has a directory of its own.
fn start(count: usize, apart: bool) -> Cluster {
    let mut cluster = ClusterBuilder::new(count).prepare_only().unwrap();
    for node in cluster.nodes() {
        let set = |key, path: PathBuf| node.set_property(key, path.to_str().unwrap()).unwrap();
        set("klamm.cluster.mark.file", mark(node));
        if apart {
            set("metadata.log.dir", node.directory("metadata"));
        }
    }
    start_all(&mut cluster);
    let replicas = i32::try_from(count).unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, 1, replicas)).unwrap();
    run(&cluster, "produce orders a b c");
    wait_for_marks(&cluster);
    cluster
}

fn start_all(cluster: &mut Cluster) {
    cluster.start_all().unwrap();
    cluster.wait_for_brokers(cluster.nodes().len(), SECONDS).unwrap();
}

/// Waits until all marks name the running cluster, and returns its id.
fn wait_for_marks(cluster: &Cluster) -> String {
    let id = cluster.describe().unwrap()["clusterId"].as_str().unwrap().to_owned();
    for node in cluster.nodes() {
        let is_marked = || Ok((fs::read_to_string(mark(node))?.trim() == id).then_some(()));
        wait_until("the mark", SECONDS, is_marked).unwrap();
    }
    id
}

fn offsets(cluster: &Cluster) -> Vec<i64> {
    let records = read_all(cluster, TOPIC, SECONDS).unwrap();
    records.iter().map(|record| record.offset).collect()
}

/// Waits for a line in the node's log that has all these words.
fn wait_for_line(node: &Node, words: &[&str]) {
    let has_words = |line: &str| words.iter().all(|word| line.contains(word));
    let found = wait_until("the log line", SECONDS, || {
        Ok(node.log().lines().any(has_words).then_some(()))
    });
    found.unwrap_or_else(|error| panic!("{error}: {words:?} in\n{}", node.log()));
}

/// Starts node 1, which must exit with an error that has all these words.
fn assert_refuses(cluster: &mut Cluster, words: &[&str]) {
    cluster.restart(1).unwrap();
    let node = cluster.node(1).unwrap();
    assert!(!node.wait_for_exit(SECONDS).unwrap().success());
    let log = node.log();
    let last = log.lines().rfind(|line| line.contains("ERROR")).unwrap_or_default();
    assert!(words.iter().all(|word| last.contains(word)), "{words:?} in\n{log}");
}

#[test]
fn the_only_replica_stays_offline_until_its_disk_is_back_or_the_loss_is_accepted() {
    let mut cluster = start(1, true);
    let disk = cluster.nodes()[0].log_dir();
    let start_without_disk = |cluster: &mut Cluster| {
        start_all(cluster);
        let words = ["logs are missing", "orders/0", disk.to_str().unwrap(), "--type unclean"];
        wait_for_line(&cluster.nodes()[0], &words);
        let refused = cluster.klamm(&["produce", TOPIC, "x", "--timeout=2s"]).unwrap();
        assert!(!refused.status.success(), "{refused:?}");
    };
    cluster.terminate(1).unwrap();
    unmount(&disk);
    start_without_disk(&mut cluster);
    // The directory is no longer empty at a second start.
    cluster.terminate(1).unwrap();
    start_without_disk(&mut cluster);

    cluster.terminate(1).unwrap();
    mount(&disk);
    start_all(&mut cluster);
    run(&cluster, "produce orders d");
    assert_eq!(offsets(&cluster), [0, 1, 2, 3]);

    cluster.kill9(1).unwrap();
    unmount(&disk);
    start_without_disk(&mut cluster);
    run(&cluster, "cluster elect orders/0 --type unclean");
    run(&cluster, "produce orders e");
    assert_eq!(offsets(&cluster).len(), 1);

    // The disk now hides the only copy of that record.
    cluster.terminate(1).unwrap();
    mount(&disk);
    start_all(&mut cluster);
    let refused = cluster.klamm(&["produce", TOPIC, "x", "--timeout=2s"]).unwrap();
    assert!(!refused.status.success(), "{refused:?}");
    wait_for_line(&cluster.nodes()[0], &["an earlier disk has returned", "orders/0"]);
    run(&cluster, "cluster elect orders/0 --type unclean");
    assert_eq!(offsets(&cluster), [0, 1, 2, 3]);
}

#[test]
fn three_nodes_without_their_disks_create_no_cluster_and_one_refills_by_itself() {
    let mut cluster = start(3, false);
    let id = wait_for_marks(&cluster);
    let disks: Vec<PathBuf> = cluster.nodes().iter().map(Node::log_dir).collect();
    cluster.kill9_all().unwrap();
    for disk in &disks {
        unmount(disk);
    }
    // Node 1 stands for a new machine.
    fs::remove_file(mark(&cluster.nodes()[0])).unwrap();
    cluster.start_all().unwrap();
    wait_for_line(&cluster.nodes()[0], &["the metadata of an earlier cluster is missing"]);
    for node in &cluster.nodes()[1..] {
        wait_for_line(
            node,
            &[&id, node.log_dir().to_str().unwrap(), mark(node).to_str().unwrap()],
        );
    }

    cluster.kill9_all().unwrap();
    mount(&disks[0]);
    mount(&disks[1]);
    start_all(&mut cluster);
    assert_eq!(wait_for_marks(&cluster), id);
    cluster.wait_for_isr(TOPIC, 3, SECONDS).unwrap();
    assert_eq!(offsets(&cluster), [0, 1, 2]);
}

#[test]
fn a_single_node_without_its_metadata_exits_until_the_loss_is_accepted() {
    let mut cluster = start(1, true);
    let id = wait_for_marks(&cluster);
    let node = &cluster.nodes()[0];
    let (metadata, logs, mark) = (node.directory("metadata"), node.log_dir(), mark(node));
    cluster.terminate(1).unwrap();
    unmount(&metadata);
    assert_refuses(&mut cluster, &[&id, "klamm log rescue"]);
    unmount(&logs);
    let paths = [&metadata, &logs, &mark].map(|path| path.to_str().unwrap());
    // The files that a refused start has written don't let the next one pass.
    assert_refuses(&mut cluster, &paths);
    assert_refuses(&mut cluster, &paths);

    fs::remove_file(&mark).unwrap();
    start_all(&mut cluster);
    let second = wait_for_marks(&cluster);
    assert_ne!(second, id);

    cluster.terminate(1).unwrap();
    fs::remove_dir_all(&metadata).unwrap();
    let node = cluster.node(1).unwrap();
    node.wipe().unwrap();
    node.set_property("klamm.accept.metadata.loss", "true").unwrap();
    start_all(&mut cluster);
    assert_ne!(wait_for_marks(&cluster), second);
}
