//! Applies a topology to the cluster's topics. This yields the number of tasks of each subtopology and the partition
//! counts of the internal topics, or the reason why the application can't run yet.
//!
//! 1. A repartition topic has the partition count that the topology gives, or else that of its widest writer.
//! 2. Joined topics must have the same count. Repartition topics without a given count adapt to the others.
//! 3. A subtopology has a task for each partition of its widest input. Its changelogs have a partition for each task.
//! 4. An internal topic that exists must have the count from these steps.
//!
//! Kafka's tests and users' alerts match the texts of the statuses, so they are Kafka's.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use types::TopicName;

use super::topology::invalid;
use super::{InternalTopic, MAX_TASKS, Refusal, Status, StatusCode, Subtopology, Topology};
use crate::ClusterView;
use crate::group::consumer::metadata_hash;

/// A status names this many topics, and counts the others.
const TOPICS_NAMED: usize = 3;

/// A topology, applied to one version of the cluster's metadata.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ConfiguredTopology {
    /// The [`ClusterView::version`] that this was computed for.
    pub(crate) version: i64,
    /// The hash of the ids and partition counts of the topology's topics.
    pub(crate) metadata_hash: i64,
    /// Why no task can run. `None` if the topology is ready.
    pub(crate) obstacle: Option<Status>,
    /// The internal topics to create, with their partition counts.
    pub(crate) missing_topics: Vec<InternalTopic>,
    /// The subtopologies by id. Empty unless the topology is ready.
    pub(crate) subtopologies: BTreeMap<Arc<str>, ConfiguredSubtopology>,
}

/// A subtopology whose topics all exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ConfiguredSubtopology {
    pub(crate) task_count: i32,
    /// Whether the tasks have state that a standby can copy.
    pub(crate) is_stateful: bool,
    /// The input topics with their partition counts.
    pub(crate) inputs: BTreeMap<TopicName, i32>,
}

impl ConfiguredTopology {
    /// Applies `topology` to the cluster's topics.
    ///
    /// # Errors
    /// STREAMS_INVALID_TOPOLOGY if the partition counts can't be derived, or if there are too many tasks.
    pub(crate) fn new(topology: &Topology, cluster: &dyn ClusterView) -> Result<Self, Refusal> {
        let mut configured = Self {
            version: cluster.version(),
            metadata_hash: metadata_hash(topology.topics().collect::<BTreeSet<_>>(), cluster),
            ..Self::default()
        };
        match Counts::derive(topology, cluster).and_then(|counts| configured.fill(topology, &counts)) {
            Ok(()) => {}
            Err(Failure::NotReady(status)) => configured.obstacle = Some(status),
            Err(Failure::Invalid(reason)) => return Err(invalid(reason)),
        }
        Ok(configured)
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.obstacle.is_none()
    }

    fn fill(&mut self, topology: &Topology, counts: &Counts<'_>) -> Result<(), Failure> {
        let mut subtopologies = BTreeMap::new();
        let mut missing = BTreeMap::new();
        let mut all_tasks = 0_usize;
        for subtopology in &topology.subtopologies {
            let inputs = subtopology.input_topics();
            let inputs: BTreeMap<_, _> = inputs.map(|topic| (topic.clone(), counts.of(topic))).collect();
            let Some(&task_count) = inputs.values().max() else {
                let reason = format!("No source topics found for subtopology {}", subtopology.id);
                return Err(Failure::Invalid(reason));
            };
            all_tasks = all_tasks.saturating_add(usize::try_from(task_count).unwrap_or(0));
            let repartitioned = subtopology.repartition_source_topics.iter();
            let repartitioned = repartitioned.map(|topic| (topic, counts.derived_for(&topic.name)));
            let changelogs = subtopology.changelog_topics.iter().map(|topic| (topic, task_count));
            for (topic, partitions) in repartitioned.chain(changelogs) {
                if !counts.exists_with(&topic.name, partitions)? {
                    let sized = InternalTopic {
                        partitions,
                        ..topic.clone()
                    };
                    missing.insert(&topic.name, sized);
                }
            }
            let configured = ConfiguredSubtopology {
                task_count,
                is_stateful: !subtopology.changelog_topics.is_empty(),
                inputs,
            };
            subtopologies.insert(Arc::from(subtopology.id.as_str()), configured);
        }
        if all_tasks > MAX_TASKS {
            let reason = format!("The topology has {all_tasks} tasks, but at most {MAX_TASKS} are allowed.");
            return Err(Failure::Invalid(reason));
        }
        if missing.is_empty() {
            self.subtopologies = subtopologies;
            return Ok(());
        }
        let detail = format!("Internal topics are missing: {}", summary(missing.keys().copied()));
        self.missing_topics = missing.into_values().collect();
        Err(Failure::NotReady(Status::new(
            StatusCode::MissingInternalTopics,
            detail,
        )))
    }
}

enum Failure {
    /// A change of the cluster's topics can mend this.
    NotReady(Status),
    /// The topology can't run with this cluster.
    Invalid(String),
}

fn wrongly_partitioned(detail: String) -> Failure {
    Failure::NotReady(Status::new(StatusCode::IncorrectlyPartitionedTopics, detail))
}

/// The partition counts of a topology's input topics.
struct Counts<'a> {
    cluster: &'a dyn ClusterView,
    /// The repartition topics whose count the topology gives.
    fixed: BTreeSet<&'a TopicName>,
    /// The count that each repartition topic should have.
    derived: BTreeMap<&'a TopicName, i32>,
}

impl<'a> Counts<'a> {
    fn derive(topology: &'a Topology, cluster: &'a dyn ClusterView) -> Result<Self, Failure> {
        // Kafka Streams numbers its subtopologies, writers before readers. So "10" must come after "9".
        let mut subtopologies: Vec<&Subtopology> = topology.subtopologies.iter().collect();
        subtopologies.sort_by_key(|subtopology| (subtopology.id.len(), &subtopology.id));
        let sources = subtopologies.iter().flat_map(|each| &each.source_topics);
        let missing: BTreeSet<_> = sources.filter(|topic| cluster.topic(topic).is_none()).collect();
        if !missing.is_empty() {
            let detail = format!("Source topics {} are missing.", summary(missing.into_iter()));
            return Err(Failure::NotReady(Status::new(StatusCode::MissingSourceTopics, detail)));
        }
        let repartitioned = || subtopologies.iter().flat_map(|each| &each.repartition_source_topics);
        let given = repartitioned().filter(|topic| topic.partitions > 0);
        let derived: BTreeMap<_, _> = given.map(|topic| (&topic.name, topic.partitions)).collect();
        let mut counts = Self {
            cluster,
            fixed: derived.keys().copied().collect(),
            derived,
        };
        counts.follow_writers(&subtopologies)?;
        if repartitioned().any(|topic| !counts.derived.contains_key(&topic.name)) {
            return Err(Failure::Invalid(
                "Failed to compute number of partitions for all repartition topics, because a repartition source \
                 topic is never used as a sink topic."
                    .to_owned(),
            ));
        }
        for subtopology in subtopologies {
            let groups = subtopology.copartition_groups.iter();
            for joined in groups.filter_map(|group| subtopology.copartitioned(group)) {
                counts.copartition(&joined)?;
            }
        }
        Ok(counts)
    }

    /// Gives each repartition topic without a count the width of its writers. A writer's inputs whose count is still
    /// unknown are ignored, because the two sides of a foreign-key join read from each other.
    fn follow_writers(&mut self, subtopologies: &[&'a Subtopology]) -> Result<(), Failure> {
        let mut writers: BTreeMap<&TopicName, Vec<&Subtopology>> = BTreeMap::new();
        let mut unknown = Vec::new();
        for &subtopology in subtopologies {
            for sink in &subtopology.repartition_sink_topics {
                if !writers.contains_key(sink) && !self.fixed.contains(sink) {
                    unknown.push(sink);
                }
                writers.entry(sink).or_default().push(subtopology);
            }
        }
        while !unknown.is_empty() {
            let before = unknown.len();
            unknown.retain(|&sink| {
                let writers = writers.get(sink).into_iter().flatten();
                let width = writers.filter_map(|writer| self.known_width(writer)).max();
                self.derived.extend(width.map(|width| (sink, width)));
                width.is_none()
            });
            if unknown.len() == before {
                return Err(Failure::Invalid(
                    "Failed to compute number of partitions for all repartition topics. There may be loops in the \
                     topology that cannot be resolved."
                        .to_owned(),
                ));
            }
        }
        Ok(())
    }

    fn known_width(&self, subtopology: &Subtopology) -> Option<i32> {
        let sources = subtopology.source_topics.iter().map(|topic| self.of(topic));
        let repartitioned = subtopology.repartition_source_topics.iter();
        let repartitioned = repartitioned.filter_map(|topic| self.derived.get(&topic.name).copied());
        sources.chain(repartitioned).max()
    }

    /// Gives the repartition topics among `joined` the count of the source topics, or else the given count, or else
    /// their greatest.
    fn copartition(&mut self, joined: &BTreeSet<&'a TopicName>) -> Result<(), Failure> {
        let (repartitioned, sources): (Vec<&TopicName>, Vec<&TopicName>) =
            joined.iter().partition(|topic| self.derived.contains_key(**topic));
        let fixed = repartitioned.iter().copied();
        let fixed: Vec<&TopicName> = fixed.filter(|topic| self.fixed.contains(topic)).collect();
        let count = match (self.common_count(&sources, &sources)?, &repartitioned) {
            (Some(count), _) => count,
            (None, all) => {
                let greatest = all.iter().map(|topic| self.of(topic)).max();
                self.common_count(&fixed, all)?.or(greatest).unwrap_or(0)
            }
        };
        if let Some(topic) = fixed.iter().find(|topic| self.of(topic) != count) {
            return Err(wrongly_partitioned(format!(
                "Number of partitions [{}] of repartition topic [{topic}] doesn't match number of partitions \
                 [{count}] of the source topic.",
                self.of(topic)
            )));
        }
        let flexible = repartitioned.into_iter().filter(|topic| !self.fixed.contains(topic));
        self.derived.extend(flexible.map(|topic| (topic, count)));
        Ok(())
    }

    /// The count that all `topics` have, or `None` if there are none. If they differ, the status lists `shown`.
    fn common_count(&self, topics: &[&TopicName], shown: &[&TopicName]) -> Result<Option<i32>, Failure> {
        let counts: BTreeSet<i32> = topics.iter().map(|topic| self.of(topic)).collect();
        if counts.len() <= 1 {
            return Ok(counts.first().copied());
        }
        let shown: Vec<_> = shown
            .iter()
            .map(|topic| format!("{topic}={}", self.of(topic)))
            .collect();
        Err(wrongly_partitioned(format!(
            "Following topics do not have the same number of partitions: [{{{}}}]",
            shown.join(", ")
        )))
    }

    /// The count that an input topic has, or will have once it is created.
    fn of(&self, topic: &TopicName) -> i32 {
        let existing = self.cluster.topic(topic);
        existing.map_or_else(|| self.derived_for(topic), |topic| topic.partitions)
    }

    fn derived_for(&self, topic: &TopicName) -> i32 {
        self.derived.get(topic).copied().unwrap_or(0)
    }

    /// Whether an internal topic exists. It must then have the `expected` count, or its keys are in other partitions
    /// than the tasks assume.
    fn exists_with(&self, topic: &TopicName, expected: i32) -> Result<bool, Failure> {
        match self.cluster.topic(topic).map(|topic| topic.partitions) {
            Some(found) if found != expected => Err(wrongly_partitioned(format!(
                "Existing topic {topic} has different number of partitions: expected {expected}, found {found}"
            ))),
            found => Ok(found.is_some()),
        }
    }
}

fn summary<'a>(topics: impl ExactSizeIterator<Item = &'a TopicName>) -> String {
    let others = topics.len().saturating_sub(TOPICS_NAMED);
    let named: Vec<&str> = topics.take(TOPICS_NAMED).map(TopicName::as_str).collect();
    match others {
        0 => named.join(", "),
        others => format!("{} and {others} additional topics", named.join(", ")),
    }
}
