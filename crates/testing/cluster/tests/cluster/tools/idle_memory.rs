//! The memory of an idle node.

use std::fs;

use cluster::Cluster;

const PRIVATE_BYTES_MAX: u64 = 8_000_000;

#[test]
#[ignore = "the limit is for the release build"]
fn an_idle_node_has_at_most_8_mb_of_private_memory() {
    let cluster = Cluster::start(3).unwrap();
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
