//! What a source has under the name of a stopped partition (MIR-7).

use metadata::proto::MirrorFinding;
use types::{LeaderEpoch, Offset, TopicPartition};

use crate::finding::{blocking, unchecked};
use crate::{Problem, SourceLeader, SourceMetadata};

/// The source's side of a stopped partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AfterStop {
    /// The partition that was mirrored. This cluster lacks its records beyond the stop.
    Same(SourceLeader),
    /// A partition of a new topic, which a forgotten producer may have created. This cluster lacks all its records.
    Anew(SourceLeader),
    /// The source has followed this cluster since, so the records beyond the stop may be this cluster's own.
    Reversed,
    /// Nothing.
    Deleted,
}

impl AfterStop {
    /// `source_topic_id` is that of the mirrored topic, and `own` is the partition's leader epoch in this cluster.
    ///
    /// # Errors
    /// Why the source doesn't show it.
    pub fn of(
        source: &SourceMetadata,
        name: &TopicPartition,
        source_topic_id: &[u8],
        own: LeaderEpoch,
    ) -> Result<Self, Problem> {
        let known = source
            .topics
            .get(name.topic.as_str())
            .and_then(|topic| topic.as_ref().ok());
        if known.is_some_and(|topic| topic.partitions.len() <= name.partition.0.unsigned_abs() as usize) {
            return Ok(Self::Deleted);
        }
        let is_same = source_topic_id.is_empty()
            || known.is_some_and(|topic| topic.id == source_topic_id || topic.succeeds(source_topic_id));
        match source.leader(name.topic.as_str(), &[], name.partition) {
            // Only a mirror raises an epoch by so much (MIR-4).
            Ok(leader) if leader.epoch > own => Ok(Self::Reversed),
            Ok(leader) if is_same => Ok(Self::Same(leader)),
            Ok(leader) => Ok(Self::Anew(leader)),
            Err(Problem::Deleted) => Ok(Self::Deleted),
            Err(problem) => Err(problem),
        }
    }
}

/// The finding for a partition that the source has created anew, and that ends at `end`.
#[must_use]
pub fn records_of_new_topic(name: &TopicPartition, end: Offset) -> Option<MirrorFinding> {
    let text = format!("it was added or created again on the source, and has got {end} offsets there");
    let hint = "move the producer that writes there, and send these records again";
    (end > Offset::ZERO).then(|| blocking(format!("partition {name}"), text, hint))
}

/// The finding for a stopped partition whose source has lost records. New ones there take the offsets of mirrored ones.
#[must_use]
pub fn ends_before_stop(name: &TopicPartition) -> MirrorFinding {
    unchecked(
        format!("partition {name}"),
        "the source ends before the stop, so its offsets don't show later writes",
        "read its last records there with `klamm consume -b SOURCE:PORT`",
    )
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use types::{BrokerId, ErrorCode, PartitionIndex, TopicName};

    use super::*;
    use crate::SourceTopic;

    fn after(topic: Result<(&'static str, i32), ErrorCode>) -> Result<AfterStop, Problem> {
        let topic = topic.map(|(id, epoch)| SourceTopic {
            id: Bytes::from(id),
            partitions: vec![(BrokerId(1), LeaderEpoch(epoch))],
            ..SourceTopic::default()
        });
        let source = SourceMetadata {
            brokers: [(BrokerId(1), "old:9092".to_owned())].into(),
            topics: [("t".to_owned(), topic)].into(),
            ..SourceMetadata::default()
        };
        let name = TopicPartition {
            topic: TopicName::new("t"),
            partition: PartitionIndex(0),
        };
        AfterStop::of(&source, &name, b"first", LeaderEpoch(1_001))
    }

    #[test]
    fn only_a_deleted_topic_needs_no_look() {
        assert!(matches!(after(Ok(("first", 7))), Ok(AfterStop::Same(_))));
        assert!(matches!(after(Ok(("second", 0))), Ok(AfterStop::Anew(_))));
        assert_eq!(after(Ok(("second", 2_001))), Ok(AfterStop::Reversed));
        assert_eq!(after(Err(ErrorCode::UnknownTopicOrPartition)), Ok(AfterStop::Deleted));
        assert!(after(Err(ErrorCode::TopicAuthorizationFailed)).is_err());
    }
}
