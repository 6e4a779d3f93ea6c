//! KEEP: a record may be missing only if a proof covers it. The proofs are a deleted topic, DeleteRecords, a retention
//! that was in force when the record was old enough, and compaction.

use std::collections::BTreeMap;
use std::ops::Range;

use metadata::MetadataImage;
use types::{Offset, PartitionIndex, TimestampMs, TopicId, TopicIdPartition, TopicName};

use super::ledger::{Ledger, Number, Stage};
use crate::invariants::Violation;

/// A broker may act on a replaced config for this long. A broker that is cut off notices it when its session of 2 s
/// ends. The rest allows for the skew of the clocks.
const STALE_MS: i64 = 2_500;
/// The largest difference between a node's clock and the clients' clock.
const SKEW_MS: i64 = 200;
/// A request may reach its broker, and a change may reach the metadata log, this long after it was sent.
pub(super) const IN_FLIGHT_MS: i64 = 10_000;
/// Kafka's default of `delete.retention.ms`.
const DAY_MS: i64 = 86_400_000;

/// The configs of a topic that decide which records stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Rules {
    /// `None` if no record expires during a run.
    retention_ms: Option<i64>,
    /// `delete.retention.ms`, if the topic is compacted.
    tombstones_ms: Option<i64>,
    has_single_copies: bool,
}

impl Rules {
    fn of(image: &MetadataImage, topic: &TopicName) -> Self {
        let config = image.topic_config(topic);
        let number = |key: &str| config.get(key).and_then(|value| value.parse::<i64>().ok());
        let policy = config.get("cleanup.policy").map_or("delete", |policy| policy.as_str());
        Self {
            retention_ms: number("retention.ms").filter(|ms| *ms >= 0 && policy.contains("delete")),
            tombstones_ms: policy
                .contains("compact")
                .then(|| number("delete.retention.ms").unwrap_or(DAY_MS)),
            has_single_copies: number("min.insync.replicas") == Some(1),
        }
    }
}

#[derive(Debug, Clone)]
struct Topic {
    name: String,
    created: TimestampMs,
    /// All rules so far, each with the time at which it was replaced.
    rules: Vec<(Rules, Option<TimestampMs>)>,
}

/// A request that deletes records. It names its topic, so it may also hit the next topic of this name.
#[derive(Debug)]
struct Deletion {
    topic: String,
    /// The partition and the offset of DeleteRecords. `None` for DeleteTopics.
    below: Option<(PartitionIndex, Offset)>,
    sent: TimestampMs,
}

/// All that has ever allowed a broker to delete records.
#[derive(Debug, Default)]
pub(super) struct Proofs {
    pub(super) now: TimestampMs,
    topics: BTreeMap<TopicId, Topic>,
    deletions: Vec<Deletion>,
}

impl Proofs {
    /// Notes the topics and configs of new metadata.
    pub(super) fn on_image(&mut self, image: &MetadataImage) {
        for topic in image.topics() {
            let known = self.topics.entry(topic.id).or_insert_with(|| Topic {
                name: topic.name.to_string(),
                created: self.now,
                rules: Vec::new(),
            });
            let rules = Rules::of(image, &topic.name);
            match known.rules.last_mut() {
                Some((last, _)) if *last == rules => continue,
                Some((_, replaced)) => *replaced = Some(self.now),
                None => {}
            }
            known.rules.push((rules, None));
        }
    }

    /// Notes DeleteRecords or DeleteTopics, before the request is sent.
    pub(super) fn on_deletion(&mut self, topic: &str, below: Option<(PartitionIndex, Offset)>) {
        self.deletions.push(Deletion {
            topic: topic.to_owned(),
            below,
            sent: self.now,
        });
    }

    /// The proofs for a topic's records also hold for its successor.
    pub(super) fn on_undelete(&mut self, old: TopicId, successor: TopicId) {
        if let Some(topic) = self.topics.get(&old).cloned() {
            self.topics.insert(successor, topic);
        }
    }

    /// Puts all earlier configs in force again, because the metadata that replaced them may be lost.
    pub(super) fn on_lost_metadata(&mut self) {
        let rules = self.topics.values_mut().flat_map(|topic| &mut topic.rules);
        rules.for_each(|(_, replaced)| *replaced = None);
    }

    pub(super) fn topic_name(&self, id: TopicId) -> &str {
        self.topics.get(&id).map_or("", |topic| &topic.name)
    }

    /// Whether the administrator has asked to delete this topic.
    pub(super) fn may_be_gone(&self, id: TopicId) -> bool {
        self.deletions_of(id).any(|deletion| deletion.below.is_none())
    }

    pub(super) fn was_compacted(&self, id: TopicId) -> bool {
        self.rules_of(id).any(|(rules, _)| rules.tombstones_ms.is_some())
    }

    /// Whether the topic has ever had `min.insync.replicas=1`.
    pub(super) fn had_single_copies(&self, id: TopicId) -> bool {
        self.rules_of(id).any(|(rules, _)| rules.has_single_copies)
    }

    fn deletions_of(&self, id: TopicId) -> impl Iterator<Item = &Deletion> {
        let topic = self.topics.get(&id);
        self.deletions.iter().filter(move |deletion| {
            topic.is_some_and(|topic| topic.name == deletion.topic && topic.created.0 <= deletion.sent.0 + IN_FLIGHT_MS)
        })
    }

    /// The topic's rules, each with the latest time at which a broker may have acted on it.
    fn rules_of(&self, id: TopicId) -> impl Iterator<Item = (Rules, i64)> {
        let now = self.now.0 + SKEW_MS;
        let all = self.topics.get(&id).into_iter().flat_map(|topic| &topic.rules);
        all.map(move |(rules, replaced)| (*rules, replaced.map_or(now, |at| now.min(at.0 + STALE_MS))))
    }
}

impl Ledger {
    /// Whether DeleteRecords or retention may have deleted this record at `offset`.
    pub(super) fn may_be_deleted(&self, number: Number, offset: Offset) -> bool {
        let sent = &self.sent[number];
        let TopicIdPartition { topic_id, partition } = sent.partition;
        let mut asked = self.proofs.deletions_of(topic_id).filter_map(|deletion| deletion.below);
        let mut rules = self.proofs.rules_of(topic_id);
        asked.any(|(index, below)| index == partition && offset < below)
            || rules.any(|(rules, until)| rules.retention_ms.is_some_and(|ms| until - sent.timestamp.0 >= ms))
    }

    /// Whether a response that names this topic may be about an earlier topic of the same name.
    pub(super) fn may_be_replaced(&self, topic: &str) -> bool {
        let topic = self.image.as_ref().and_then(|image| image.topic(topic));
        topic.is_none_or(|topic| self.proofs.may_be_gone(topic.id))
    }

    /// Whether compaction may have removed this record at `offset`.
    fn may_be_compacted(&self, number: Number, offset: Offset) -> bool {
        let sent = &self.sent[number];
        let of_key = self.logs.get(&sent.partition).and_then(|log| log.by_key.get(&sent.key));
        let newer = of_key.into_iter().flatten().filter(|other| {
            self.stage(**other) != Stage::Uncommitted && self.sent[**other].offset.is_none_or(|at| at > offset)
        });
        let replaced = newer.map(|other| self.sent[*other].timestamp.0).min();
        self.proofs.rules_of(sent.partition.topic_id).any(|(rules, until)| {
            rules.tombstones_ms.is_some_and(|ms| {
                replaced.is_some_and(|at| at <= until) || (sent.value.is_none() && until - sent.timestamp.0 >= ms)
            })
        })
    }

    /// The committed records in a range that no proof covers.
    pub(super) fn due(&self, id: TopicIdPartition, range: Range<Offset>) -> impl Iterator<Item = (Offset, Number)> {
        self.lacking(id, range, |_, _| false)
    }

    /// The committed records in a range that are missing although no proof covers them.
    pub(super) fn lacking(
        &self,
        id: TopicIdPartition,
        range: Range<Offset>,
        is_there: impl Fn(Offset, Number) -> bool,
    ) -> impl Iterator<Item = (Offset, Number)> {
        let log = self.logs.get(&id).filter(|_| !range.is_empty());
        let known = log.map(|log| log.at.range(range)).into_iter().flatten();
        known
            .map(|(offset, number)| (*offset, *number))
            .filter(move |(offset, number)| {
                !is_there(*offset, *number)
                    && self.stage(*number) == Stage::Committed
                    && !self.may_be_deleted(*number, *offset)
                    && !self.may_be_compacted(*number, *offset)
            })
    }

    /// Checks that only topics which the administrator has deleted are missing from the metadata.
    pub(super) fn check_topics(&self) -> Result<(), Violation> {
        let mut all = self.logs.keys();
        match all.find(|id| !self.exists(**id) && !self.proofs.may_be_gone(id.topic_id)) {
            Some(id) => Err(Violation::new("META", format!("{} has vanished", self.name(*id)))),
            None => Ok(()),
        }
    }
}
