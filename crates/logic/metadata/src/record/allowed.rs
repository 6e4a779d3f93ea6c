//! Which records and fields may be written at which level.
//!
//! An older node stops at an unknown record. It drops an unknown field silently, and its image then differs. So new
//! records and fields are written only from their level on. `schema_tests` checks this function against the levels in
//! the `.proto` file.

use crate::levels::Level;
use crate::proto::MetadataRecord;
use crate::proto::metadata_record::Record;

impl MetadataRecord {
    /// Whether every node of a cluster at `level` understands this record with all its fields.
    #[must_use]
    pub fn allowed_at(&self, level: Level) -> bool {
        self.record.as_ref().is_some_and(|record| since(record) <= level)
    }
}

/// The lowest level for a record. For a field of a later level, add a match arm that checks whether the field is set.
fn since(record: &Record) -> Level {
    match record {
        Record::ClusterLevel(_) => Level(2),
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
