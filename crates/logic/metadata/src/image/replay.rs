//! Applies metadata records to a `MetadataImage` (replay). Nothing else changes an image.
//!
//! Every committed record must apply. If a record fails to apply, the node must stop, because its image would differ
//! from those of other nodes. A record that fails leaves the image unchanged.

use std::sync::Arc;

use types::{BrokerEpoch, BrokerId, ClusterId, MetadataOffset, ProducerId, TopicId, TopicIdPartition, TopicName};

use super::partition_set::PartitionSet;
use super::{BrokerRegistration, ConfigResource, MetadataImage, PartitionRegistration, TopicImage, collision_name};
use crate::levels::{Level, Release};
use crate::proto::metadata_record::Record;
use crate::proto::{self, MetadataRecord};
use crate::record::{ReplayError, partition_from, uuid_from};

impl MetadataImage {
    /// Applies the next record of the log.
    ///
    /// # Errors
    /// The record is inconsistent with the image, which means that an invariant is broken. The image stays unchanged.
    pub fn replay(&mut self, record: &MetadataRecord) -> Result<(), ReplayError> {
        self.apply(record)?;
        self.offset = MetadataOffset(self.offset.0.saturating_add(1));
        Ok(())
    }

    /// Applies several records in order.
    ///
    /// # Errors
    /// As [`MetadataImage::replay`]. The records before the one that failed have been applied.
    pub fn replay_all<'a>(&mut self, records: impl IntoIterator<Item = &'a MetadataRecord>) -> Result<(), ReplayError> {
        records.into_iter().try_for_each(|record| self.replay(record))
    }

    pub(super) fn apply(&mut self, record: &MetadataRecord) -> Result<(), ReplayError> {
        match record.record.as_ref().ok_or(ReplayError::UnknownRecord)? {
            Record::ClusterIdentity(record) => self.apply_cluster_identity(record),
            Record::RegisterBroker(record) => self.apply_register_broker(record),
            Record::UnregisterBroker(record) => self.apply_unregister_broker(record),
            Record::BrokerChange(record) => self.apply_broker_change(record),
            Record::Topic(record) => self.apply_topic(record),
            Record::Partition(record) => self.apply_partition(record),
            Record::PartitionChange(record) => self.apply_partition_change(record),
            Record::RemoveTopic(record) => self.apply_remove_topic(record),
            Record::KeptTopic(record) => self.apply_kept_topic(record),
            Record::ForgetTopic(record) => self.apply_forget_topic(record),
            Record::Erasure(record) => {
                self.erasures.add(record);
                Ok(())
            }
            Record::ErasureScope(record) => self.erasures.add_scope(record),
            Record::ErasureChange(record) => {
                self.erasures.change(record);
                Ok(())
            }
            Record::SetTopicAside(record) => self.remove_topic(TopicId(uuid_from(&record.topic_id)?)),
            Record::DeletedTopic(record) => {
                self.history.add_deleted(TopicId(uuid_from(&record.topic_id)?));
                Ok(())
            }
            Record::RescuedTopic(record) => self.apply_rescued_topic(record),
            Record::StoredOutcome(record) => self.history.outcomes.add(record),
            Record::ReplacedTopic(record) => self.apply_replaced_topic(record),
            Record::TopicLineage(record) => self.apply_lineage(record),
            Record::HistoryMark(record) => {
                self.history.add_mark(*record);
                Ok(())
            }
            Record::ClusterEvent(record) => {
                self.events.add(record);
                Ok(())
            }
            Record::AuditRecord(record) => {
                self.audit.add(record);
                Ok(())
            }
            Record::AuditState(record) => {
                self.audit.set_state(*record);
                Ok(())
            }
            Record::AuditSource(record) => {
                self.audit.set_source(*record);
                Ok(())
            }
            Record::Config(record) => self.apply_config(record),
            Record::ProducerIds(record) => self.apply_producer_ids(record),
            Record::SchemaIds(record) => {
                self.schema_ids = *record;
                Ok(())
            }
            Record::FeatureLevel(record) => self.apply_feature_level(record),
            Record::ClientQuota(record) => self.apply_client_quota(record),
            Record::Policy(record) => {
                self.policies.set(record);
                Ok(())
            }
            Record::RemovePolicy(record) => {
                self.policies.remove(&record.prefix);
                Ok(())
            }
            Record::PolicyFullness(record) => {
                self.policies.set_fullness(record);
                Ok(())
            }
            Record::ClusterLevel(record) => self.apply_cluster_level(Level(record.level)),
            Record::UserGroups(record) => self.security.set_groups(record),
            Record::AccessControlEntry(record) => self.security.add_acl(record),
            Record::RemoveAccessControlEntry(record) => {
                self.security.remove_acl(record)?;
                self.mirrors.forget_acl(record.acl.as_ref());
                Ok(())
            }
            Record::UserScramCredential(record) => self.security.set_credential(record),
            Record::RemoveUserScramCredential(record) => self.security.remove_credential(record),
            Record::DelegationToken(record) => self.security.set_token(record),
            Record::RemoveDelegationToken(record) => self.security.remove_token(record),
            Record::UserDisconnection(record) => {
                self.security.disconnections.set(record);
                Ok(())
            }
            Record::Mirror(record) => {
                self.mirrors.set(record);
                Ok(())
            }
            Record::RemoveMirror(record) => self.mirrors.remove(&record.name),
            Record::MirrorTopic(record) => self.apply_mirror_topic(record),
            Record::MirrorAcl(record) => self.mirrors.add_acl(record),
            Record::MoveNote(record) => self.apply_move_note(record),
            Record::PinPartition(record) => self.apply_pin(record),
            Record::UnpinPartitions(_) => {
                self.balancer.pinned.clear();
                Ok(())
            }
            Record::ForgetMoves(record) => {
                self.balancer.forget_moves(types::TimestampMs(record.started_ms));
                Ok(())
            }
            Record::BalancerState(record) => {
                self.balancer.state.clone_from(record);
                Ok(())
            }
            Record::TierMark(record) => self.apply_tier_mark(record),
            Record::BucketState(record) => {
                self.bucket = Some(Arc::new(record.clone()));
                Ok(())
            }
        }
    }

    fn apply_cluster_identity(&mut self, record: &proto::ClusterIdentity) -> Result<(), ReplayError> {
        match &self.cluster_id {
            Some(present) if present.0 != record.cluster_id => Err(ReplayError::ClusterId {
                present: present.0.clone(),
                record: record.cluster_id.clone(),
            }),
            _ => {
                self.cluster_id = Some(ClusterId(record.cluster_id.clone()));
                Ok(())
            }
        }
    }

    fn apply_register_broker(&mut self, record: &proto::RegisterBroker) -> Result<(), ReplayError> {
        let id = BrokerId(record.broker_id);
        if id.0 < 0 {
            return Err(ReplayError::InvalidBrokerId(id));
        }
        let registration = BrokerRegistration::from_record(record)?;
        if let Some(present) = self.brokers.get(&id)
            && present.epoch > registration.epoch
        {
            return Err(ReplayError::BrokerEpoch {
                id,
                present: present.epoch,
                record: registration.epoch,
            });
        }
        self.brokers.insert(id, Arc::new(registration));
        Ok(())
    }

    fn apply_unregister_broker(&mut self, record: &proto::UnregisterBroker) -> Result<(), ReplayError> {
        let id = BrokerId(record.broker_id);
        self.check_broker(id, BrokerEpoch(record.broker_epoch))?;
        self.brokers.remove(&id);
        self.balancer.forget_broker(id);
        self.audit.forget_source(id);
        Ok(())
    }

    fn apply_broker_change(&mut self, record: &proto::BrokerChange) -> Result<(), ReplayError> {
        let id = BrokerId(record.broker_id);
        self.check_broker(id, BrokerEpoch(record.broker_epoch))?;
        let registration = self.brokers.get_mut(&id).ok_or(ReplayError::UnknownBroker(id))?;
        Arc::make_mut(registration).apply(record)
    }

    fn check_broker(&self, id: BrokerId, epoch: BrokerEpoch) -> Result<(), ReplayError> {
        let present = self.brokers.get(&id).ok_or(ReplayError::UnknownBroker(id))?.epoch;
        if present == epoch {
            Ok(())
        } else {
            Err(ReplayError::BrokerEpoch {
                id,
                present,
                record: epoch,
            })
        }
    }

    fn apply_topic(&mut self, record: &proto::Topic) -> Result<(), ReplayError> {
        let id = TopicId(uuid_from(&record.topic_id)?);
        if self.topics.contains_key(&id) || self.names.contains_key(record.name.as_str()) {
            return Err(ReplayError::TopicExists(id));
        }
        let name = TopicName::new(&record.name);
        if let Some(collision) = collision_name(&name) {
            self.collision_names.insert(collision, id);
        }
        self.names.insert(name.clone(), id);
        self.topics.insert(
            id,
            Arc::new(TopicImage {
                id,
                name,
                partitions: imbl::Vector::new(),
            }),
        );
        Ok(())
    }

    fn apply_partition(&mut self, record: &proto::Partition) -> Result<(), ReplayError> {
        let id = partition_from(&record.topic_id, record.index)?;
        let topic_id = id.topic_id;
        let registration = PartitionRegistration::from_record(record);
        if let Some(leader) = registration.leader
            && !registration.replicas.contains(&leader)
        {
            return Err(ReplayError::LeaderIsNoReplica(leader));
        }
        let topic = self
            .topics
            .get_mut(&topic_id)
            .ok_or(ReplayError::UnknownTopic(topic_id))?;
        if usize::try_from(record.index) != Ok(topic.partitions.len()) {
            return Err(ReplayError::PartitionOutOfOrder(id));
        }
        let leaderless = registration.leader.is_none();
        count_preferred(&mut self.preferred_of, &registration.replicas, 1);
        for replica in &registration.replicas {
            self.replicas_of.entry(*replica).or_default().insert(id);
        }
        Arc::make_mut(topic)
            .partitions
            .push_back(self.states.share(registration));
        self.partition_count += 1;
        if leaderless {
            self.leaderless.insert(id);
        }
        Ok(())
    }

    fn apply_partition_change(&mut self, record: &proto::PartitionChange) -> Result<(), ReplayError> {
        let id = partition_from(&record.topic_id, record.index)?;
        let topic_id = id.topic_id;
        let topic = self
            .topics
            .get_mut(&topic_id)
            .ok_or(ReplayError::UnknownTopic(topic_id))?;
        let at = usize::try_from(record.index).map_err(|_| ReplayError::UnknownPartition(id))?;
        // Change a copy, so that the image keeps the original partition if the record is refused.
        let mut changed = topic
            .partitions
            .get(at)
            .ok_or(ReplayError::UnknownPartition(id))?
            .as_ref()
            .clone();
        let before = record.replicas.is_some().then(|| changed.replicas.clone());
        changed.apply(record)?;
        self.balancer.on_partition_change(record);
        if let Some(before) = before {
            count_preferred(&mut self.preferred_of, &before, -1);
            count_preferred(&mut self.preferred_of, &changed.replicas, 1);
            for replica in before.iter().filter(|replica| !changed.replicas.contains(replica)) {
                unindex(&mut self.replicas_of, *replica, id);
            }
            for replica in &changed.replicas {
                self.replicas_of.entry(*replica).or_default().insert(id);
            }
        }
        if changed.leader.is_none() {
            self.leaderless.insert(id);
        } else if !self.leaderless.is_empty() {
            self.leaderless.remove(&id);
        }
        Arc::make_mut(topic).partitions.set(at, self.states.share(changed));
        Ok(())
    }

    fn apply_remove_topic(&mut self, record: &proto::RemoveTopic) -> Result<(), ReplayError> {
        let topic_id = TopicId(uuid_from(&record.topic_id)?);
        self.remove_topic(topic_id)?;
        // Below this level, the image must equal that of release 0.2.
        if self.level >= Level::KEEP_AND_HEAL {
            self.history.add_deleted(topic_id);
        }
        Ok(())
    }

    pub(super) fn remove_topic(&mut self, topic_id: TopicId) -> Result<(), ReplayError> {
        let topic = self
            .topics
            .remove(&topic_id)
            .ok_or(ReplayError::UnknownTopic(topic_id))?;
        self.names.remove(&topic.name);
        self.history.forget_origin(topic_id);
        self.remove_mirror_topic(&topic);
        self.balancer.forget_topic(topic_id);
        if let Some(collision) = collision_name(&topic.name)
            && self.collision_names.get(&collision) == Some(&topic_id)
        {
            self.collision_names.remove(&collision);
        }
        self.configs.remove(&ConfigResource::Topic(topic.name.clone()));
        for (id, registration) in topic.partitions_with_ids() {
            count_preferred(&mut self.preferred_of, &registration.replicas, -1);
            for replica in &registration.replicas {
                unindex(&mut self.replicas_of, *replica, id);
            }
            self.leaderless.remove(&id);
        }
        self.partition_count = self.partition_count.saturating_sub(topic.partitions.len());
        Ok(())
    }

    fn apply_config(&mut self, record: &proto::Config) -> Result<(), ReplayError> {
        let resource = ConfigResource::from_wire(record.resource_type(), &record.resource_name)
            .ok_or(ReplayError::UnknownResource(record.resource_type))?;
        if let Some(value) = &record.value {
            Arc::make_mut(self.configs.entry(resource).or_default()).insert(record.key.clone(), value.clone());
        } else if let Some(map) = self.configs.get_mut(&resource) {
            Arc::make_mut(map).remove(&record.key);
            if map.is_empty() {
                self.configs.remove(&resource);
            }
        }
        Ok(())
    }

    fn apply_producer_ids(&mut self, record: &proto::ProducerIds) -> Result<(), ReplayError> {
        if record.next_producer_id < self.next_producer_id.0 {
            return Err(ReplayError::ProducerId {
                present: self.next_producer_id.0,
                record: record.next_producer_id,
            });
        }
        self.next_producer_id = ProducerId(record.next_producer_id);
        Ok(())
    }

    fn apply_cluster_level(&mut self, level: Level) -> Result<(), ReplayError> {
        // Refuse only a format level that is too new for this release. An older level is accepted, because every
        // release must be able to replay the records of earlier levels.
        Release::current().check(level.max(Level::NEWEST))?;
        self.level = self.level.max(level);
        Ok(())
    }

    fn apply_feature_level(&mut self, record: &proto::FeatureLevel) -> Result<(), ReplayError> {
        let level = u16::try_from(record.level).map_err(|_| ReplayError::InvalidFeatureLevel(record.level))?;
        // Store level 0, too. It disables the feature, whereas a feature without a stored level uses its default.
        self.features.insert(record.name.clone(), level);
        Ok(())
    }
}

fn count_preferred(preferred_of: &mut imbl::OrdMap<BrokerId, usize>, replicas: &[BrokerId], change: isize) {
    let Some(preferred) = replicas.first() else { return };
    let count = preferred_of.entry(*preferred).or_default();
    *count = count.saturating_add_signed(change);
    if *count == 0 {
        preferred_of.remove(preferred);
    }
}

fn unindex(replicas_of: &mut imbl::OrdMap<BrokerId, PartitionSet>, replica: BrokerId, id: TopicIdPartition) {
    if let Some(ids) = replicas_of.get_mut(&replica) {
        ids.remove(id);
        if ids.is_empty() {
            replicas_of.remove(&replica);
        }
    }
}
