//! `/metrics` and `/readyz?in-sync` of three nodes. A metric's sum over all nodes must be the cluster's true value
//! (SERIES-1).

use std::collections::BTreeSet;

use anyhow::ensure;
use cluster::{Cluster, TopicSpec, wait_until};

const SECONDS: u64 = 60;

fn run(cluster: &Cluster, command: &str) {
    let output = cluster.klamm(&command.split(' ').collect::<Vec<_>>()).unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
}

/// The samples of all running nodes.
fn samples(cluster: &Cluster, path: &str) -> anyhow::Result<Vec<(String, f64)>> {
    let mut samples = Vec::new();
    for node in cluster.nodes().iter().filter(|node| node.is_started()) {
        for line in node.http_get(path)?.1.lines().filter(|line| !line.starts_with('#')) {
            let (series, value) = line.rsplit_once(' ').unwrap();
            samples.push((series.to_owned(), value.parse()?));
        }
    }
    Ok(samples)
}

/// Waits until the metrics match each `(text, sum)` pair in `expected`. The values of all series whose name or labels
/// contain `text` must add up to `sum`. A sum of `None` means that no series may match.
pub(crate) fn wait_for_sums(cluster: &Cluster, path: &str, expected: &[(&str, Option<u32>)]) {
    wait_until("the metrics", SECONDS, || {
        let samples = samples(cluster, path)?;
        for (text, expected) in expected {
            let matching = samples.iter().filter(|(series, _)| series.contains(text));
            let sum = matching.map(|(_, value)| *value).reduce(|sum, value| sum + value);
            ensure!(
                sum == expected.map(f64::from),
                "{text}: {sum:?} instead of {expected:?}"
            );
        }
        Ok(Some(()))
    })
    .unwrap();
}

#[test]
fn sums_over_all_nodes_are_true_and_deleted_series_disappear() {
    let mut cluster = Cluster::start(3).unwrap();
    // The topic `one` has replication factor 1. So the group coordinator must ask other brokers for the end offsets of
    // two of its three partitions.
    for (topic, replicas) in [("one", 1), ("all", 3)] {
        cluster.create_topic(&TopicSpec::new(topic, 3, replicas)).unwrap();
        let produce = |records| (0..3).for_each(|at| run(&cluster, &format!("produce {topic} -p {at} {records}")));
        produce("a");
        run(
            &cluster,
            &format!("consume {topic} --group g\"{topic} --from-beginning -n 3"),
        );
        produce("b c");
    }
    wait_for_sums(
        &cluster,
        "metrics",
        &[
            ("kafka_brokers", Some(3)),
            ("_activecontrollercount", Some(1)),
            ("_globaltopiccount", Some(3)),
            (r#"_messagesin_total{topic="all""#, Some(9)),
            (r#"kafka_topic_partitions{topic="all""#, Some(3)),
            (r#"_partition_current_offset{topic="all""#, Some(9)),
            (r#"_in_sync_replica{topic="all""#, Some(9)),
            (r#"_replicascount{topic="all""#, Some(9)),
            (r#"_logendoffset{topic="all""#, Some(27)),
            ("kafka_consumergroup_current_offset{", Some(6)),
            (r#"_lag{consumergroup="g\"one""#, Some(6)),
            (r#"_lag_sum{consumergroup="g\"all""#, Some(6)),
        ],
    );
    let all = samples(&cluster, "metrics").unwrap();
    let sum = |text: &str| -> f64 {
        all.iter()
            .filter(|sample| sample.0.contains(text))
            .map(|sample| sample.1)
            .sum()
    };
    assert_eq!(
        sum(r#"_log_size{topic="all""#),
        3.0 * sum(r#"_bytesin_total{topic="all""#)
    );
    assert_eq!(sum("_bytesout_total"), sum("klamm_server_fetched_bytes_total"));
    let served: BTreeSet<&str> = all.iter().filter_map(|(series, _)| series.split('{').next()).collect();
    // Two kinds of metrics may be missing: some kernels don't count a process's disk bytes, and no client logs in here.
    for line in include_str!("../../../../../klamm/src/metrics/names.txt")
        .lines()
        .filter(|line| !line.contains("_linux_") && !line.starts_with("klamm_security_"))
    {
        let name = line.split(['{', ' ']).next().unwrap();
        let unused = ["klamm_mirror_", "klamm_bucket_", "klamm_schema_check_"];
        if unused.iter().any(|prefix| name.starts_with(prefix)) || name.contains("metrics_remote") {
            assert!(
                !served.contains(name),
                "{name} has a series without a mirror, a bucket or a schema check"
            );
            continue;
        }
        // These metrics have series only while a transaction hangs, a resource is scarce, or there is a share group.
        if name == "klamm_partition_late_transaction_start_offset"
            || name == "klamm_resource_heaviest_client"
            || name.starts_with("klamm_share_group_")
        {
            continue;
        }
        assert!(
            served.contains(name) || served.contains(&*format!("{name}_bucket")),
            "{name}"
        );
    }

    let chosen = [("_messagesinpersec{", Some(18)), ("kafka_topic_", None)];
    wait_for_sums(&cluster, "metrics?meters=persec&without=kafka-exporter", &chosen);
    let sums_only = [("_messagesin_total{", Some(18)), ("partition=", None)];
    wait_for_sums(&cluster, "metrics?partitions=none", &sums_only);
    let stored = |path| -> f64 {
        let samples = samples(&cluster, path).unwrap().into_iter();
        let sizes = samples.filter(|(series, _)| series.contains(r#"kafka_log_log_size{topic="all""#));
        sizes.map(|(_, bytes)| bytes).sum()
    };
    assert_eq!(stored("metrics?partitions=none"), stored("metrics?partitions=all"));
    assert_eq!(cluster.nodes()[0].http_get("metrics?without=jvm").unwrap().0, 400);

    run(&cluster, "topic delete all");
    wait_for_sums(&cluster, "metrics", &[(r#"topic="all""#, None)]);
    cluster.kill9(1).unwrap();
    wait_for_sums(
        &cluster,
        "metrics",
        &[
            ("kafka_brokers", Some(2)),
            ("_offlinepartitionscount", Some(1)),
            (r#"kafka_topic_partition_replicas{topic="one""#, Some(3)),
            ("kafka_consumergroup_lag{", Some(4)),
            ("kafka_consumergroup_lag_sum{", None),
        ],
    );
    run(&cluster, "group delete g\"one");
    wait_for_sums(&cluster, "metrics", &[(r#"consumergroup="g\"one""#, None)]);
}

#[test]
fn a_replica_outside_its_isr_fails_only_the_in_sync_probe() {
    let mut cluster = Cluster::start(3).unwrap();
    cluster
        .create_topic(&TopicSpec::new("t", 1, 2).config("min.insync.replicas", "1"))
        .unwrap();
    cluster.wait_for_isr("t", 2, SECONDS).unwrap();
    let replicas = cluster.partitions("t").unwrap().remove(0).replicas;
    let (behind, last) = (replicas[0], replicas[1]);
    cluster.kill9(behind).unwrap();
    cluster.wait_for_isr("t", 1, SECONDS).unwrap();
    // Kills the only in-sync replica, so that the other replica has no leader to catch up with.
    cluster.kill9(last).unwrap();
    let wait_for = |cluster: &mut Cluster, path: &str, status: u16, text: &str| {
        wait_until(path, SECONDS, || {
            let answer = cluster.node(behind)?.http_get(path)?;
            ensure!(answer.0 == status && answer.1.contains(text), "{answer:?}");
            Ok(Some(()))
        })
        .unwrap();
    };
    cluster.node(behind).unwrap().start().unwrap();
    wait_for(&mut cluster, "readyz", 200, "ready");
    wait_for(&mut cluster, "readyz?in-sync", 503, "t-0");

    wait_for_sums(
        &cluster,
        "metrics",
        &[
            ("_offlinepartitionscount", Some(1)),
            ("_uncleanleaderelections", Some(0)),
        ],
    );
    run(&cluster, "cluster elect --type unclean t/0");
    wait_for(&mut cluster, "readyz?in-sync", 200, "ready");
    wait_for_sums(&cluster, "metrics", &[("_uncleanleaderelections", Some(1))]);
}
