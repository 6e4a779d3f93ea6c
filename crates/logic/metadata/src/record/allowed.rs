//! Which records and fields may be written at which format level of the cluster.
//!
//! A node of an older release stops when it reads an unknown record. It silently drops an unknown field, so its image
//! would differ from the others. New records and fields are therefore written only once the cluster has reached their
//! level. `schema_tests` checks `allowed_at` against the levels in the `.proto` file.

use crate::levels::Level;
use crate::proto::metadata_record::Record;
use crate::proto::{MetadataRecord, Partition};

impl MetadataRecord {
    /// Whether every node of a cluster at `level` understands this record with all its fields.
    #[must_use]
    pub fn allowed_at(&self, level: Level) -> bool {
        self.record.as_ref().is_some_and(|record| since(record) <= level)
    }
}

/// The lowest format level at which this record may be written. When you add a field in a later level, add a match arm
/// that checks whether the field is set.
fn since(record: &Record) -> Level {
    match record {
        Record::ClusterLevel(_) => Level(2),
        Record::Partition(partition) if has_election_fields(partition) => Level::ELECTIONS,
        Record::KeptTopic(topic) if topic.partitions.iter().any(has_election_fields) => Level::ELECTIONS,
        Record::PartitionChange(change) if change.former_members.is_some() || change.deleted.is_some() => {
            Level::ELECTIONS
        }
        Record::Partition(partition) if partition.grows.is_some() => Level::COPIES,
        Record::KeptTopic(topic) if topic.partitions.iter().any(|it| it.grows.is_some()) => Level::COPIES,
        Record::PartitionChange(change) if change.grows.is_some() => Level::COPIES,
        Record::RescuedTopic(topic) if !topic.strangers.is_empty() => Level::RECOVERY,
        Record::KeptTopic(topic) if !topic.returned_ends.is_empty() => Level::RECOVERY,
        Record::SchemaIds(_) => Level::RECOVERY,
        Record::Mirror(mirror) if mirror.needs_schemas => Level::RECOVERY,
        Record::HistoryMark(_) | Record::RescuedTopic(_) | Record::DeletedTopic(_) | Record::SetTopicAside(_) => {
            Level::KEEP_AND_HEAL
        }
        Record::Mirror(mirror) if !mirror.groups.is_empty() => Level::HOSTS,
        Record::MirrorTopic(topic) if !topic.removed_name.is_empty() || !topic.stop_epochs.is_empty() => {
            Level::RECOVERY
        }
        Record::MirrorTopic(topic) if !topic.skipped.is_empty() => Level::HOSTS,
        Record::Mirror(_) | Record::RemoveMirror(_) | Record::MirrorTopic(_) | Record::MirrorAcl(_) => Level::MIRRORS,
        Record::Partition(partition) if partition.undelete_epoch != 0 => Level::HOSTS,
        Record::Partition(partition) if partition.mirrored || partition.stop_epoch != 0 => Level::MIRRORS,
        Record::PartitionChange(change) if change.mirrored.is_some() => Level::MIRRORS,
        Record::TierMark(_) | Record::BucketState(_) => Level::BUCKET,
        Record::MoveNote(note) if note.replica_bytes != 0 => Level::HOSTS,
        Record::PinPartition(_) | Record::UnpinPartitions(_) | Record::ClusterEvent(_) => Level::HOSTS,
        Record::KeptTopic(_) | Record::ForgetTopic(_) => Level::HOSTS,
        Record::TopicLineage(_) | Record::StoredOutcome(_) => Level::RECOVERY,
        Record::BalancerState(_) | Record::MoveNote(_) | Record::ForgetMoves(_) => Level::BALANCE,
        Record::AccessControlEntry(_)
        | Record::RemoveAccessControlEntry(_)
        | Record::UserScramCredential(_)
        | Record::RemoveUserScramCredential(_)
        | Record::DelegationToken(_)
        | Record::RemoveDelegationToken(_) => Level::SECURITY,
        Record::RegisterBroker(broker) if broker.unreachable || !broker.full_replicas.is_empty() => Level::BROKER_MARKS,
        Record::BrokerChange(change)
            if change.unreachable.is_some()
                || !change.full_replicas.is_empty()
                || !change.not_full_replicas.is_empty() =>
        {
            Level::BROKER_MARKS
        }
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
        | Record::ClientQuota(_) => Level::FIRST,
    }
}

fn has_election_fields(partition: &Partition) -> bool {
    !partition.former_members.is_empty() || partition.deleted.is_some()
}
