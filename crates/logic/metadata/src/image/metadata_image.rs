//! `MetadataImage`, the cluster's metadata in memory, and its lookup methods.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use types::{BrokerEpoch, BrokerId, ClusterId, MetadataOffset, ProducerId, TopicId, TopicIdPartition, TopicName};

use super::balancer::BalancerImage;
use super::history::History;
use super::mirrors::MirrorsImage;
use super::partition_set::PartitionSet;
use super::security::SecurityImage;
use super::shared_states::SharedStates;
use super::{BrokerRegistration, ConfigMap, ConfigResource, PartitionRegistration, QuotaEntity, QuotaMap, TopicImage};
use crate::audit::Outbox;
use crate::events::EventList;
use crate::levels::Level;

static NO_CONFIGS: ConfigMap = BTreeMap::new();

/// The cluster's metadata, as of one offset of the metadata log.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct MetadataImage {
    pub(super) offset: MetadataOffset,
    pub(super) cluster_id: Option<ClusterId>,
    pub(super) level: Level,
    pub(super) brokers: OrdMap<BrokerId, Arc<BrokerRegistration>>,
    pub(super) topics: OrdMap<TopicId, Arc<TopicImage>>,
    pub(super) names: OrdMap<TopicName, TopicId>,
    /// Topics whose names contain `.` or `_`, keyed by the name with each `.` replaced by `_`. The map is used to
    /// detect a new topic whose metric names would collide with those of an existing topic.
    pub(super) collision_names: OrdMap<TopicName, TopicId>,
    pub(super) replicas_of: OrdMap<BrokerId, PartitionSet>,
    /// The number of partitions whose first replica is on the broker. No entry is 0.
    pub(super) preferred_of: OrdMap<BrokerId, usize>,
    pub(super) leaderless: OrdSet<TopicIdPartition>,
    pub(super) partition_count: usize,
    pub(super) states: SharedStates,
    pub(super) configs: OrdMap<ConfigResource, Arc<ConfigMap>>,
    pub(super) next_producer_id: ProducerId,
    pub(super) schema_ids: crate::proto::SchemaIds,
    pub(super) features: OrdMap<String, u16>,
    pub(super) quotas: OrdMap<QuotaEntity, Arc<QuotaMap>>,
    pub(super) security: SecurityImage,
    pub(super) policies: super::policies::Policies,
    pub(super) history: History,
    pub(super) kept: super::kept::KeptTopics,
    pub(super) erasures: super::Erasures,
    pub(super) events: EventList,
    pub(super) audit: Outbox,
    pub(super) mirrors: MirrorsImage,
    pub(super) balancer: BalancerImage,
    pub(super) bucket: Option<Arc<crate::proto::BucketState>>,
}

impl fmt::Debug for MetadataImage {
    /// Prints the image as a list of metadata records, whose `Debug` output hides secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MetadataImage")
            .field("offset", &self.offset)
            .field("records", &Vec::from_iter(self.to_records()))
            .finish()
    }
}

impl MetadataImage {
    /// The metadata image before any record is replayed.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// The offset after the last applied record, which is also the number of records.
    #[must_use]
    pub fn offset(&self) -> MetadataOffset {
        self.offset
    }

    /// Whether two images of the same metadata log have the same topics with the same partitions. The check is cheap.
    /// It may return false although nothing differs, but never true if something does.
    #[must_use]
    pub fn has_same_topics(&self, other: &Self) -> bool {
        // A topic's partition count never shrinks. So if the topics and the total partition count are the same, each
        // topic has the same partitions.
        self.names.ptr_eq(&other.names) && self.partition_count == other.partition_count
    }

    /// The cluster's id; `None` if it has none yet.
    #[must_use]
    pub fn cluster_id(&self) -> Option<&ClusterId> {
        self.cluster_id.as_ref()
    }

    /// The cluster's format level. It decides which formats of records, calls and files the nodes may write.
    #[must_use]
    pub fn level(&self) -> Level {
        self.level
    }

    /// The cluster's recent events.
    #[must_use]
    pub fn events(&self) -> &EventList {
        &self.events
    }

    /// The state of the audit trail, and the records that its topic may not have yet.
    #[must_use]
    pub fn audit(&self) -> &Outbox {
        &self.audit
    }

    /// The restore that has created this cluster.
    #[must_use]
    pub fn restore(&self) -> Option<&crate::proto::Restore> {
        self.bucket()?.restore.as_ref()
    }

    /// Whether the metadata still lacks records of a restore point (RESTORE-1).
    #[must_use]
    pub fn is_restore_unfinished(&self) -> bool {
        self.restore().is_some_and(|restore| restore.is_unfinished)
    }

    /// A registered broker.
    #[must_use]
    pub fn broker(&self, id: BrokerId) -> Option<&Arc<BrokerRegistration>> {
        self.brokers.get(&id)
    }

    /// The registered brokers, ordered by id.
    pub fn brokers(&self) -> impl Iterator<Item = &Arc<BrokerRegistration>> {
        self.brokers.values()
    }

    /// Whether the broker can lead and join ISRs: registered, not fenced, not in controlled shutdown.
    #[must_use]
    pub fn is_active(&self, id: BrokerId) -> bool {
        self.brokers.get(&id).is_some_and(|broker| broker.is_active())
    }

    /// Whether the broker is registered, and isn't marked as unreachable (META-10).
    #[must_use]
    pub fn is_reachable(&self, id: BrokerId) -> bool {
        self.brokers.get(&id).is_some_and(|broker| !broker.unreachable)
    }

    /// Whether the partition exists and has a replica on the broker.
    pub(crate) fn has_replica(&self, id: TopicIdPartition, broker: BrokerId) -> bool {
        self.partition(id)
            .is_some_and(|partition| partition.replicas.contains(&broker))
    }

    /// Whether the broker's replica of the partition is in an offline log directory.
    #[must_use]
    pub fn is_replica_offline(&self, id: TopicIdPartition, broker: BrokerId) -> bool {
        self.brokers
            .get(&broker)
            .is_some_and(|broker| broker.offline_replicas.contains(&id))
    }

    /// Whether the broker's replica of the partition is in a full log directory, and accepts no records.
    #[must_use]
    pub fn is_replica_full(&self, id: TopicIdPartition, broker: BrokerId) -> bool {
        self.brokers
            .get(&broker)
            .is_some_and(|broker| broker.full_replicas.contains(&id))
    }

    /// Whether any replica is in a full log directory.
    #[must_use]
    pub fn has_full_replicas(&self) -> bool {
        self.brokers.values().any(|broker| !broker.full_replicas.is_empty())
    }

    /// Whether a full log directory keeps the replica from joining the ISR. Returns false if the replica is already in
    /// the ISR. Also returns false if all ISR members' directories are full, because the partition then gets no new
    /// records (META-11).
    #[must_use]
    pub fn is_too_full_to_join(&self, id: TopicIdPartition, broker: BrokerId) -> bool {
        let takes_writes = |partition: &Arc<PartitionRegistration>| {
            !partition.isr.contains(&broker) && partition.isr.iter().any(|member| !self.is_replica_full(id, *member))
        };
        self.is_replica_full(id, broker) && self.partition(id).is_some_and(takes_writes)
    }

    /// The broker epoch with which a leader can propose the replica for the ISR (KIP-841). `None` if the broker isn't
    /// active, or the replica's log directory is offline or too full for it to join.
    #[must_use]
    pub fn eligible_for_isr(&self, id: TopicIdPartition, broker: BrokerId) -> Option<BrokerEpoch> {
        let registration = self.brokers.get(&broker)?;
        let is_eligible =
            registration.is_active() && !self.is_replica_offline(id, broker) && !self.is_too_full_to_join(id, broker);
        is_eligible.then_some(registration.epoch)
    }

    /// Whether all replicas of the broker are in full log directories. This is an estimate, because a replica that was
    /// reassigned to another broker stays marked as full until this broker's next report.
    #[must_use]
    pub fn is_broker_full(&self, id: BrokerId) -> bool {
        let replicas = self.replicas_of.get(&id).map_or(0, PartitionSet::len);
        replicas > 0
            && self
                .brokers
                .get(&id)
                .is_some_and(|broker| broker.full_replicas.len() >= replicas)
    }

    /// A topic by name.
    #[must_use]
    pub fn topic(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.names.get(name).and_then(|id| self.topics.get(id))
    }

    /// A topic by id.
    #[must_use]
    pub fn topic_by_id(&self, id: TopicId) -> Option<&Arc<TopicImage>> {
        self.topics.get(&id)
    }

    /// The topics, ordered by name.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.names.values().filter_map(|id| self.topics.get(id))
    }

    /// The number of partitions of all topics.
    #[must_use]
    pub fn partition_count(&self) -> usize {
        self.partition_count
    }

    /// The number of replicas of all partitions.
    #[must_use]
    pub fn replica_count(&self) -> usize {
        self.replicas_of.values().map(PartitionSet::len).sum()
    }

    /// The number of replicas on the broker.
    #[must_use]
    pub fn replicas_on(&self, broker: BrokerId) -> usize {
        self.replicas_of.get(&broker).map_or(0, PartitionSet::len)
    }

    /// The number of partitions that have the broker as their preferred leader.
    #[must_use]
    pub fn preferred_on(&self, broker: BrokerId) -> usize {
        self.preferred_of.get(&broker).copied().unwrap_or(0)
    }

    /// An existing topic whose name differs from `name` only by having `.` in place of `_`, or the reverse.
    #[must_use]
    pub fn colliding_topic(&self, name: &TopicName) -> Option<&Arc<TopicImage>> {
        let found = self
            .collision_names
            .get(collision_name(name)?.as_str())
            .and_then(|id| self.topics.get(id))?;
        found.name.collides_with(name).then_some(found)
    }

    /// The state of a partition; `None` if it doesn't exist.
    #[must_use]
    pub fn partition(&self, id: TopicIdPartition) -> Option<&Arc<PartitionRegistration>> {
        self.topics
            .get(&id.topic_id)
            .and_then(|topic| topic.partition(id.partition))
    }

    /// The partitions with a replica on the broker, even if the broker isn't registered.
    pub fn partitions_of(&self, broker: BrokerId) -> impl Iterator<Item = TopicIdPartition> {
        self.replicas_of.get(&broker).into_iter().flat_map(PartitionSet::iter)
    }

    /// The partitions that the broker leads.
    pub fn partitions_led_by(&self, broker: BrokerId) -> impl Iterator<Item = TopicIdPartition> {
        self.partitions_of(broker).filter(move |id| {
            self.partition(*id)
                .is_some_and(|partition| partition.leader == Some(broker))
        })
    }

    /// The partitions without a leader.
    pub fn leaderless_partitions(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.leaderless.iter().copied()
    }

    /// The dynamic configuration of a resource, empty if there is none.
    #[must_use]
    pub fn config(&self, resource: &ConfigResource) -> &ConfigMap {
        self.configs.get(resource).map_or(&NO_CONFIGS, |map| map)
    }

    /// All resources with dynamic configuration.
    pub fn configs(&self) -> impl Iterator<Item = (&ConfigResource, &ConfigMap)> {
        self.configs.iter().map(|(resource, map)| (resource, &**map))
    }

    /// The configurations of the client metrics subscriptions (KIP-714).
    pub fn client_metrics(&self) -> impl Iterator<Item = &Arc<ConfigMap>> {
        let from = ConfigResource::ClientMetrics(String::new());
        let range = self.configs.range(from..);
        range
            .take_while(|(resource, _)| matches!(resource, ConfigResource::ClientMetrics(_)))
            .map(|(_, map)| map)
    }

    /// The dynamic configuration of a topic, without defaults.
    #[must_use]
    pub fn topic_config(&self, name: &TopicName) -> &ConfigMap {
        self.config(&ConfigResource::Topic(name.clone()))
    }

    /// The dynamic configuration of one broker. With `None`, returns the cluster-wide defaults.
    #[must_use]
    pub fn broker_config(&self, broker: Option<BrokerId>) -> &ConfigMap {
        self.config(&broker.map_or(ConfigResource::DefaultBroker, ConfigResource::Broker))
    }

    /// The first producer id that isn't allocated to a broker.
    #[must_use]
    pub fn next_producer_id(&self) -> ProducerId {
        self.next_producer_id
    }

    /// What is known about the schema registry's ids apart from its topic.
    #[must_use]
    pub fn schema_ids(&self) -> crate::proto::SchemaIds {
        self.schema_ids
    }

    /// The finalized level of a feature, if it was ever set; 0 means disabled.
    #[must_use]
    pub fn finalized_level(&self, name: &str) -> Option<u16> {
        self.features.get(name).copied()
    }

    /// The finalized features.
    pub fn features(&self) -> impl Iterator<Item = (&str, u16)> {
        self.features.iter().map(|(name, level)| (name.as_str(), *level))
    }
}

/// The topic name with each `.` replaced by `_`, to detect collisions. `None` if the name has neither character.
pub(super) fn collision_name(name: &TopicName) -> Option<TopicName> {
    name.as_str()
        .contains(['.', '_'])
        .then(|| TopicName::new(&name.as_str().replace('.', "_")))
}
