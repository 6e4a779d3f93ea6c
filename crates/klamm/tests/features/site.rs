//! Three nodes with the topic `orders`, and the commands that a test runs on them.

use anyhow::ensure;
use cluster::{Cluster, ClusterBuilder, TopicSpec, wait_until};

pub(crate) const TOPIC: &str = "orders";
/// The limit of each wait. It is long, because the machine may be busy.
pub(crate) const SECONDS: u64 = 60;

pub(crate) fn three_nodes() -> ClusterBuilder {
    ClusterBuilder::new(3)
        .property("offsets.topic.num.partitions", "1")
        .property("transaction.state.log.num.partitions", "1")
        .property("share.coordinator.state.topic.num.partitions", "1")
        .property("group.initial.rebalance.delay.ms", "0")
}

pub(crate) fn with_topic(nodes: &ClusterBuilder) -> Cluster {
    let cluster = nodes.start().unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, 1, 3)).unwrap();
    cluster
}

/// Runs a `klamm` command, whose arguments are separated by spaces. Returns its standard output.
pub(crate) fn try_run(cluster: &Cluster, line: &str) -> anyhow::Result<String> {
    let output = cluster.klamm(&Vec::from_iter(line.split(' ')))?;
    ensure!(output.status.success(), "klamm {line}: {output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

#[track_caller]
pub(crate) fn run(cluster: &Cluster, line: &str) -> String {
    try_run(cluster, line).unwrap()
}

/// Waits until the topic's committed records are these, written as in `0:a 1:b`.
#[track_caller]
pub(crate) fn wait_for_records(cluster: &Cluster, expected: &str) {
    wait_until(expected, SECONDS, || {
        let found = try_run(
            cluster,
            "consume orders --from-beginning --exit-at-end --format %o:%v\n",
        )?;
        ensure!(found.split_whitespace().eq(expected.split(' ')), found);
        Ok(Some(()))
    })
    .unwrap();
}

/// Reads and commits one record in the consumer group `billing`.
#[track_caller]
pub(crate) fn next_of_group(cluster: &Cluster) -> String {
    let line = run(
        cluster,
        "consume orders --from-beginning --group billing --max-messages 1",
    );
    line.trim_end().to_owned()
}
