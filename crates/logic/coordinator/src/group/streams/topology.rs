//! The topology of a Kafka Streams application, as its first member sent it: which topics each subtopology reads and
//! writes.

use std::collections::{BTreeMap, BTreeSet};

use types::{ErrorCode, TopicName};

use super::{MAX_SUBTOPOLOGIES, Refusal};
use crate::encoding::MAX_STRING_BYTES;

/// `StreamsGroupTopologyValue`. All lists keep the client's order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Topology {
    /// The application's version of its topology.
    pub epoch: i32,
    /// The parts of the topology that are connected only by topics.
    pub subtopologies: Vec<Subtopology>,
}

/// A part of a topology. It has one task for each partition of its widest input topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Subtopology {
    /// The id, which is unique in the topology.
    pub id: String,
    /// The input topics that the user provides.
    pub source_topics: Vec<TopicName>,
    /// Regular expressions for more source topics. As in Kafka 4.4, a topology with any is refused.
    pub source_topic_patterns: Vec<String>,
    /// The changelog topics of the state stores.
    pub changelog_topics: Vec<InternalTopic>,
    /// The repartition topics that the subtopology writes.
    pub repartition_sink_topics: Vec<TopicName>,
    /// The repartition topics that the subtopology reads.
    pub repartition_source_topics: Vec<InternalTopic>,
    /// The sets of input topics that must have the same partition count, because they are joined.
    pub copartition_groups: Vec<CopartitionGroup>,
}

/// A repartition or changelog topic. The broker creates it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InternalTopic {
    /// The topic's name.
    pub name: TopicName,
    /// The partition count, or 0 if the coordinator derives it.
    pub partitions: i32,
    /// The replication factor. 0 and -1 select the cluster's default.
    pub replication_factor: i16,
    /// The topic's configuration, as keys and values.
    pub configs: Vec<(String, String)>,
}

/// Input topics that are joined, as positions in the lists of their [`Subtopology`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CopartitionGroup {
    /// Positions in `source_topics`.
    pub source_topics: Vec<i16>,
    /// Positions in `source_topic_patterns`.
    pub source_topic_patterns: Vec<i16>,
    /// Positions in `repartition_source_topics`.
    pub repartition_source_topics: Vec<i16>,
}

impl Topology {
    /// Every topic that the topology names. A topic may come more than once.
    pub fn topics(&self) -> impl Iterator<Item = &TopicName> {
        self.subtopologies.iter().flat_map(|subtopology| {
            let internal = subtopology.internal_topics().map(|topic| &topic.name);
            let named = subtopology.source_topics.iter();
            named.chain(&subtopology.repartition_sink_topics).chain(internal)
        })
    }

    /// The subtopologies that read the topic.
    pub(crate) fn readers_of<'a>(&'a self, topic: &'a TopicName) -> impl Iterator<Item = &'a Subtopology> {
        let subtopologies = self.subtopologies.iter();
        subtopologies.filter(move |subtopology| subtopology.input_topics().any(|input| input == topic))
    }

    /// Whether both describe the same topology. The order of lists doesn't count, because it differs between the
    /// processes of one application (KAFKA-19162).
    pub(crate) fn is_equivalent(&self, other: &Self) -> bool {
        self.epoch == other.epoch && self.unordered() == other.unordered()
    }

    fn unordered(&self) -> BTreeMap<&str, Unordered<'_>> {
        let subtopologies = self.subtopologies.iter();
        subtopologies.map(|each| (each.id.as_str(), each.unordered())).collect()
    }

    /// Checks what doesn't depend on the cluster's topics.
    ///
    /// # Errors
    /// STREAMS_INVALID_TOPOLOGY, with the reason.
    pub(crate) fn validate(&self) -> Result<(), Refusal> {
        if self.epoch < 0 {
            return Err(invalid("Topology epoch must be non-negative."));
        }
        if self.subtopologies.len() > MAX_SUBTOPOLOGIES {
            return Err(invalid(format!(
                "A topology may have at most {MAX_SUBTOPOLOGIES} subtopologies."
            )));
        }
        let mut ids = BTreeSet::new();
        for subtopology in &self.subtopologies {
            subtopology.validate()?;
            if !ids.insert(&subtopology.id) {
                return Err(invalid(format!("Subtopology {} is listed twice.", subtopology.id)));
            }
        }
        Ok(())
    }
}

impl Subtopology {
    /// The source topics and the repartition topics that the subtopology reads.
    pub(crate) fn input_topics(&self) -> impl Iterator<Item = &TopicName> {
        let repartitioned = self.repartition_source_topics.iter().map(|topic| &topic.name);
        self.source_topics.iter().chain(repartitioned)
    }

    /// The repartition topics that the subtopology reads, and its changelog topics.
    pub(crate) fn internal_topics(&self) -> impl Iterator<Item = &InternalTopic> {
        self.repartition_source_topics.iter().chain(&self.changelog_topics)
    }

    /// The topics of a copartition group. `None` if a position is outside of its list.
    pub(crate) fn copartitioned(&self, group: &CopartitionGroup) -> Option<BTreeSet<&TopicName>> {
        let position = |at: &i16| usize::try_from(*at).ok();
        let sources = group.source_topics.iter();
        let sources = sources.map(|at| self.source_topics.get(position(at)?));
        let repartitioned = group.repartition_source_topics.iter();
        let repartitioned = repartitioned.map(|at| Some(&self.repartition_source_topics.get(position(at)?)?.name));
        sources.chain(repartitioned).collect()
    }

    fn validate(&self) -> Result<(), Refusal> {
        let configs = self.internal_topics().flat_map(|topic| &topic.configs);
        let texts = configs.flat_map(|(key, value)| [key, value]);
        if texts.chain([&self.id]).any(|text| text.len() > MAX_STRING_BYTES) {
            return Err(invalid("A subtopology id or a topic's configuration is too long."));
        }
        if let Some(topic) = self.changelog_topics.iter().find(|topic| topic.partitions != 0) {
            return Err(invalid(format!(
                "Changelog topic {} must have an undefined partition count, but it is set to {}.",
                topic.name, topic.partitions
            )));
        }
        if let Some(topic) = self.repartition_source_topics.iter().find(|topic| topic.partitions < 0) {
            return Err(invalid(format!(
                "Repartition topic {} has a negative partition count.",
                topic.name
            )));
        }
        let mut groups = self.copartition_groups.iter();
        if groups.any(|group| self.copartitioned(group).is_none()) {
            return Err(invalid(format!(
                "A copartition group of subtopology {} refers to a topic that isn't listed.",
                self.id
            )));
        }
        Ok(())
    }

    fn unordered(&self) -> Unordered<'_> {
        let groups = self.copartition_groups.iter();
        Unordered {
            sources: self.source_topics.iter().collect(),
            sinks: self.repartition_sink_topics.iter().collect(),
            changelogs: unordered_topics(&self.changelog_topics),
            repartitioned: unordered_topics(&self.repartition_source_topics),
            copartitioned: groups.filter_map(|group| self.copartitioned(group)).collect(),
        }
    }
}

/// The refusal of a topology that can never run.
pub(super) fn invalid(reason: impl Into<String>) -> Refusal {
    (ErrorCode::StreamsInvalidTopology, reason.into())
}

/// A subtopology with sets in place of lists.
#[derive(PartialEq)]
struct Unordered<'a> {
    sources: BTreeSet<&'a TopicName>,
    sinks: BTreeSet<&'a TopicName>,
    changelogs: UnorderedTopics<'a>,
    repartitioned: UnorderedTopics<'a>,
    copartitioned: BTreeSet<BTreeSet<&'a TopicName>>,
}

/// The partition count, replication factor and configuration of each topic.
type UnorderedTopics<'a> = BTreeMap<&'a TopicName, (i32, i16, BTreeSet<&'a (String, String)>)>;

fn unordered_topics(topics: &[InternalTopic]) -> UnorderedTopics<'_> {
    let entries = topics.iter().map(|topic| {
        let configs = topic.configs.iter().collect();
        (&topic.name, (topic.partitions, topic.replication_factor, configs))
    });
    entries.collect()
}
