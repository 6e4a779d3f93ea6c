//! A cluster with a bucket and a tiered topic of one partition.

use std::fs;
use std::ops::Range;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, ensure};
use cluster::{Cluster, ClusterBuilder, TopicSpec, wait_until};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};
use serde_json::{Value, json};
use tempfile::TempDir;

pub(super) const TOPIC: &str = "old";
pub(super) const PATIENCE: Duration = Duration::from_secs(60);
pub(super) const HOUR_MS: i64 = 3_600_000;

pub(super) struct Tiered {
    pub(super) cluster: Cluster,
    pub(super) folder: TempDir,
    /// The timestamp of record 0, 1,000 hours ago. Each record is an hour younger than the one before.
    first_time: i64,
}

impl Tiered {
    /// Records leave the disks as soon as they are uploaded. A segment has about 20 of them.
    pub(super) fn start(nodes: u8) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let bucket = folder.path().join("bucket");
        fs::create_dir(&bucket).unwrap();
        let cluster = ClusterBuilder::new(nodes.into())
            .property("klamm.bucket.url", &format!("file://{}", bucket.display()))
            .property("remote.log.manager.task.interval.ms", "50")
            .property("log.retention.check.interval.ms", "100")
            .property("share.coordinator.state.topic.num.partitions", "1")
            .property("transaction.state.log.num.partitions", "1")
            .start()
            .unwrap();
        let topic = TopicSpec::new(TOPIC, 1, nodes.into())
            .config("remote.storage.enable", "true")
            .config("internal.segment.bytes", "5000")
            .config("retention.ms", "-1")
            .config("local.retention.ms", "1");
        cluster.create_topic(&topic).unwrap();
        let first_time = i64::try_from(UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap() - 1_000 * HOUR_MS;
        Self {
            cluster,
            folder,
            first_time,
        }
    }

    pub(super) fn bucket(&self) -> PathBuf {
        self.folder.path().join("bucket")
    }

    pub(super) fn time_of(&self, number: i64) -> i64 {
        self.first_time + number * HOUR_MS
    }

    /// An idempotent producer, or with an id a transactional one.
    pub(super) fn producer(&self, id: Option<&str>) -> BaseProducer {
        let mut config = self.cluster.client();
        config.set("enable.idempotence", "true").set("batch.num.messages", "5");
        if let Some(id) = id {
            config
                .set("transactional.id", id)
                .set("transaction.timeout.ms", "900000");
        }
        config.create().unwrap()
    }

    /// Sends records whose values are these numbers.
    pub(super) fn send(&self, producer: &BaseProducer, numbers: Range<i64>) {
        for number in numbers {
            let (key, value) = (format!("{:.<200}", format!("<{number}>")), number.to_string());
            let record = BaseRecord::to(TOPIC).key(&key).payload(&value);
            producer.send(record.timestamp(self.time_of(number))).unwrap();
        }
        producer.flush(PATIENCE).unwrap();
    }

    /// Sends records, and waits until only the bucket has them.
    pub(super) fn fill(&self, producer: &BaseProducer, numbers: Range<i64>) {
        self.send(producer, numbers.clone());
        self.await_offset("earliest-local", numbers.end);
    }

    pub(super) fn try_run(&self, line: &str) -> anyhow::Result<String> {
        let line = format!("{line} --bootstrap-server {}", self.cluster.bootstrap());
        let output = self.cluster.klamm(&Vec::from_iter(line.split_whitespace()))?;
        ensure!(
            output.status.success(),
            "klamm {line}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8(output.stdout)?)
    }

    pub(super) fn run(&self, line: &str) -> String {
        self.try_run(line).unwrap()
    }

    pub(super) fn delete_below(&self, offset: i64) {
        let file = self.folder.path().join("offsets.json");
        let offsets = json!({"version": 1, "partitions": [{"topic": TOPIC, "partition": 0, "offset": offset}]});
        fs::write(&file, offsets.to_string()).unwrap();
        self.run(&format!("kafka-delete-records --offset-json-file {}", file.display()));
    }

    /// The values that `klamm consume` prints.
    pub(super) fn consume(&self, options: &str) -> Vec<i64> {
        let text = self.run(&format!("consume {TOPIC} {options}"));
        text.lines().map(|line| line.parse().unwrap()).collect()
    }

    pub(super) fn assert_holds(&self, numbers: Range<i64>) {
        assert_eq!(self.consume("--from-beginning --exit-at-end"), Vec::from_iter(numbers));
    }

    /// The answer of ListOffsets, or -1.
    pub(super) fn offset(&self, time: &str) -> anyhow::Result<i64> {
        let text = self.try_run(&format!("kafka-get-offsets --topic {TOPIC} --time {time}"))?;
        Ok(text
            .trim()
            .rsplit_once(':')
            .map_or(Ok(-1), |(_, offset)| offset.parse())?)
    }

    pub(super) fn await_offset(&self, time: &str, expected: i64) {
        let reached = wait_until(&format!("{time} to be {expected}"), 60, || {
            let offset = self.offset(time)?;
            ensure!(offset == expected, "it is {offset}");
            Ok(Some(()))
        });
        reached.with_context(|| self.cluster.log_tails()).unwrap();
    }

    /// Waits until `klamm cluster describe` shows problems of exactly these kinds, and returns the description.
    pub(super) fn await_problems(&self, kinds: &[&str]) -> Value {
        let reached = wait_until(&format!("the problems {kinds:?}"), 60, || {
            let description = self.cluster.describe()?;
            let problems = description["needsCare"].as_array().context("no list of problems")?;
            ensure!(
                problems
                    .iter()
                    .map(|it| it["kind"].as_str().unwrap())
                    .eq(kinds.iter().copied()),
                "{problems:?}"
            );
            Ok(Some(description))
        });
        reached.unwrap()
    }

    /// The value of a series on the first node.
    pub(super) fn metric(&self, series: &str) -> f64 {
        let (_, text) = self.cluster.nodes()[0].http_get("metrics").unwrap();
        let value = text
            .lines()
            .find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        value.expect(series).parse().unwrap()
    }
}
