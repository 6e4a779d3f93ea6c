//! The options of `kafka-reassign-partitions`, and the choice of its action.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Result, anyhow, bail};
use serde::Serialize;
use types::ErrorCode;
use wire::messages::MetadataResponse;

use super::{change, checks, generate, verify};
use crate::toolkit::connect::{BOOTSTRAP_CONTROLLER, BOOTSTRAP_SERVER, COMMAND_CONFIG, connection};
use crate::toolkit::kafka_words::{exception, exception_of};
use crate::toolkit::options::{OptionSpec, Options, UsageError, flag, value};
use crate::toolkit::report::write_line;
use admin::brokers::Brokers;
use admin::groups::TopicPartition;
use admin::partitions::{ANY_LOG_DIR, PlannedReplicas, describe_log_dirs, read_plan_file};
use terminal::output::note;

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    BOOTSTRAP_CONTROLLER,
    COMMAND_CONFIG,
    flag(
        "verify",
        "Check whether the moves in a file are done, and remove the throttles when all are.",
    ),
    flag("generate", "Print a plan for the topics in a file."),
    flag("execute", "Start the moves in a file."),
    flag("cancel", "Cancel the moves in a file."),
    flag("list", "List running moves."),
    value(
        "reassignment-json-file",
        "path",
        "A file such as {\"partitions\":[{\"topic\":\"foo\",\"partition\":1,\"replicas\":[1,2,3]}],\"version\":1}.",
    ),
    value(
        "topics-to-move-json-file",
        "path",
        "A file such as {\"topics\":[{\"topic\":\"foo\"}],\"version\":1}, for --generate.",
    ),
    value("broker-list", "0,1,2", "The brokers that --generate may use."),
    flag("disable-rack-aware", "Ignore racks in --generate."),
    value(
        "throttle",
        "bytes/sec",
        "The rate at which replicas are moved between brokers.",
    ),
    value(
        "replica-alter-log-dirs-throttle",
        "bytes/sec",
        "The rate at which replicas are moved between the directories of a broker.",
    ),
    value(
        "timeout",
        "ms",
        "How long to try to start moves between directories [default: 10000].",
    ),
    flag("additional", "Start these moves in addition to running ones."),
    flag("preserve-throttles", "Keep the throttles."),
    flag(
        "disallow-replication-factor-change",
        "Refuse moves that change the number of replicas.",
    ),
];

/// Runs the tool. An error from the cluster or an invalid plan is printed to standard output, and the exit code is 1.
pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    checks::check(options)?;
    match execute(options).await {
        Ok(()) => Ok(ExitCode::SUCCESS),
        Err(error) if error.is::<UsageError>() => Err(error),
        Err(error) => {
            match error.downcast_ref::<Terse>() {
                Some(Terse(message)) => write_line(message)?,
                None => write_line(&format!("Error: {}", exception_of(&error)))?,
            }
            Ok(ExitCode::FAILURE)
        }
    }
}

async fn execute(options: &Options) -> Result<()> {
    let connection = connection(options)?;
    // Only `--list` and `--cancel` take `--bootstrap-controller`, and they read no topics.
    let (brokers, metadata) = if connection.is_to_controllers() {
        (Brokers::reach(&connection).await?, MetadataResponse::default())
    } else {
        Brokers::of(&connection).await?
    };
    let mut state = ClusterState {
        brokers,
        metadata,
        unreachable: BTreeSet::new(),
    };
    let plan = match options.value("reassignment-json-file")? {
        Some(path) => read_plan_file(Path::new(path))?,
        None => Vec::new(),
    };
    if options.has("verify") {
        verify::verify(&mut state, &plan, options).await
    } else if options.has("generate") {
        generate::generate(&mut state, options).await
    } else if options.has("execute") {
        change::execute(&mut state, &plan, options).await
    } else if options.has("cancel") {
        change::cancel(&mut state, &plan, options).await
    } else {
        change::list(&mut state).await
    }
}

/// An error that is printed without "Error: " before it.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Terse(pub(super) String);

/// The connections to the brokers, and the Metadata response from the start of the command.
pub(super) struct ClusterState {
    pub(super) brokers: Brokers,
    pub(super) metadata: MetadataResponse,
    /// The brokers to which no connection could be opened.
    unreachable: BTreeSet<i32>,
}

impl ClusterState {
    /// Whether the broker is listed and accepts a connection. A dead broker stays listed for some seconds, and its
    /// replicas must be movable meanwhile.
    pub(super) async fn is_alive(&mut self, broker: i32) -> bool {
        if self.unreachable.contains(&broker) {
            return false;
        }
        let reached = if self.brokers.ids().contains(&broker) {
            self.brokers.ranges(broker).await.map(drop)
        } else {
            Err(anyhow!("it isn't running"))
        };
        if let Err(error) = reached {
            note(&format!("Warning: broker {broker} is skipped: {error:#}"));
            self.unreachable.insert(broker);
            return false;
        }
        true
    }

    /// Returns the replicas of each partition of the topic. A missing topic is an error.
    pub(super) fn existing_topic(&self, name: &str) -> Result<BTreeMap<i32, Vec<i32>>> {
        let mut topics = self.metadata.topics.iter();
        let Some(topic) = topics.find(|topic| topic.name.as_ref().is_some_and(|found| found.as_str() == name)) else {
            let said = format!("Topic {name} not found.");
            bail!(exception(ErrorCode::UnknownTopicOrPartition.code(), Some(&said)));
        };
        let partitions = topic.partitions.iter().map(|partition| {
            let replicas = partition.replica_nodes.iter().map(|node| node.0);
            (partition.partition_index, replicas.collect())
        });
        Ok(partitions.collect())
    }

    /// The current replicas of the partitions in a plan. A missing partition is an error.
    pub(super) fn current(&self, plan: &[PlannedReplicas]) -> Result<BTreeMap<TopicPartition, Vec<i32>>> {
        let mut current = BTreeMap::new();
        let mut missing = BTreeSet::new();
        for planned in plan {
            match self.existing_topic(&planned.topic)?.get(&planned.partition) {
                Some(replicas) => {
                    current.insert(planned.place(), replicas.clone());
                }
                None => {
                    missing.insert(name(&planned.place()));
                }
            }
        }
        if !missing.is_empty() {
            let said = format!(
                "Unable to find partition: {}",
                missing.into_iter().collect::<Vec<_>>().join(", ")
            );
            bail!(exception(ErrorCode::UnknownTopicOrPartition.code(), Some(&said)));
        }
        Ok(current)
    }

    /// Asks those of `brokers` that are alive for the log directory of each replica. For a replica that is moving
    /// between directories, the result also has the future directory.
    pub(super) async fn directories(&mut self, brokers: &BTreeSet<i32>) -> Result<Directories> {
        let mut found = Directories::new();
        for broker in brokers {
            if !self.is_alive(*broker).await {
                continue;
            }
            for directory in describe_log_dirs(&mut self.brokers, *broker).await? {
                for replica in directory.replicas {
                    let place = found.entry((replica.place, *broker)).or_default();
                    if replica.is_future {
                        place.future = Some(directory.path.clone());
                    } else {
                        place.current = Some(directory.path.clone());
                    }
                }
            }
        }
        Ok(found)
    }
}

/// The directories of replicas, by partition and broker.
pub(super) type Directories = BTreeMap<(TopicPartition, i32), ReplicaDirectory>;

#[derive(Debug, Default)]
pub(super) struct ReplicaDirectory {
    pub(super) current: Option<String>,
    pub(super) future: Option<String>,
}

#[derive(Debug, Serialize)]
struct PlanFile<'a> {
    version: i32,
    partitions: Vec<PlanPartition<'a>>,
}

#[derive(Debug, Serialize)]
struct PlanPartition<'a> {
    topic: &'a str,
    partition: i32,
    replicas: &'a [i32],
    log_dirs: Vec<&'a str>,
}

/// Formats a plan that `--execute` accepts.
pub(super) fn plan_json(partitions: &BTreeMap<TopicPartition, Vec<i32>>, directories: &Directories) -> Result<String> {
    let partitions = partitions.iter().map(|(place, replicas)| {
        let directory = |replica: &i32| {
            let found = directories.get(&(place.clone(), *replica))?;
            found.current.as_deref()
        };
        PlanPartition {
            topic: &place.0,
            partition: place.1,
            replicas,
            log_dirs: replicas
                .iter()
                .map(|replica| directory(replica).unwrap_or(ANY_LOG_DIR))
                .collect(),
        }
    });
    let file = PlanFile {
        version: 1,
        partitions: partitions.collect(),
    };
    Ok(serde_json::to_string(&file)?)
}

pub(super) fn name(place: &TopicPartition) -> String {
    format!("{}-{}", place.0, place.1)
}

/// The plural ending for a count: `""` for one, otherwise `"s"`.
pub(super) fn plural(count: usize) -> &'static str {
    if count == 1 { "" } else { "s" }
}

/// The target directories in a plan, by broker and partition, in the order of Kafka's tool.
pub(super) fn planned_directories(plan: &[PlannedReplicas]) -> BTreeMap<(i32, TopicPartition), &str> {
    let mut wanted = BTreeMap::new();
    for planned in plan {
        let targets = planned.log_dirs.iter().flatten();
        for (replica, target) in planned.replicas.iter().zip(targets) {
            if target != ANY_LOG_DIR {
                wanted.insert((*replica, planned.place()), target.as_str());
            }
        }
    }
    wanted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_has_the_format_of_kafkas_tool() {
        let place = ("t".to_owned(), 1);
        let directory = ReplicaDirectory {
            current: Some("/data".to_owned()),
            future: None,
        };
        let json = plan_json(
            &BTreeMap::from([(place.clone(), vec![2, 3])]),
            &Directories::from([((place, 3), directory)]),
        );
        assert_eq!(
            json.unwrap(),
            r#"{"version":1,"partitions":[{"topic":"t","partition":1,"replicas":[2,3],"log_dirs":["any","/data"]}]}"#
        );
    }
}
