//! `klamm bench` on three nodes, with small loads. Each benchmark must run, count correctly, and delete its topic.

use std::process::{Command, Stdio};
use std::time::Duration;

use cluster::{Cluster, ClusterBuilder, TopicSpec, klamm_binary, wait_until};
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

/// The prefix of topics that a benchmark creates.
const PREFIX: &str = "klamm-bench-";

fn bench(cluster: &Cluster, arguments: &[&str]) -> Value {
    cluster.klamm_json(&[&["bench"], arguments].concat()).unwrap()
}

fn own_topics(cluster: &Cluster) -> Vec<String> {
    let metadata = cluster.metadata(None).unwrap();
    let names = metadata.topics().iter().map(|topic| topic.name().to_owned());
    names.filter(|name| name.starts_with(PREFIX)).collect()
}

/// Waits until the benchmark's topics are gone. DeleteTopics can respond before all brokers have deleted a topic.
fn wait_for_no_topics(cluster: &Cluster) {
    wait_until("no topic of a run's own", 10, || {
        let left = own_topics(cluster);
        if left.is_empty() {
            return Ok(Some(()));
        }
        anyhow::bail!("{left:?}")
    })
    .unwrap();
    assert_eq!(
        cluster.klamm_json(&["topic", "list", "--deleted"]).unwrap()[0],
        Value::Null
    );
}

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap()
}

/// Checks that the percentiles are in increasing order.
fn check_percentiles(latency: &Value) {
    let all = ["p50", "p90", "p99", "p999", "max"].map(|name| number(&latency[name]));
    assert!(all[0] > 0.0 && all.is_sorted(), "{latency}");
}

fn check_produced(result: &Value, records: u64, bytes: u64) {
    assert_eq!(result["records"], records, "{result}");
    assert_eq!(result["failed"], 0, "{result}");
    let mb = number(&result["mbPerSecond"]) * number(&result["seconds"]);
    assert!((mb - (records * bytes) as f64 / 1e6).abs() < 1e-6, "{result}");
    let rate = number(&result["recordsPerSecond"]);
    assert!(rate > 0.0 && result["interrupted"] == false, "{result}");
    check_percentiles(&result["latencyMs"]);
}

#[test]
fn every_measurement_counts_what_it_did_and_leaves_no_topic_behind() {
    let cluster = Cluster::start(3).unwrap();
    let produced = bench(
        &cluster,
        &["produce", "--count", "2000", "--size", "100", "--partitions", "4"],
    );
    check_produced(&produced, 2_000, 100);
    assert_eq!(
        (&produced["operation"], &produced["partitions"]),
        (&"produce".into(), &4.into())
    );
    assert!(produced["topic"].as_str().unwrap().starts_with(PREFIX), "{produced}");

    let consumed = bench(
        &cluster,
        &["consume", "--records", "3000", "--size", "200", "--codec", "lz4"],
    );
    assert_eq!(
        (&consumed["records"], &consumed["bytes"]),
        (&3_000.into(), &600_000.into())
    );
    assert!(number(&consumed["mbPerSecond"]) > 0.0, "{consumed}");

    let short = ["--size", "64", "--warm-up", "100ms", "--partitions", "3"];
    let fixed = bench(
        &cluster,
        &[&["latency", "--rate", "500", "--count", "250"], short.as_slice()].concat(),
    );
    assert_eq!((&fixed["records"], &fixed["failed"]), (&250.into(), &0.into()));
    // The fixed rate spreads the records over half a second. A busy machine may take longer, but never less.
    assert!(number(&fixed["seconds"]) > 0.49, "{fixed}");
    check_percentiles(&fixed["latencyMs"]);
    check_percentiles(&fixed["clientLateMs"]);

    let single = bench(
        &cluster,
        &[&["latency", "--one-at-a-time", "--count", "50"], short.as_slice()].concat(),
    );
    assert_eq!((&single["records"], &single["rate"]), (&50.into(), &Value::Null));
    // The records are sent one after the other, so the total time is at least the sum of the latencies.
    let mean_seconds = number(&single["latencyMs"]["mean"]) / 1e3;
    assert!(mean_seconds * 50.0 <= number(&single["seconds"]) * 1.01, "{single}");

    let through = bench(&cluster, &["end-to-end", "--count", "50", "--warm-up", "100ms"]);
    assert_eq!((&through["records"], &through["partitions"]), (&50.into(), &1.into()));
    check_percentiles(&through["latencyMs"]);

    let topics = bench(&cluster, &["topics", "--partitions", "30"]);
    assert_eq!(topics["partitions"], 30);
    let (created, acknowledged) = (number(&topics["createSeconds"]), number(&topics["acknowledgedSeconds"]));
    assert!(created > 0.0 && acknowledged > created, "{topics}");

    wait_for_no_topics(&cluster);
}

#[test]
fn prepared_and_discarded_batches_have_the_records_that_a_consumer_reads() {
    let cluster = Cluster::start(3).unwrap();
    cluster.create_topic(&TopicSpec::new("mine", 4, 3)).unwrap();
    let run = |line: &str| bench(&cluster, &line.split(' ').collect::<Vec<_>>());
    // A batch has 100 records, and the count is rounded up.
    let load = "produce --topic mine --prepared --connections 2 --size 100 --batch-size 11000 --count 2950";
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        check_produced(&run(&format!("{load} --codec {codec}")), 3_000, 100);
    }
    // Each run writes an additional record to each partition.
    for reader in ["consume --topic mine", "consume --topic mine --discard"] {
        assert_eq!(run(reader)["records"], 5 * 3_004, "{reader}");
    }
    assert_eq!(
        run("consume --topic mine --discard --consumers 3")["records"],
        3 * 5 * 3_004
    );
    let too_large = "bench produce --prepared --partitions 1 --topic-config max.message.bytes=5000";
    let refused = cluster.klamm(&too_large.split(' ').collect::<Vec<_>>()).unwrap();
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(
        !refused.status.success() && said.contains("MESSAGE_TOO_LARGE"),
        "{said}"
    );
    wait_for_no_topics(&cluster);
}

#[test]
fn each_consumer_reads_the_active_partitions_with_and_without_fetch_sessions() {
    let cluster = Cluster::start(3).unwrap();
    cluster.create_topic(&TopicSpec::new("mine", 6, 3)).unwrap();
    for option in ["", " --fetch-sessions"] {
        let load = format!("fan-out --topic mine --consumers 2 --active 2 --count 20{option}");
        let result = bench(&cluster, &load.split(' ').collect::<Vec<_>>());
        assert_eq!(result["read"], 40, "{result}");
        assert_eq!(result["fetches"].as_u64() > Some(0), !option.is_empty(), "{result}");
        check_percentiles(&result["latencyMs"]);
    }
    let reader: BaseConsumer = cluster.client().create().unwrap();
    let end = |partition| {
        reader
            .fetch_watermarks("mine", partition, Duration::from_secs(10))
            .unwrap()
            .1
    };
    // Each run writes an additional record to each active partition.
    assert_eq!([0, 1, 2].map(end), [22, 22, 0]);
}

#[test]
fn the_counted_commits_are_those_that_the_groups_have_stored() {
    let cluster = Cluster::start(1).unwrap();
    cluster.create_topic(&TopicSpec::new("mine", 1, 1)).unwrap();
    let result = bench(&cluster, &["commits", "--topic", "mine", "--duration", "300ms"]);
    let group = &cluster.klamm_json(&["group", "describe"]).unwrap()[0];
    // The first commit isn't measured.
    assert_eq!(
        number(&group["partitions"][0]["committed"]),
        number(&result["commits"]) + 1.0,
        "{group}"
    );
}

#[test]
fn the_machine_is_measured_without_a_cluster() {
    let output = Command::new(klamm_binary().unwrap())
        .args(["bench", "machine", "--bytes", "2MB", "--output", "json", "--dir"])
        .arg(std::env::temp_dir())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let result: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(
        (2 << 20..3 << 20).contains(&result["bytes"].as_u64().unwrap()),
        "{result}"
    );
    for speed in [&result["produce"], &result["consume"], &result["disk"]] {
        let bytes = number(&speed["mbPerSecond"]) * number(&speed["seconds"]) * 1e6;
        assert!((bytes - number(&result["bytes"])).abs() < 1.0, "{result}");
    }
}

#[test]
fn transactions_of_both_protocols_commit_the_records_that_they_count() {
    let builder = ClusterBuilder::new(3).property("transaction.state.log.num.partitions", "3");
    let cluster = builder.start().unwrap();
    cluster.create_topic(&TopicSpec::new("mine", 2, 3)).unwrap();
    // Each transaction has three batches and the topic has two partitions, so one partition gets two batches.
    let load = "transactions --topic mine --producers 2 --records 5 --size 40000 --count 20 --offsets";
    for (option, protocol) in [("", "KIP-890"), (" --protocol 1", "KIP-98")] {
        let result = bench(&cluster, &format!("{load}{option}").split(' ').collect::<Vec<_>>());
        assert!(
            result["protocol"] == protocol && result["transactions"] == 4,
            "{result}"
        );
        check_percentiles(&result["commitMs"]);
    }
    // Expect 60 records, because each producer commits one additional transaction before the measurement starts.
    wait_until("60 committed records", 60, || {
        let read = cluster.klamm(&["consume", "mine", "--from-beginning", "--exit-at-end"])?;
        Ok((String::from_utf8(read.stdout)?.lines().count() == 60).then_some(()))
    })
    .unwrap();
}

#[test]
fn a_topic_that_was_named_is_used_and_stays() {
    let cluster = Cluster::start(3).unwrap();
    cluster.create_topic(&TopicSpec::new("mine", 3, 3)).unwrap();
    let arguments = ["--topic", "mine", "--count", "1000", "--size", "50", "--idempotence"];
    let produced = bench(&cluster, &[&["produce"], arguments.as_slice()].concat());
    check_produced(&produced, 1_000, 50);
    // The benchmark writes an additional record to each partition before the measurement.
    let consumed = bench(&cluster, &["consume", "--topic", "mine"]);
    assert_eq!(
        (&consumed["records"], &consumed["bytes"]),
        (&1_003.into(), &50_150.into())
    );
    let some = bench(&cluster, &["consume", "--topic", "mine", "--count", "10"]);
    assert_eq!(some["records"], 10);
    assert_eq!(cluster.partitions("mine").unwrap().len(), 3);
    let missing = cluster.klamm(&["bench", "produce", "--topic", "absent"]).unwrap();
    let said = String::from_utf8_lossy(&missing.stderr).into_owned();
    assert!(
        !missing.status.success() && said.contains("there is no topic absent"),
        "{said}"
    );
}

#[test]
fn an_interrupted_benchmark_prints_its_result_and_deletes_its_topic() {
    let cluster = Cluster::start(3).unwrap();
    let child = Command::new(klamm_binary().unwrap())
        .args(["bench", "produce", "--duration", "10m", "--output", "json"])
        .env("KLAMM_BOOTSTRAP", cluster.bootstrap())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let reader: BaseConsumer = cluster.client().create().unwrap();
    let written = wait_until("records in the topic", 30, || {
        let own = own_topics(&cluster);
        let Some(topic) = own.first() else { return Ok(None) };
        // Wait for a second record, because the benchmark writes the first one before it starts to measure.
        let (_, end) = reader.fetch_watermarks(topic, 0, Duration::from_secs(2))?;
        Ok((end > 1).then_some(()))
    });
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    written.unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let result: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(result["interrupted"], true);
    assert!(result["records"].as_u64().unwrap() > 0, "{result}");
    wait_for_no_topics(&cluster);
}
