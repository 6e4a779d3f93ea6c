//! The faults that a topic's acknowledged records survive, by its replicas and settings. It assumes `acks=all`.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::Result;
use serde::Serialize;

use super::configs::{MIN_ISR, TopicValues, values_of};
use super::description::TopicDescription;
use crate::connection::Cluster;

const FLUSH_MESSAGES: &str = "flush.messages";
const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";

/// The faults after which every acknowledged record is still there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a separate answer in the JSON output"
)]
pub struct Survival {
    /// A crash of any or all brokers.
    pub crash: bool,
    /// The loss of one disk.
    pub lost_disk: bool,
    /// A power cut of all brokers.
    pub power_cut: bool,
    /// Whether acknowledgements wait for a sync.
    pub synced: bool,
}

/// The topics that survive the same faults.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SurvivalGroup {
    /// The faults.
    #[serde(flatten)]
    pub survival: Survival,
    /// The topics' names.
    pub topics: Vec<String>,
}

impl Survival {
    /// `setting` gives the topic's effective value of a key. `None` if a value is unknown.
    pub fn of<'a>(topic: &TopicDescription, setting: impl Fn(&str) -> Option<&'a str>) -> Option<Self> {
        let replicas = topic.partitions.iter().map(|it| it.replicas.len()).min()?;
        let min_isr: usize = setting(MIN_ISR)?.parse().ok()?;
        let synced = setting(FLUSH_MESSAGES)? == "1";
        // An unclean election may choose a replica that lacks records.
        let crash = topic.replication_factor == 1 || setting(UNCLEAN_ELECTION)? == "false";
        Some(Self {
            crash,
            lost_disk: crash && min_isr.min(replicas) >= 2,
            power_cut: crash && synced,
            synced,
        })
    }
}

impl fmt::Display for Survival {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match (self.crash, self.lost_disk, self.power_cut) {
            (false, ..) => "no fault for certain",
            (true, true, true) => "a crash, a lost disk and a power cut",
            (true, true, false) => "a crash and a lost disk",
            (true, false, true) => "a crash and a power cut",
            (true, false, false) => "only a crash",
        })
    }
}

/// The effective values that [`survival_groups`] needs, including the min ISRs.
pub async fn survival_values(cluster: &mut Cluster, topics: &[TopicDescription]) -> Result<TopicValues> {
    values_of(cluster, topics, &[MIN_ISR, FLUSH_MESSAGES, UNCLEAN_ELECTION]).await
}

/// Sorts the topics by what they survive, the safest first. It leaves out those whose values are unknown.
pub fn survival_groups(topics: &[TopicDescription], values: &TopicValues) -> Vec<SurvivalGroup> {
    let mut groups = BTreeMap::<Survival, Vec<String>>::new();
    for topic in topics {
        if let Some(survival) = Survival::of(topic, |key| values.get(&topic.topic)?.get(key).map(String::as_str)) {
            groups.entry(survival).or_default().push(topic.topic.clone());
        }
    }
    let group = |(survival, topics)| SurvivalGroup { survival, topics };
    groups.into_iter().rev().map(group).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topics::PartitionDescription;

    fn survives(replicas: i32, [min_isr, flush, unclean]: [&str; 3]) -> Option<String> {
        let partition = PartitionDescription {
            partition: 0,
            leader: Some(1),
            leader_epoch: 0,
            replicas: (1..=replicas).collect(),
            isr: vec![1],
            elr: None,
            last_known_elr: None,
            offline_replicas: Vec::new(),
        };
        let topic = TopicDescription {
            topic: "t".to_owned(),
            topic_id: None,
            internal: false,
            partition_count: 1,
            replication_factor: partition.replicas.len(),
            configs: BTreeMap::new(),
            partitions: vec![partition],
        };
        let values = BTreeMap::from([(MIN_ISR, min_isr), (FLUSH_MESSAGES, flush), (UNCLEAN_ELECTION, unclean)]);
        Survival::of(&topic, |key| values.get(key).copied()).map(|it| it.to_string())
    }

    #[test]
    fn a_fault_counts_only_if_the_settings_guarantee_it() {
        for (replicas, values, expected) in [
            (3, ["2", "1", "false"], Some("a crash, a lost disk and a power cut")),
            (3, ["2", "2", "false"], Some("a crash and a lost disk")),
            (3, ["1", "1", "false"], Some("a crash and a power cut")),
            (1, ["2", "1", "true"], Some("a crash and a power cut")),
            (2, ["1", "500", "false"], Some("only a crash")),
            (3, ["2", "1", "true"], Some("no fault for certain")),
            (3, ["", "1", "false"], None),
        ] {
            assert_eq!(survives(replicas, values).as_deref(), expected, "{values:?}");
        }
    }
}
