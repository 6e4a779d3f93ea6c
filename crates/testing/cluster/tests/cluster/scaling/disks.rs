//! Drains onto real volumes of different sizes.

use std::time::Duration;

use cluster::{Cluster, ClusterBuilder, TopicSpec, can_break_disks, wait_until};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};

const MB: u64 = 1_000_000;
const SECONDS: u64 = 60;

/// Broker 1 has 60 MB in six partitions. Broker 2 is empty, and has disks of these sizes.
fn with_disks(megabytes: &[u64]) -> Option<Cluster> {
    if !can_break_disks("a drain onto small disks") {
        return None;
    }
    let disks = ["data", "extra"].into_iter().zip(megabytes);
    let builder = disks.fold(ClusterBuilder::new(2).voters(1), |builder, (name, size)| {
        builder.disk(2, name, size * MB)
    });
    let cluster = builder.start().unwrap();
    run(&cluster, "cluster cordon 2 --yes");
    cluster.create_topic(&TopicSpec::new("t", 6, 1)).unwrap();
    run(&cluster, "cluster resume 2 --yes");
    let producer: BaseProducer = cluster.client().create().unwrap();
    let value = vec![7; 500_000];
    for number in 0..120 {
        producer
            .send(BaseRecord::<(), [u8]>::to("t").partition(number % 6).payload(&value))
            .unwrap();
    }
    producer.flush(Duration::from_secs(SECONDS)).unwrap();
    wait_until("the load reports", SECONDS, || {
        let brokers = &cluster.describe()?["balance"]["brokers"];
        Ok((brokers[0]["bytes"].as_u64() >= Some(60 * MB) && brokers[1]["diskFreeBytes"].is_u64()).then_some(()))
    })
    .unwrap();
    Some(cluster)
}

fn run(cluster: &Cluster, line: &str) -> String {
    let output = cluster.klamm(&Vec::from_iter(line.split(' '))).unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn drain(cluster: &Cluster) -> String {
    let printed = run(cluster, "cluster drain 1 --yes --within 50s");
    assert!(printed.contains("broker 1 has no replicas"), "{printed}");
    let log = cluster.nodes()[1].log();
    assert!(!log.contains("is full"), "{log}");
    printed
}

#[test]
fn two_equal_disks_both_count() {
    let Some(cluster) = with_disks(&[48, 48]) else { return };
    drain(&cluster);
}

#[test]
fn unequal_disks_are_filled_by_their_room_and_the_operator_is_warned() {
    let Some(cluster) = with_disks(&[56, 20]) else { return };
    let printed = drain(&cluster);
    assert!(printed.contains("The disks of broker 2 will be 8"), "{printed}");
    let described = run(&cluster, "cluster describe");
    assert!(described.contains("data of broker 2 is nearly full"), "{described}");
}
