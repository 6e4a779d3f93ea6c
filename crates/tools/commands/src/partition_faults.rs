//! Explains why clients can't write to or read from a topic's partitions.
//!
//! librdkafka retries silently, and finally reports only a timeout or nothing at all. This module finds the cause in
//! the topic's state. `klamm produce` uses the module after a failure, and `klamm consume --exit-at-end` uses it while
//! waiting.

use std::collections::{BTreeMap, BTreeSet};

use admin::brokers::Brokers;
use admin::command_line::CommandLine;
use admin::connection::Connection;
use admin::error_advice::{Refusal, is_refused_with};
use admin::partitions::describe_log_dirs;
use admin::topics::{PartitionDescription, TopicDescription, describe_one, min_isr_of};
use anyhow::Result;
use types::ErrorCode;
use wire::messages::DescribeLogDirsRequest;

/// The maximum number of partition faults that one error message lists.
const NAMED: usize = 5;

/// The state of a topic and of its leaders, from which failed reads and writes are explained.
#[derive(Debug)]
pub(super) struct TopicHealth {
    topic: TopicDescription,
    /// The topic's `min.insync.replicas`, or `None` if the cluster didn't report it.
    min_isr: Option<usize>,
    /// Leaders that refuse or don't answer connections.
    unreachable: BTreeSet<i32>,
    /// Partitions whose log directory on the leader is full.
    full: BTreeSet<i32>,
}

impl TopicHealth {
    /// Fetches the topic's state from the cluster, and the log directories from each leader.
    pub(super) async fn ask(connection: &Connection, name: &str) -> Result<Self> {
        let mut cluster = connection.connect().await?;
        let topic = describe_one(&mut cluster, name).await?;
        let values = min_isr_of(&mut cluster, std::slice::from_ref(&topic)).await;
        let min_isr = values.ok().and_then(|values| values.get(name).copied());
        let mut health = Self {
            topic,
            min_isr,
            unreachable: BTreeSet::new(),
            full: BTreeSet::new(),
        };
        health.ask_leaders(&mut Brokers::reach(connection).await?).await;
        Ok(health)
    }

    async fn ask_leaders(&mut self, brokers: &mut Brokers) {
        let partitions = self.topic.partitions.iter();
        let leaders: BTreeSet<i32> = partitions.filter_map(|partition| partition.leader).collect();
        for leader in leaders {
            match brokers.version_of::<DescribeLogDirsRequest>(leader).await {
                Ok(Some(_)) => {}
                Ok(None) => continue,
                Err(_) => {
                    self.unreachable.insert(leader);
                    continue;
                }
            }
            // An error is ignored, because a leader that refuses DescribeLogDirs may still accept records.
            let directories = describe_log_dirs(brokers, leader).await.unwrap_or_default();
            let full = directories.iter().filter(|one| one.usable_bytes == Some(0));
            let led = full.flat_map(|directory| &directory.replicas).filter(|replica| {
                let (topic, index) = &replica.place;
                let mut partitions = self.topic.partitions.iter();
                *topic == self.topic.topic
                    && partitions.any(|one| one.partition == *index && one.leader == Some(leader))
            });
            self.full.extend(led.map(|replica| replica.place.1));
        }
    }

    /// Partitions that can't be read, each with the reason.
    pub(super) fn unreadable(&self) -> BTreeMap<i32, String> {
        let partitions = self.topic.partitions.iter();
        partitions
            .filter_map(|partition| Some((partition.partition, self.leader_fault(partition)?)))
            .collect()
    }

    /// The reasons why writes to `partition` fail. If `partition` is `None`, the reasons for all partitions of the
    /// topic.
    pub(super) fn write_faults(&self, partition: Option<i32>, acks_all: bool) -> Vec<String> {
        if let Some(missing) = partition.and_then(|index| missing_partition(&self.topic, index)) {
            return vec![missing];
        }
        let partitions = self.topic.partitions.iter();
        partitions
            .filter(|one| partition.is_none_or(|index| index == one.partition))
            .filter_map(|one| self.leader_fault(one).or_else(|| self.write_fault(one, acks_all)))
            .collect()
    }

    fn leader_fault(&self, partition: &PartitionDescription) -> Option<String> {
        let name = format!("{}-{}", self.topic.topic, partition.partition);
        match partition.leader {
            None => Some(format!("{name} has no leader")),
            Some(leader) if self.unreachable.contains(&leader) => {
                Some(format!("broker {leader}, the leader of {name}, can't be reached"))
            }
            Some(_) => None,
        }
    }

    fn write_fault(&self, partition: &PartitionDescription, acks_all: bool) -> Option<String> {
        let name = format!("{}-{}", self.topic.topic, partition.partition);
        if self.full.contains(&partition.partition) {
            let leader = partition.leader?;
            return Some(format!("the disk of broker {leader}, the leader of {name}, is full"));
        }
        // Brokers cap `min.insync.replicas` at the partition's number of replicas.
        let needed = self.min_isr?.min(partition.replicas.len());
        let in_sync = partition.isr.len();
        (acks_all && in_sync < needed)
            .then(|| format!("{name} is under min ISR: {in_sync} of {needed} required replicas are in sync"))
    }
}

/// The error message if the topic doesn't have this partition.
pub(super) fn missing_partition(topic: &TopicDescription, partition: i32) -> Option<String> {
    let partitions = || topic.partitions.iter().map(|one| one.partition);
    let last = partitions().max()?;
    (!partitions().any(|index| index == partition)).then(|| {
        format!(
            "topic {} has no partition {partition}: its partitions are 0 to {last}",
            topic.topic
        )
    })
}

/// Formats the cause of a failed write, and suggests a command that shows more details.
pub(super) fn explain_failed_write(connection: &Connection, faults: Result<Vec<String>>) -> String {
    let next = format!(
        "`{}` shows the state of the cluster",
        CommandLine::new(connection, ["cluster", "describe"])
    );
    match faults {
        Ok(faults) if faults.is_empty() => format!("\n{next}"),
        Ok(faults) => {
            let more = match faults.len().saturating_sub(NAMED) {
                0 => String::new(),
                more => format!("; and {more} more"),
            };
            let named: Vec<&str> = faults.iter().take(NAMED).map(String::as_str).collect();
            format!(": {}{more}\n{next}", named.join("; "))
        }
        Err(error) if is_refused_with(&error, ErrorCode::UnknownTopicOrPartition) => {
            format!(": the topic doesn't exist; `klamm topic list` shows the topics\n{next}")
        }
        Err(error) if error.is::<Refusal>() => format!(": {error:#}\n{next}"),
        Err(error) => format!(": {error:#}"),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Builds a topic's state from the leader and the ISR of each partition. Every partition has three replicas.
    fn health(partitions: &[(Option<i32>, &[i32])]) -> TopicHealth {
        let mut topic = TopicDescription::new("t".to_owned(), types::Uuid::nil(), false);
        let partitions = (0..).zip(partitions);
        topic.partitions = partitions
            .map(|(partition, (leader, isr))| PartitionDescription {
                partition,
                leader: *leader,
                leader_epoch: 0,
                replicas: vec![1, 2, 3],
                isr: isr.to_vec(),
                elr: None,
                last_known_elr: None,
                offline_replicas: Vec::new(),
            })
            .collect();
        TopicHealth {
            topic,
            min_isr: Some(2),
            unreachable: BTreeSet::from([3]),
            full: BTreeSet::from([4]),
        }
    }

    #[test]
    fn each_fault_that_stops_writes_is_named() {
        let health = health(&[
            (Some(1), &[1, 2]),
            (None, &[2]),
            (Some(1), &[1]),
            (Some(3), &[3, 1]),
            (Some(1), &[1, 2]),
        ]);
        let faults = [
            "t-1 has no leader",
            "t-2 is under min ISR: 1 of 2 required replicas are in sync",
            "broker 3, the leader of t-3, can't be reached",
            "the disk of broker 1, the leader of t-4, is full",
        ];
        assert_eq!(health.write_faults(None, true), faults);
        assert_eq!(health.write_faults(Some(1), true), [faults[0]]);
        // Being under min ISR is a fault only for writes with acks=all.
        assert_eq!(health.write_faults(Some(2), false), [""; 0]);
        assert_eq!(
            health.write_faults(Some(9), true),
            ["topic t has no partition 9: its partitions are 0 to 4"]
        );
        assert_eq!(
            health.unreadable(),
            BTreeMap::from([(1, faults[0].to_owned()), (3, faults[2].to_owned())])
        );
    }

    #[test]
    fn a_failed_write_to_a_running_cluster_sends_the_reader_to_its_description() {
        let connection = Connection::to("h:9092".to_owned(), Duration::from_secs(1));
        let next = "\n`klamm cluster describe -b h:9092` shows the state of the cluster";
        let explain = |faults| explain_failed_write(&connection, faults);
        assert_eq!(explain(Ok(Vec::new())), next);
        assert_eq!(
            explain(Ok(vec!["t-1 has no leader".to_owned()])),
            format!(": t-1 has no leader{next}")
        );
        assert!(explain(Ok(vec!["x".to_owned(); 7])).contains("; and 2 more"));
        let unknown = admin::error_advice::refusal("describing topic t", 3, None).unwrap();
        let unknown = explain(Err(unknown));
        assert!(unknown.starts_with(": the topic doesn't exist") && unknown.ends_with(next));
        assert_eq!(
            explain(Err(anyhow::anyhow!("connection refused"))),
            ": connection refused"
        );
    }
}
