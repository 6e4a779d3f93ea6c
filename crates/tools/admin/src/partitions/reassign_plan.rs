//! A plan of reassignments, from the command line or from a JSON file in the format of `kafka-reassign-partitions`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use serde::Deserialize;

use crate::groups::TopicPartition;
use crate::text_files::{parse_json, read_text};

/// In the `log_dirs` list of a reassignment JSON file, this value lets the broker choose the log directory.
pub const ANY_LOG_DIR: &str = "any";

/// One partition of a reassignment plan, with its target replicas.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct PlannedReplicas {
    /// The topic's name.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
    /// The brokers for its replicas. The first is the preferred leader.
    pub replicas: Vec<i32>,
    /// The log directory of each replica, if the file contains them.
    #[serde(default)]
    pub log_dirs: Option<Vec<String>>,
}

#[derive(Debug, Deserialize)]
struct PlanFile {
    #[serde(default = "first_version")]
    version: i32,
    #[serde(default)]
    partitions: Vec<PlannedReplicas>,
}

fn first_version() -> i32 {
    1
}

impl PlannedReplicas {
    /// The topic name and partition number.
    pub fn place(&self) -> TopicPartition {
        (self.topic.clone(), self.partition)
    }

    /// Whether the file names a log directory for any replica.
    pub fn names_a_directory(&self) -> bool {
        let directories = self.log_dirs.iter().flatten();
        directories.into_iter().any(|directory| directory != ANY_LOG_DIR)
    }
}

/// Reads a plan in the JSON format of `kafka-reassign-partitions`:
/// `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2,3]}]}`.
pub fn read_plan_file(path: &Path) -> Result<Vec<PlannedReplicas>> {
    parse_plan(&read_text(path)?).with_context(|| path.display().to_string())
}

fn parse_plan(text: &str) -> Result<Vec<PlannedReplicas>> {
    let file: PlanFile = parse_json(text)?;
    ensure!(file.version == 1, "Not supported version field value {}", file.version);
    for planned in &file.partitions {
        let directories = planned.log_dirs.as_ref().map_or(planned.replicas.len(), Vec::len);
        ensure!(
            directories == planned.replicas.len(),
            "Size of replicas list {:?} is different from size of log dirs list {:?} for partition {}-{}",
            planned.replicas,
            planned.log_dirs.as_deref().unwrap_or_default(),
            planned.topic,
            planned.partition
        );
    }
    Ok(file.partitions)
}

/// Parses a partition and its new replicas, as in `orders/0=1,2,3`.
pub fn parse_move(text: &str) -> Result<PlannedReplicas, String> {
    let expected = || "expected TOPIC/PARTITION=REPLICAS, as in orders/0=1,2,3".to_owned();
    let (place, replicas) = text.split_once('=').ok_or_else(expected)?;
    let (topic, partition) = parse_place(place)?;
    let replicas: Result<Vec<i32>, _> = replicas.split(',').map(|id| id.trim().parse()).collect();
    Ok(PlannedReplicas {
        topic,
        partition,
        replicas: replicas.map_err(|_| expected())?,
        log_dirs: None,
    })
}

/// Parses a topic and a partition number, as in `orders/0`.
pub fn parse_place(text: &str) -> Result<TopicPartition, String> {
    let expected = || "expected TOPIC/PARTITION, as in orders/0".to_owned();
    let (topic, partition) = text.rsplit_once('/').ok_or_else(expected)?;
    let partition = partition.parse().map_err(|_| expected())?;
    if topic.is_empty() {
        return Err(expected());
    }
    Ok((topic.to_owned(), partition))
}

/// Converts a plan to the target replicas of each partition. Fails if a partition appears twice, or has no replicas, a
/// duplicate broker or a specific log directory.
pub fn as_targets(plan: &[PlannedReplicas]) -> Result<BTreeMap<TopicPartition, Vec<i32>>> {
    let mut targets = BTreeMap::new();
    for planned in plan {
        let name = format!("{}-{}", planned.topic, planned.partition);
        let distinct: BTreeSet<i32> = planned.replicas.iter().copied().collect();
        ensure!(!planned.replicas.is_empty(), "{name} needs at least one replica");
        ensure!(
            distinct.len() == planned.replicas.len(),
            "the replica list of {name} contains a broker twice: {:?}",
            planned.replicas
        );
        if planned.names_a_directory() {
            bail!("the plan sets a log directory for {name}, but only \"any\" is supported");
        }
        let before = targets.insert(planned.place(), planned.replicas.clone());
        ensure!(before.is_none(), "{name} appears twice in the plan");
    }
    Ok(targets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_is_topic_partition_and_replicas() {
        let planned = parse_move("a.b/12=3, 1").unwrap();
        assert_eq!(
            (planned.place(), planned.replicas),
            (("a.b".to_owned(), 12), vec![3, 1])
        );
        for bad in ["a=1", "a/0", "a/x=1", "/0=1", "a/0=", "a/0=1,x"] {
            parse_move(bad).unwrap_err();
        }
        assert_eq!(parse_place("a/1"), Ok(("a".to_owned(), 1)));
    }

    #[test]
    fn kafkas_file_is_read_with_and_without_directories() {
        let text = r#"{"version":1,"partitions":[
            {"topic":"a","partition":0,"replicas":[1,2],"log_dirs":["any","any"]},
            {"topic":"a","partition":1,"replicas":[2]}]}"#;
        let plan = parse_plan(text).unwrap();
        let targets = as_targets(&plan).unwrap();
        assert_eq!(targets.get(&("a".to_owned(), 0)), Some(&vec![1, 2]));
        assert_eq!(targets.len(), 2);
        parse_plan("{").unwrap_err();
        parse_plan(r#"{"version":2}"#).unwrap_err();
        parse_plan(r#"{"partitions":[{"topic":"a","partition":0,"replicas":[1],"log_dirs":[]}]}"#).unwrap_err();
    }

    #[test]
    fn a_plan_with_duplicates_or_directories_is_refused() {
        let refused = |moves: &[&str]| {
            let plan: Vec<_> = moves.iter().map(|text| parse_move(text).unwrap()).collect();
            as_targets(&plan).unwrap_err().to_string()
        };
        assert!(refused(&["a/0=1", "a/0=2"]).contains("twice"));
        assert!(refused(&["a/0=1,1"]).contains("twice"));
        let mut planned = parse_move("a/0=1").unwrap();
        planned.log_dirs = Some(vec!["/data".to_owned()]);
        as_targets(&[planned]).unwrap_err();
    }
}
