//! Nodes with a low limit of open files: many written partitions, and a flood of idle connections.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use anyhow::ensure;
use cluster::{Cluster, ClusterBuilder, TopicSpec, wait_until};
use rdkafka::producer::{FutureProducer, FutureRecord, Producer};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::TOPIC;

fn start(nodes: usize, limit: u64) -> Cluster {
    let own = getrlimit(Resource::Nofile);
    let all = Rlimit {
        current: own.maximum,
        ..own
    };
    let _ = setrlimit(Resource::Nofile, all);
    ClusterBuilder::new(nodes).open_files(limit).start().unwrap()
}

pub(super) fn producer(cluster: &Cluster) -> FutureProducer {
    let mut config = cluster.client();
    config
        .set("enable.idempotence", "true")
        .set("message.timeout.ms", "280000");
    config.create().unwrap()
}

/// Writes one record to each partition, and checks that it is acknowledged at `offset`.
pub(super) fn write_to_each(producer: &FutureProducer, topic: &str, partitions: i32, offset: i64) {
    let send = |partition| {
        let record = FutureRecord::<(), _>::to(topic).partition(partition).payload("value");
        producer.send_result(record).unwrap()
    };
    let deliveries: Vec<_> = (0..partitions).map(send).collect();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    for delivery in deliveries {
        assert_eq!(runtime.block_on(delivery).unwrap().unwrap().offset, offset);
    }
}

fn open_segments(cluster: &Cluster) -> usize {
    let pids = cluster.nodes().iter().filter_map(|node| node.pid());
    let descriptors = pids.flat_map(|pid| fs::read_dir(format!("/proc/{pid}/fd")).unwrap());
    let paths = descriptors.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
    paths
        .filter(|path| path.to_string_lossy().contains(&format!("/{TOPIC}-")))
        .count()
}

fn assert_no_shortage(cluster: &Cluster) {
    assert_eq!(cluster.error_lines(&[]), Vec::<String>::new());
    for node in cluster.nodes() {
        assert!(!node.log().contains("Too many open files"), "{}", node.log_tail(40));
    }
}

#[test]
fn idle_connections_leave_descriptors_for_logs_and_other_nodes() {
    const PARTITIONS: i32 = 300;
    let mut cluster = start(3, 256);
    cluster.create_topic(&TopicSpec::new(TOPIC, PARTITIONS, 3)).unwrap();
    let producer = producer(&cluster);
    write_to_each(&producer, TOPIC, PARTITIONS, 0);

    cluster.kill9(3).unwrap();
    let ports = cluster.nodes()[..2].iter().map(|node| node.ports());
    let ports = ports.flat_map(|ports| [(ports.client, 260), (ports.controller, 60), (ports.http, 10)]);
    let idle = |(port, count)| (0..count).map(move |_| TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap());
    let flood: Vec<TcpStream> = ports.flat_map(idle).collect();
    let warning = "connections have used up their share";
    cluster.nodes()[0].wait_for_log(warning, 30).unwrap();
    // Node 3 has to open new links to the flooded nodes.
    cluster.node(3).unwrap().start().unwrap();
    wait_until("node 3 in each ISR", 60, || {
        let metadata = producer.client().fetch_metadata(Some(TOPIC), Duration::from_secs(5))?;
        let is_back = metadata.brokers().len() == 3;
        let mut partitions = metadata.topics().iter().flat_map(|topic| topic.partitions());
        ensure!(
            is_back && partitions.all(|partition| partition.isr().len() == 3),
            "not yet"
        );
        Ok(Some(()))
    })
    .unwrap();
    write_to_each(&producer, TOPIC, PARTITIONS, 1);
    cluster.nodes()[0].wait_until_ready(30).unwrap();
    assert!(open_segments(&cluster) <= 3 * 256 / 4 + 30);
    let log = cluster.nodes()[0].log();
    assert!(
        log.matches(warning).count() <= 3,
        "one warning for each kind of listener"
    );

    drop(flood);
    cluster.create_topic(&TopicSpec::new("later", 3, 3)).unwrap();
    write_to_each(&self::producer(&cluster), "later", 3, 0);
    assert_no_shortage(&cluster);
}

#[test]
#[ignore = "too slow for every commit; `.ci/run release processes` runs it"]
fn ten_thousand_written_partitions_need_only_1024_descriptors() {
    const PARTITIONS: i32 = 10_000;
    let mut cluster = start(1, 1024);
    cluster.create_topic(&TopicSpec::new(TOPIC, PARTITIONS, 1)).unwrap();
    write_to_each(&producer(&cluster), TOPIC, PARTITIONS, 0);
    cluster.kill9(1).unwrap();
    cluster.start_all().unwrap();
    write_to_each(&producer(&cluster), TOPIC, PARTITIONS, 1);
    wait_until("idle logs without open files", 240, || {
        let open = open_segments(&cluster);
        ensure!(open == 0, "{open} files are open");
        Ok(Some(()))
    })
    .unwrap();
    assert_no_shortage(&cluster);
}
