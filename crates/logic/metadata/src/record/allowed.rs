//! Which records and fields may be written at which format level of the cluster.
//!
//! A node of an older release stops when it reads an unknown record. It silently drops an unknown field, so its image
//! would differ from the others. New records and fields are therefore written only once the cluster has reached their
//! level. `schema_tests` checks `allowed_at` against the levels in the `.proto` file.

use crate::levels::Level;
use crate::proto::metadata_record::Record;
use crate::proto::{EventKind, MetadataRecord, Partition};

impl MetadataRecord {
    /// Whether every node of a cluster at `level` understands this record with all its fields.
    #[must_use]
    pub fn allowed_at(&self, level: Level) -> bool {
        self.record.as_ref().is_some_and(|record| since(record) <= level)
    }
}

/// The lowest format level at which this record may be written. When you add a field in a later level, add a match arm
/// that checks whether the field is set. The levels up to `Level::OLDEST` count as one, because no node writes below it.
fn since(record: &Record) -> Level {
    match record {
        Record::UserGroups(_) => Level::USER_GROUPS,
        Record::Policy(_) | Record::RemovePolicy(_) | Record::PolicyFullness(_) => Level::POLICIES,
        Record::Partition(partition) if has_election_fields(partition) => Level::ELECTIONS,
        Record::KeptTopic(topic) if topic.partitions.iter().any(has_election_fields) => Level::ELECTIONS,
        Record::PartitionChange(change) if change.former_members.is_some() || change.deleted.is_some() => {
            Level::ELECTIONS
        }
        Record::UserDisconnection(_) => Level::DISCONNECTIONS,
        Record::AuditRecord(_) | Record::AuditState(_) | Record::AuditSource(_) => Level::AUDIT,
        Record::ClusterEvent(event) if event.kind() == EventKind::Schema => Level::AUDIT,
        Record::Partition(partition) if partition.grows.is_some() => Level::COPIES,
        Record::KeptTopic(topic) if topic.partitions.iter().any(|it| it.grows.is_some()) => Level::COPIES,
        Record::PartitionChange(change) if change.grows.is_some() => Level::COPIES,
        Record::TierMark(mark) if mark.rewrites.is_some() => Level::REWRITES,
        Record::KeptTopic(topic) if topic.marks.iter().any(|it| it.rewrites.is_some()) => Level::REWRITES,
        Record::Erasure(_) | Record::ErasureScope(_) | Record::ErasureChange(_) => Level::ERASED_KEYS,
        Record::ReplacedTopic(_) => Level::REPLACED_TOPICS,
        Record::ClusterIdentity(_)
        | Record::RegisterBroker(_)
        | Record::UnregisterBroker(_)
        | Record::BrokerChange(_)
        | Record::Topic(_)
        | Record::Partition(_)
        | Record::PartitionChange(_)
        | Record::RemoveTopic(_)
        | Record::Config(_)
        | Record::ProducerIds(_)
        | Record::FeatureLevel(_)
        | Record::ClientQuota(_)
        | Record::ClusterLevel(_)
        | Record::RescuedTopic(_)
        | Record::KeptTopic(_)
        | Record::SchemaIds(_)
        | Record::Mirror(_)
        | Record::HistoryMark(_)
        | Record::DeletedTopic(_)
        | Record::SetTopicAside(_)
        | Record::MirrorTopic(_)
        | Record::RemoveMirror(_)
        | Record::MirrorAcl(_)
        | Record::TierMark(_)
        | Record::BucketState(_)
        | Record::MoveNote(_)
        | Record::PinPartition(_)
        | Record::UnpinPartitions(_)
        | Record::ClusterEvent(_)
        | Record::ForgetTopic(_)
        | Record::TopicLineage(_)
        | Record::StoredOutcome(_)
        | Record::BalancerState(_)
        | Record::ForgetMoves(_)
        | Record::AccessControlEntry(_)
        | Record::RemoveAccessControlEntry(_)
        | Record::UserScramCredential(_)
        | Record::RemoveUserScramCredential(_)
        | Record::DelegationToken(_)
        | Record::RemoveDelegationToken(_) => Level::FIRST,
    }
}

fn has_election_fields(partition: &Partition) -> bool {
    !partition.former_members.is_empty() || partition.deleted.is_some()
}
