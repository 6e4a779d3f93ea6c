//! A cluster without replication settings, which begins with one broker.

use cluster::{Cluster, ClusterBuilder, wait_until};
use serde_json::json;

const SECONDS: u64 = 60;

fn run(cluster: &Cluster, line: &str) -> String {
    let output = cluster.klamm(&Vec::from_iter(line.split(' '))).unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn offsets_and_topics_get_three_replicas_as_brokers_join() {
    let builder = ClusterBuilder::separate(1, 3).default_replication();
    let mut cluster = builder.prepare_only().unwrap();
    for id in [101, 1] {
        cluster.node(id).unwrap().start().unwrap();
    }
    wait_until("a topic", SECONDS, || {
        Ok(cluster
            .klamm(&["topic", "create", "early"])?
            .status
            .success()
            .then_some(()))
    })
    .unwrap();
    run(&cluster, "topic create single -r 1");
    run(&cluster, "produce early a b");
    assert_eq!(
        run(&cluster, "consume early -g billing --from-beginning -n 2"),
        "a\nb\n"
    );

    for id in [2, 3] {
        cluster.node(id).unwrap().start().unwrap();
    }
    wait_until("three replicas of the offsets and the topic", SECONDS, || {
        let mut partitions = cluster.partitions("__consumer_offsets")?;
        partitions.extend(cluster.partitions("early")?);
        Ok(partitions.iter().all(|it| it.isr.len() == 3).then_some(()))
    })
    .unwrap();
    run(&cluster, "topic create orders");
    run(&cluster, "topic create clicks --config flush.ms=1000");
    let group = |lost_disk: bool, synced: bool, topics: &[&str]| json!({"crash": true, "lostDisk": lost_disk, "powerCut": synced, "synced": synced, "topics": topics});
    let expected = json!([
        group(true, true, &["__consumer_offsets", "early", "orders"]),
        group(true, false, &["clicks"]),
        group(false, true, &["single"]),
    ]);
    assert_eq!(cluster.describe().unwrap()["survives"], expected);
    assert!(run(&cluster, "cluster describe").contains("a crash and a lost disk (not synced): 1 (clicks)"));
}
