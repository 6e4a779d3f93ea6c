//! `kafka-reassign-partitions --generate`: proposes a plan that distributes topics over given brokers.
//!
//! Apache Kafka's tool starts to assign replicas at a random broker. This tool chooses the least loaded brokers
//! instead, so repeating the command gives the same plan.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use admin::groups::TopicPartition;
use admin::partitions::place_topics;
use admin::text_files::read_json;
use anyhow::{Context as _, Result, anyhow, bail};
use serde::Deserialize;
use terminal::output::write_line;

use super::{ClusterState, Directories, plan_json};
use crate::toolkit::options::Options;

#[derive(Debug, Deserialize)]
struct TopicsFile {
    #[serde(default = "first_version")]
    version: i32,
    #[serde(default)]
    topics: Vec<NamedTopic>,
}

#[derive(Debug, Deserialize)]
struct NamedTopic {
    topic: String,
}

fn first_version() -> i32 {
    1
}

pub(super) async fn generate(state: &mut ClusterState, options: &Options) -> Result<()> {
    let listed = options.value("broker-list")?.unwrap_or_default();
    let brokers: Result<Vec<i32>, _> = listed.split(',').map(str::parse).collect();
    let brokers = brokers.with_context(|| format!("For input string: \"{listed}\""))?;
    let distinct: BTreeSet<i32> = brokers.iter().copied().collect();
    if distinct.len() != brokers.len() {
        bail!("Broker list contains duplicate entries: {listed}");
    }
    let path = options.value("topics-to-move-json-file")?.unwrap_or_default();
    let topics = read_topics(Path::new(path))?;
    let mut current = BTreeMap::new();
    for topic in &topics {
        let partitions = state.existing_topic(topic)?;
        current.extend(
            partitions
                .into_iter()
                .map(|(index, replicas)| ((topic.clone(), index), replicas)),
        );
    }
    let holders = current.values().flatten().copied().collect();
    let directories = state.directories(&holders).await?;
    let racks = racks(state, &distinct, !options.has("disable-rack-aware"))?;
    let proposed = propose(&current, &racks)?;
    write_line(&format!(
        "Current partition replica assignment\n{}\n",
        plan_json(&current, &directories)?
    ))?;
    write_line(&format!(
        "Proposed partition reassignment configuration\n{}",
        plan_json(&proposed, &Directories::new())?
    ))
}

fn read_topics(path: &Path) -> Result<Vec<String>> {
    let file: TopicsFile = read_json(path)?;
    if file.version != 1 {
        bail!("Not supported version field value {}", file.version);
    }
    let topics: Vec<String> = file.topics.into_iter().map(|topic| topic.topic).collect();
    let distinct: BTreeSet<&String> = topics.iter().collect();
    if distinct.len() != topics.len() {
        bail!(
            "List of topics to reassign contains duplicate entries: {}",
            topics.join(", ")
        );
    }
    Ok(topics)
}

/// Returns the rack of each broker in `brokers` that is alive. Without `rack_aware`, every rack is `None`.
fn racks(state: &ClusterState, brokers: &BTreeSet<i32>, rack_aware: bool) -> Result<BTreeMap<i32, Option<String>>> {
    let live = state
        .metadata
        .brokers
        .iter()
        .filter(|broker| brokers.contains(&broker.node_id.0));
    let racks: BTreeMap<i32, Option<String>> = live
        .map(|broker| {
            let rack = broker.rack.as_ref().filter(|_| rack_aware).map(|rack| rack.to_string());
            (broker.node_id.0, rack)
        })
        .collect();
    let without = racks.values().filter(|rack| rack.is_none()).count();
    if rack_aware && without != 0 && without != racks.len() {
        bail!(
            "Not all brokers have rack information. Add --disable-rack-aware in command line to make replica assignment without \
             rack information."
        );
    }
    Ok(racks)
}

/// Distributes replicas evenly over brokers and racks. Each partition gets the replication factor of its topic's first
/// partition.
fn propose(
    current: &BTreeMap<TopicPartition, Vec<i32>>,
    racks: &BTreeMap<i32, Option<String>>,
) -> Result<BTreeMap<TopicPartition, Vec<i32>>> {
    place_topics(current, racks).map_err(|factor| {
        let said = format!(
            "The target replication factor of {factor} cannot be reached because only {} broker(s) are registered.",
            racks.len()
        );
        anyhow!("org.apache.kafka.common.errors.InvalidReplicationFactorException: {said}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proposal_is_even_and_uses_every_rack() {
        let racks = [(1, "a"), (2, "a"), (3, "b"), (4, "b")];
        let racks = racks
            .map(|(id, rack)| (id, Some(rack.to_owned())))
            .into_iter()
            .collect();
        let current = (0..8).map(|index| (("t".to_owned(), index), vec![1, 2])).collect();
        let proposed = propose(&current, &racks).unwrap();
        let mut held: BTreeMap<i32, (usize, usize)> = BTreeMap::new();
        for replicas in proposed.values() {
            assert_ne!(racks[&replicas[0]], racks[&replicas[1]], "{replicas:?}");
            held.entry(replicas[0]).or_default().0 += 1;
            replicas.iter().for_each(|id| held.entry(*id).or_default().1 += 1);
        }
        assert_eq!(
            held,
            BTreeMap::from([(1, (2, 4)), (2, (2, 4)), (3, (2, 4)), (4, (2, 4))])
        );
    }

    #[test]
    fn too_few_brokers_are_refused() {
        let current = BTreeMap::from([(("t".to_owned(), 0), vec![1, 2])]);
        let error = propose(&current, &BTreeMap::from([(1, None)])).unwrap_err().to_string();
        assert!(error.contains("replication factor of 2 cannot be reached"), "{error}");
    }
}
