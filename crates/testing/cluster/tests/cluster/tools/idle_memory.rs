//! The memory of an idle node.

use std::fs;

use cluster::Cluster;

const PRIVATE_BYTES_MAX: u64 = 8_000_000;

#[test]
#[ignore = "the limit is for the release build"]
fn an_idle_node_has_at_most_8_mb_of_private_memory() {
    let mut cluster = Cluster::start(3).unwrap();
    check_memory(&cluster);
    // Only a start after a clean shutdown opens the cache of the metadata.
    cluster.terminate(1).unwrap();
    cluster.restart(1).unwrap();
    check_memory(&cluster);
}

#[expect(clippy::print_stdout, reason = "the release check shows these figures")]
fn check_memory(cluster: &Cluster) {
    for node in cluster.nodes() {
        node.wait_until_ready(60).unwrap();
    }
    for node in cluster.nodes() {
        let status = fs::read_to_string(format!("/proc/{}/status", node.pid().unwrap())).unwrap();
        let bytes = |field: &str| {
            let kib = status.lines().find_map(|line| line.strip_prefix(field)).unwrap();
            1024 * kib.trim_end_matches("kB").trim().parse::<u64>().unwrap()
        };
        // The rest of the RSS is pages of the program, which all nodes of a machine share.
        let (private, rss) = (bytes("RssAnon:"), bytes("VmRSS:"));
        println!("node {}: {private} bytes private, {rss} bytes RSS", node.id());
        assert!(private <= PRIVATE_BYTES_MAX, "{status}");
    }
}
