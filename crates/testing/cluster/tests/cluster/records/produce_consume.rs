//! Producing and consuming without faults.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::{TopicSpec, Workload, WorkloadSpec};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};

use crate::{PARTITIONS, TOPIC, three_nodes, verify};

#[test]
fn all_records_are_acknowledged_and_read_and_no_node_logs_an_error() {
    let cluster = three_nodes();
    let load = Workload::start(&cluster, &WorkloadSpec::new(TOPIC, PARTITIONS)).unwrap();
    load.wait_for_acks(10_000, 60).unwrap();
    let history = verify(&cluster, load);
    assert!(history.not_acked().is_empty(), "{:?}", history.not_acked());
    assert_eq!(cluster.error_lines(&[]), Vec::<String>::new());
}

#[test]
fn records_of_every_codec_are_written_and_read() {
    let cluster = three_nodes();
    for codec in ["gzip", "lz4", "snappy", "zstd"] {
        let topic = format!("codec-{codec}");
        cluster.create_topic(&cluster::TopicSpec::new(&topic, 1, 3)).unwrap();
        let spec = WorkloadSpec::new(&topic, 1).setting("compression.codec", codec);
        let load = Workload::start(&cluster, &spec).unwrap();
        load.wait_for_acks(500, 30).unwrap();
        let history = load.finish().unwrap();
        assert!(history.not_acked().is_empty(), "{codec}: {:?}", history.not_acked());
        history
            .check(&cluster::read_all(&cluster, &topic, 30).unwrap())
            .unwrap();
    }
}

#[test]
fn leaders_are_spread_over_the_nodes() {
    let cluster = three_nodes();
    let leaders: BTreeSet<i32> = cluster
        .partitions(TOPIC)
        .unwrap()
        .iter()
        .map(|partition| partition.leader)
        .collect();
    assert_eq!(leaders, BTreeSet::from([1, 2, 3]));
}

/// `max.message.bytes` can be nearly as high as `socket.request.max.bytes`.
#[test]
fn a_batch_of_70_mb_is_replicated_and_the_partitions_beside_it_go_on() {
    let cluster = three_nodes();
    let large = TopicSpec::new("large", 1, 3).config("max.message.bytes", "100000000");
    cluster.create_topic(&large).unwrap();
    let load = Workload::start(&cluster, &WorkloadSpec::new(TOPIC, PARTITIONS)).unwrap();
    load.wait_for_acks(500, 30).unwrap();

    let mut client = cluster.client();
    client.set("acks", "all").set("message.max.bytes", "100000000");
    client.set("message.timeout.ms", "120000");
    let producer: BaseProducer = client.create().unwrap();
    let value = vec![7_u8; 70_000_000];
    producer.send(BaseRecord::<(), _>::to("large").payload(&value)).unwrap();
    // The flush has its own timeout, because the producer would report a lost record only after two minutes.
    producer.flush(Duration::from_secs(60)).unwrap();
    cluster.wait_for_isr("large", 3, 30).unwrap();

    let history = verify(&cluster, load);
    assert!(history.not_acked().is_empty(), "{:?}", history.not_acked());
    cluster::replicas::wait_identical(&cluster, "large", 60).unwrap();
    assert_eq!(cluster.error_lines(&[]), Vec::<String>::new());
}
