//! The source's answer to Metadata.

use std::collections::BTreeMap;

use bytes::Bytes;
use metadata::MetadataImage;
use metadata::control::SOURCE_EPOCH_MAX;
use metadata::proto::TopicAncestry;
use types::{BrokerId, ErrorCode, LeaderEpoch, PartitionIndex, TopicId};

use crate::Problem;

/// The brokers and topics of a source.
#[derive(Debug, Clone, Default)]
pub struct SourceMetadata {
    /// The source's cluster id.
    pub cluster_id: String,
    /// Each broker's `host:port`.
    pub brokers: BTreeMap<BrokerId, String>,
    /// The topics by name, without internal ones.
    pub topics: BTreeMap<String, Result<SourceTopic, ErrorCode>>,
}

/// A topic of the source.
#[derive(Debug, Clone, Default)]
pub struct SourceTopic {
    /// Its topic id. Empty if the source has none.
    pub id: Bytes,
    /// The id of this cluster's topic, if the source is known to have copied it under another id.
    pub origin_id: Bytes,
    /// The topics that it was undeleted or rescued from.
    pub ancestry: TopicAncestry,
    /// Each partition's leader and leader epoch. The leader is -1 if there is none.
    pub partitions: Vec<(BrokerId, LeaderEpoch)>,
    /// The lowest number of replicas of a partition.
    pub replication_factor: usize,
    /// Whether the source has said that the mirror may not read it.
    pub is_read_denied: bool,
}

impl SourceTopic {
    /// Whether it was undeleted or rescued from the topic with this id.
    #[must_use]
    pub fn succeeds(&self, id: &[u8]) -> bool {
        !id.is_empty() && self.id != id && self.ancestry.predecessors.iter().any(|former| former == id)
    }

    /// Whether it has a common origin with this cluster's topic `own`.
    #[must_use]
    pub fn is_related(&self, image: &MetadataImage, own: TopicId) -> bool {
        let mut ids = [&self.id, &self.origin_id]
            .into_iter()
            .chain(&self.ancestry.predecessors);
        ids.any(|id| image.has_same_origin(own, id))
    }
}

/// Whether two clusters with one id are known to be two: a restore keeps the id, and begins a new generation.
#[must_use]
pub fn is_other_generation(own: &str, other: &str) -> bool {
    !own.is_empty() && !other.is_empty() && own != other
}

/// The leader of a source's partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceLeader {
    /// Its `host:port`.
    pub address: String,
    /// Its leader epoch.
    pub epoch: LeaderEpoch,
}

impl SourceMetadata {
    /// Whether the source has lost all topics that `mirror` follows, and so perhaps all its metadata. This must be an
    /// answer for all topics.
    #[must_use]
    pub fn has_lost_topics(&self, image: &MetadataImage, mirror: &str) -> bool {
        let (mut newest_lost, mut oldest_kept, mut has_failed_over) = (None, i64::MAX, false);
        for (topic, state) in image.topics_of_mirror(mirror) {
            let found = self.topics.get(topic.name.as_str());
            // Following one rescued topic must not vouch for the ACLs of the others.
            let is_rescued = |found: &SourceTopic| {
                found.succeeds(&state.source_topic_id) && !found.ancestry.undeleted.contains(&state.source_topic_id)
            };
            if !state.is_stopped() && matches!(found, Some(Ok(found)) if is_rescued(found)) {
                return true;
            }
            // Without topic ids, only the logs tell a new topic from the old one.
            let is_replaced = state.source_topic_id.is_empty() && !state.diverged.is_empty();
            if !is_replaced && matches!(found, Some(Ok(found)) if image.has_same_origin(topic.id, &found.id)) {
                oldest_kept = oldest_kept.min(state.started_ms);
            } else if !state.is_stopped() {
                newest_lost = newest_lost.max(Some(state.started_ms));
            } else {
                has_failed_over |= state.stop_offsets.is_empty();
            }
        }
        // A topic that a client has created after the loss proves nothing.
        newest_lost.is_some_and(|lost| lost < oldest_kept) || (has_failed_over && oldest_kept == i64::MAX)
    }

    /// The leader of a partition, if its topic still has the id `topic_id`. An empty id matches any.
    ///
    /// # Errors
    /// Why the partition can't be fetched.
    pub fn leader(&self, topic: &str, topic_id: &[u8], partition: PartitionIndex) -> Result<SourceLeader, Problem> {
        let topic = match self.topics.get(topic) {
            Some(Ok(topic)) if topic_id.is_empty() || topic.id == topic_id => topic,
            Some(Ok(topic)) if topic.succeeds(topic_id) => return Err(Problem::Returned),
            Some(Ok(_)) => return Err(Problem::Recreated),
            Some(Err(ErrorCode::UnknownTopicOrPartition)) => return Err(Problem::Deleted),
            Some(Err(code)) => return Err(Problem::Refused(*code)),
            None => return Err(Problem::NoLeader),
        };
        let found = topic.partitions.get(partition.0.unsigned_abs() as usize);
        let (leader, epoch) = *found.ok_or(Problem::NoLeader)?;
        let address = self.brokers.get(&leader).ok_or(Problem::NoLeader)?.clone();
        if !(LeaderEpoch(0)..=SOURCE_EPOCH_MAX).contains(&epoch) {
            return Err(Problem::Invalid(format!("leader epoch {epoch}")));
        }
        Ok(SourceLeader { address, epoch })
    }
}
