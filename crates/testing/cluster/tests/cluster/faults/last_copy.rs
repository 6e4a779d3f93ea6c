//! The last good copy stays through reassignments, drains and compaction (promises KEEP and HEAL).

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use cluster::{Cluster, ClusterBuilder, TopicSpec, read_all, wait_until};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};

use super::damage::{flip, folder, offsets, segments, stop_all};

fn start() -> Cluster {
    let builder = ClusterBuilder::new(3).property("klamm.log.scrub.interval.ms", "200");
    builder.property("log.cleaner.backoff.ms", "50").start().unwrap()
}

/// All that the command prints, as an error if it fails.
fn run(cluster: &Cluster, line: &str) -> Result<String, String> {
    let output = cluster.klamm(&line.split(' ').collect::<Vec<_>>()).unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() { Ok(text) } else { Err(text) }
}

fn wait_for_text(cluster: &Cluster, line: &str, wanted: &str) {
    wait_until(wanted, 60, || {
        let (Ok(text) | Err(text)) = run(cluster, line);
        ensure!(text.contains(wanted), "{text}");
        Ok(Some(()))
    })
    .unwrap();
}

#[test]
fn a_removed_replica_keeps_what_the_others_lack_and_a_drain_names_it() {
    let mut cluster = start();
    let server = format!("--bootstrap-server {}", cluster.bootstrap());
    for topic in ["t", "whole"] {
        run(
            &cluster,
            &format!("kafka-topics {server} --create --topic {topic} --replica-assignment 1:3"),
        )
        .unwrap();
        run(&cluster, &format!("produce {topic} one two")).unwrap();
    }
    cluster.terminate(3).unwrap();
    flip(&segments(&folder(&mut cluster, 1))[0], 65, 0);
    wait_for_text(&cluster, "cluster describe", "are damaged on broker 1");
    let refusal = run(&cluster, "topic alter t -r 1").unwrap_err();
    assert!(refusal.contains("broker 3 may have the last good copy"), "{refusal}");

    // Kafka's tool doesn't ask about damage.
    let plan = cluster.node(1).unwrap().directory("plan.json");
    let moves = ["t", "whole"].map(|topic| serde_json::json!({"topic": topic, "partition": 0, "replicas": [1]}));
    fs::write(
        &plan,
        serde_json::json!({"version": 1, "partitions": moves}).to_string(),
    )
    .unwrap();
    run(
        &cluster,
        &format!(
            "kafka-reassign-partitions {server} --execute --reassignment-json-file {}",
            plan.display()
        ),
    )
    .unwrap();
    cluster.start_all().unwrap();
    wait_for_text(&cluster, "log list t", "the other replicas lack records");
    wait_for_text(&cluster, "log list whole", "no log is set aside");
    for command in ["drain 3", "replace 3 2"] {
        let refusal = run(&cluster, &format!("cluster {command} --remove --yes")).unwrap_err();
        assert!(refusal.contains("t-0 in "), "{refusal}");
    }
    run(&cluster, "log rescue t --as saved").unwrap();
    assert_eq!(read_all(&cluster, "saved", 60).unwrap().len(), 2);

    let skipped = cluster.klamm_json(&["log", "skip", "t/0"]).unwrap();
    // The two records may share a batch.
    assert!(matches!(skipped[0]["lastOffset"].as_i64(), Some(0 | 1)), "{skipped}");
    run(&cluster, "cluster reassign t/0=2").unwrap();
    wait_for_text(&cluster, "log list t", "only its .damaged files are left");
    let listed = cluster.klamm_json(&["log", "list", "t"]).unwrap();
    let aside = Path::new(listed[0]["path"].as_str().unwrap());
    assert!(aside.join("00000000000000000000.damaged").exists() && segments(aside).is_empty());
    let rescue = run(&cluster, "log rescue t").unwrap();
    assert!(aside.join("00000000000000000000.damaged").exists(), "{rescue}");
}

#[test]
fn a_compacted_topic_heals_when_each_replica_is_damaged_in_another_place() {
    const KEYS: i64 = 90;
    let mut cluster = start();
    let topic = TopicSpec::new("t", 1, 3)
        .config("cleanup.policy", "compact")
        .config("segment.bytes", "1048576")
        .config("min.cleanable.dirty.ratio", "0")
        .config("delete.retention.ms", "0");
    cluster.create_topic(&topic).unwrap();
    let producer: BaseProducer = cluster
        .client()
        .set("batch.num.messages", "1")
        .set("enable.idempotence", "true")
        .create()
        .unwrap();
    let send = |key: i64, bytes: Option<usize>| {
        let (key, value) = (key.to_string(), bytes.map(|bytes| "v".repeat(bytes)));
        let mut record = BaseRecord::to("t").key(&key);
        record.payload = value.as_ref();
        producer.send(record).unwrap();
    };
    (0..KEYS).for_each(|key| send(key, Some(1000)));
    (0..KEYS).step_by(3).for_each(|key| send(key, None));
    let folders = [1, 2, 3].map(|node| folder(&mut cluster, node));
    wait_until("the removal of the tombstones", 60, || {
        send(KEYS, Some(600_000));
        producer.flush(Duration::from_secs(60))?;
        for folder in &folders {
            let batches = cluster::replicas::batches_below(folder, KEYS + KEYS / 3)?;
            ensure!(batches.last().is_some_and(|last| last.last_offset == KEYS - 1));
        }
        Ok(Some(()))
    })
    .unwrap();

    stop_all(&mut cluster);
    for (folder, position) in folders.iter().zip([5_000, 25_000, 45_000]) {
        let file = OpenOptions::new().write(true).open(&segments(folder)[0]).unwrap();
        file.write_all_at(&[0; 8_000], position).unwrap();
    }
    cluster.start_all().unwrap();
    let kept: Vec<i64> = (0..KEYS).filter(|key| key % 3 != 0).collect();
    for folder in &folders {
        wait_until("a whole replica", 60, || {
            let batches = cluster::replicas::batches_below(folder, KEYS)?;
            Ok(kept
                .iter()
                .all(|offset| batches.iter().any(|it| it.last_offset == *offset))
                .then_some(()))
        })
        .unwrap();
    }
    cluster.wait_for_isr("t", 3, 60).unwrap();
    assert_eq!(offsets(&cluster)[..kept.len()], kept);
}
