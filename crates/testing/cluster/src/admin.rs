//! Creates topics, and looks up leaders and the active controller with librdkafka or `klamm cluster describe`.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;
use serde_json::Value;

use crate::deadline::wait_until;
use crate::members::Cluster;

/// Kafka's internal topic for consumer groups.
const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// The settings of a new topic.
#[derive(Debug, Clone)]
pub struct TopicSpec {
    name: String,
    partitions: i32,
    replication_factor: i32,
    configs: Vec<(String, String)>,
}

impl TopicSpec {
    /// A topic with default configs.
    pub fn new(name: &str, partitions: i32, replication_factor: i32) -> Self {
        Self {
            name: name.to_owned(),
            partitions,
            replication_factor,
            configs: Vec::new(),
        }
    }

    /// Sets a config of the topic.
    #[must_use]
    pub fn config(mut self, key: &str, value: &str) -> Self {
        self.configs.push((key.to_owned(), value.to_owned()));
        self
    }
}

/// A partition in the metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionState {
    /// The number of the partition.
    pub partition: i32,
    /// The node id of the leader, or -1 without a leader.
    pub leader: i32,
    /// The node ids of the replicas. The first is the preferred leader.
    pub replicas: Vec<i32>,
    /// The node ids of the in-sync replicas.
    pub isr: Vec<i32>,
}

impl Cluster {
    /// Creates the topic and waits until each partition has a leader and all replicas in sync.
    ///
    /// # Errors
    /// The request was refused, or it took more than 30 s.
    pub fn create_topic(&self, topic: &TopicSpec) -> anyhow::Result<()> {
        let admin: AdminClient<DefaultClientContext> = self.client().create()?;
        let replication = TopicReplication::Fixed(topic.replication_factor);
        let mut new = NewTopic::new(&topic.name, topic.partitions, replication);
        for (key, value) in &topic.configs {
            new = new.set(key, value);
        }
        let options = AdminOptions::new().operation_timeout(Some(Duration::from_secs(20)));
        let runtime = tokio::runtime::Builder::new_current_thread().build()?;
        let results = runtime.block_on(admin.create_topics([&new], &options))?;
        for result in results {
            result.map_err(|(name, code)| anyhow::anyhow!("can't create {name}: {code}"))?;
        }
        self.wait_for_isr(&topic.name, usize::try_from(topic.replication_factor)?, 30)
    }

    /// The topic's partitions, sorted by number.
    ///
    /// # Errors
    /// No broker responded, or the topic doesn't exist.
    pub fn partitions(&self, topic: &str) -> anyhow::Result<Vec<PartitionState>> {
        let metadata = self.metadata(Some(topic))?;
        let found = metadata
            .topics()
            .iter()
            .find(|found| found.name() == topic)
            .context("the topic isn't in the metadata")?;
        ensure!(found.error().is_none(), "{topic}: {:?}", found.error());
        ensure!(!found.partitions().is_empty(), "{topic} has no partitions");
        let mut partitions: Vec<PartitionState> = found
            .partitions()
            .iter()
            .map(|partition| PartitionState {
                partition: partition.id(),
                leader: partition.leader(),
                replicas: partition.replicas().to_vec(),
                isr: partition.isr().to_vec(),
            })
            .collect();
        partitions.sort_by_key(|partition| partition.partition);
        Ok(partitions)
    }

    /// Waits until the partition has a leader, and returns the leader's node id.
    ///
    /// # Errors
    /// The partition still has no leader after 30 s.
    pub fn leader(&self, topic: &str, partition: i32) -> anyhow::Result<i32> {
        wait_until(&format!("a leader of {topic}-{partition}"), 30, || {
            let partitions = self.partitions(topic)?;
            let found = partitions.iter().find(|state| state.partition == partition);
            Ok(found.map(|state| state.leader).filter(|leader| *leader >= 0))
        })
    }

    /// Waits until there is an active controller, and returns its node id.
    ///
    /// # Errors
    /// There is still no active controller after 30 s.
    pub fn active_controller(&self) -> anyhow::Result<i32> {
        wait_until("an active controller", 30, || {
            controller_of(&self.describe()?).map(Some)
        })
    }

    /// Runs `klamm cluster describe --output json` and returns its output. The exit code isn't checked, because the
    /// command also exits with 1 when it successfully describes an unhealthy cluster.
    ///
    /// # Errors
    /// The command printed no description.
    pub fn describe(&self) -> anyhow::Result<Value> {
        let output = self.klamm(&["cluster", "describe", "--output", "json"])?;
        serde_json::from_slice(&output.stdout)
            .with_context(|| format!("klamm cluster describe: {}", String::from_utf8_lossy(&output.stderr)))
    }

    /// The coordinator of a group. It is the leader of the group's partition of `__consumer_offsets`.
    ///
    /// # Errors
    /// The topic doesn't exist, or the partition has no leader after 30 s.
    pub fn coordinator(&self, group: &str) -> anyhow::Result<i32> {
        let count = i32::try_from(self.partitions(OFFSETS_TOPIC)?.len())?;
        self.leader(OFFSETS_TOPIC, (java_hash(group) & i32::MAX) % count)
    }
}

/// The active controller's id in a cluster description. Several field names are accepted for the id.
fn controller_of(description: &Value) -> anyhow::Result<i32> {
    let places = [
        "/controller/id",
        "/controller/node_id",
        "/controller",
        "/controller_id",
        "/quorum/leader_id",
        "/leader_id",
    ];
    let found = places
        .iter()
        .find_map(|place| description.pointer(place).and_then(Value::as_i64));
    match found {
        Some(id) if id >= 0 => Ok(i32::try_from(id)?),
        _ => bail!("there is no controller in {description}"),
    }
}

/// Java's `String.hashCode`. Kafka uses it to assign groups to partitions of `__consumer_offsets`.
fn java_hash(text: &str) -> i32 {
    text.encode_utf16()
        .fold(0, |hash: i32, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_hashed_as_java_does() {
        assert_eq!(java_hash("console-consumer"), -648_006_740);
        assert_eq!(java_hash("workers"), 1_525_161_141);
        assert_eq!(java_hash("group-Ω"), 293_428_187);
    }

    #[test]
    fn the_controller_is_found_under_its_names() {
        for text in [
            r#"{"controller":2}"#,
            r#"{"controller":{"id":2}}"#,
            r#"{"quorum":{"leader_id":2}}"#,
        ] {
            assert_eq!(controller_of(&serde_json::from_str(text).unwrap()).unwrap(), 2);
        }
    }
}
