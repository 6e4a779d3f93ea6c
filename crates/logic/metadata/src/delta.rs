//! The differences between two versions of the cluster's metadata (`MetadataImage`). A broker acts on the differences
//! when it switches to the newer image.
//!
//! The differences are computed from the records between the images, so the work is proportional to the number of
//! changes. Whole images are compared only after a snapshot is loaded, and the comparison skips data that the two
//! images share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use types::{BrokerId, TopicId, TopicIdPartition, TopicName};

use crate::image::{ConfigResource, MetadataImage, TopicImage};
use crate::proto::metadata_record::Record;
use crate::proto::{self, MetadataRecord};
use crate::record::{partition_from, uuid_from};

/// Lists what differs between an older and a newer image. Look up the new values in the newer image.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ImageDelta {
    /// Topics that only the older image has, with their names.
    pub topics_deleted: BTreeMap<TopicId, TopicName>,
    /// Those of `topics_deleted` for which nothing proves a deletion. Brokers set their logs aside.
    pub topics_set_aside: BTreeSet<TopicId>,
    /// Deleted topics that were purged, or are no longer kept.
    pub topics_forgotten: BTreeSet<TopicId>,
    /// New and changed partitions, including those of created topics.
    pub partitions_changed: BTreeSet<TopicIdPartition>,
    /// The resources whose configuration has changed. Deleted topics aren't included.
    pub configs_changed: BTreeSet<ConfigResource>,
    /// Brokers that were registered, changed or unregistered.
    pub brokers_changed: BTreeSet<BrokerId>,
}

impl ImageDelta {
    /// The changes made by `records`. Applying them to `older` must result in `newer`.
    #[must_use]
    pub fn of(older: &MetadataImage, newer: &MetadataImage, records: &[MetadataRecord]) -> Self {
        let mut delta = Self::default();
        for record in records.iter().filter_map(|record| record.record.as_ref()) {
            delta.note(older, newer, record);
        }
        delta
    }

    /// Compares two whole images. This is needed after loading a snapshot, when the records between the images aren't
    /// available.
    #[must_use]
    pub fn between(older: &MetadataImage, newer: &MetadataImage) -> Self {
        let mut delta = Self::default();
        for topic in older.topics() {
            if newer.topic_by_id(topic.id).is_none() {
                delta.topics_deleted.insert(topic.id, topic.name.clone());
                if !newer.was_deleted(topic.id) {
                    delta.topics_set_aside.insert(topic.id);
                }
            }
        }
        for topic in newer.topics() {
            delta.compare_topic(older.topic_by_id(topic.id), topic);
        }
        delta.topics_forgotten.extend(older.kept_since(newer));
        delta.compare_configs(older, newer);
        delta.compare_configs(newer, older);
        let known = older.brokers().chain(newer.brokers()).map(|broker| broker.id);
        delta.brokers_changed = known.filter(|id| older.broker(*id) != newer.broker(*id)).collect();
        delta.configs_changed.retain(|resource| exists(newer, resource));
        delta
    }

    fn note(&mut self, older: &MetadataImage, newer: &MetadataImage, record: &Record) {
        match record {
            // The delta ignores these records, because brokers read their values directly from the current image.
            Record::ClusterIdentity(_)
            | Record::HistoryMark(_)
            | Record::DeletedTopic(_)
            | Record::RescuedTopic(_)
            | Record::TopicLineage(_)
            | Record::ReplacedTopic(_)
            | Record::StoredOutcome(_)
            | Record::Erasure(_)
            | Record::ErasureScope(_)
            | Record::ErasureChange(_)
            | Record::Mirror(_)
            | Record::RemoveMirror(_)
            | Record::MirrorTopic(_)
            | Record::MirrorAcl(_)
            | Record::BucketState(_)
            | Record::BalancerState(_)
            | Record::MoveNote(_)
            | Record::ForgetMoves(_)
            | Record::PinPartition(_)
            | Record::UnpinPartitions(_)
            | Record::ClusterEvent(_)
            | Record::AuditRecord(_)
            | Record::AuditState(_)
            | Record::AuditSource(_)
            | Record::UserDisconnection(_)
            | Record::ProducerIds(_)
            | Record::SchemaIds(_)
            | Record::FeatureLevel(_)
            | Record::ClusterLevel(_)
            | Record::ClientQuota(_)
            | Record::Policy(_)
            | Record::RemovePolicy(_)
            | Record::PolicyFullness(_)
            | Record::UserGroups(_)
            | Record::AccessControlEntry(_)
            | Record::RemoveAccessControlEntry(_)
            | Record::UserScramCredential(_)
            | Record::RemoveUserScramCredential(_)
            | Record::DelegationToken(_)
            | Record::RemoveDelegationToken(_) => {}
            Record::RegisterBroker(record) => self.note_broker(record.broker_id),
            Record::UnregisterBroker(record) => self.note_broker(record.broker_id),
            Record::BrokerChange(record) => self.note_broker(record.broker_id),
            // A new topic appears in the delta through the records of its partitions.
            Record::Topic(_) => {}
            Record::RemoveTopic(record) => self.note_deleted_topic(older, newer, &record.topic_id),
            Record::KeptTopic(record) => self.note_deleted_topic(older, newer, &record.topic_id),
            Record::ForgetTopic(record) => self.topics_forgotten.extend(uuid_from(&record.topic_id).map(TopicId)),
            Record::SetTopicAside(record) => {
                self.note_deleted_topic(older, newer, &record.topic_id);
                let id = uuid_from(&record.topic_id).ok().map(TopicId);
                self.topics_set_aside
                    .extend(id.filter(|id| self.topics_deleted.contains_key(id)));
            }
            Record::Partition(record) => self.note_partition(newer, &record.topic_id, record.index),
            Record::PartitionChange(record) => self.note_partition(newer, &record.topic_id, record.index),
            Record::TierMark(record) => self.note_partition(newer, &record.topic_id, record.index),
            Record::Config(record) => self.note_config(newer, record),
        }
    }

    fn note_broker(&mut self, id: i32) {
        self.brokers_changed.insert(BrokerId(id));
    }

    fn note_deleted_topic(&mut self, older: &MetadataImage, newer: &MetadataImage, id: &[u8]) {
        let Ok(id) = uuid_from(id).map(TopicId) else { return };
        // A topic that was created and deleted between the two images isn't reported.
        let (Some(topic), None) = (older.topic_by_id(id), newer.topic_by_id(id)) else {
            return;
        };
        self.topics_deleted.insert(id, topic.name.clone());
        // Deleting the topic also deleted its configuration. If the topic was recreated with the same name and a
        // different configuration, report that as a configuration change.
        let resource = ConfigResource::Topic(topic.name.clone());
        if exists(newer, &resource) && older.config(&resource) != newer.config(&resource) {
            self.configs_changed.insert(resource);
        }
    }

    fn note_partition(&mut self, newer: &MetadataImage, topic_id: &[u8], index: i32) {
        let Ok(id) = partition_from(topic_id, index) else {
            return;
        };
        if newer.partition(id).is_some() {
            self.partitions_changed.insert(id);
        }
    }

    fn note_config(&mut self, newer: &MetadataImage, record: &proto::Config) {
        let resource = ConfigResource::from_wire(record.resource_type(), &record.resource_name);
        self.configs_changed
            .extend(resource.filter(|resource| exists(newer, resource)));
    }

    fn compare_topic(&mut self, older: Option<&Arc<TopicImage>>, newer: &Arc<TopicImage>) {
        if older.is_some_and(|older| Arc::ptr_eq(older, newer)) {
            return;
        }
        for (id, registration) in newer.partitions_with_ids() {
            let before = older.and_then(|older| older.partition(id.partition));
            if before.is_none_or(|before| !Arc::ptr_eq(before, registration) && before != registration) {
                self.partitions_changed.insert(id);
            }
        }
    }

    fn compare_configs(&mut self, one: &MetadataImage, other: &MetadataImage) {
        let different = one
            .configs()
            .filter(|(resource, configs)| other.config(resource) != *configs);
        self.configs_changed
            .extend(different.map(|(resource, _)| resource.clone()));
    }
}

fn exists(image: &MetadataImage, resource: &ConfigResource) -> bool {
    match resource {
        ConfigResource::Topic(name) => image.topic(name.as_str()).is_some(),
        ConfigResource::Broker(_)
        | ConfigResource::DefaultBroker
        | ConfigResource::Group(_)
        | ConfigResource::ClientMetrics(_) => true,
    }
}
