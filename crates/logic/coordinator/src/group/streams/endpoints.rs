//! Which instance of the application has which partitions. Interactive queries use this to find the instance that
//! holds a key.

use std::collections::{BTreeMap, BTreeSet};

use types::{PartitionIndex, TopicName};

use super::{ConfiguredTopology, Endpoint, Role, Task};

/// Partitions of input topics.
pub type InputPartitions = BTreeMap<TopicName, BTreeSet<PartitionIndex>>;

/// The partitions whose state one instance serves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndpointPartitions {
    /// The instance's address.
    pub endpoint: Endpoint,
    /// The input partitions of its active tasks.
    pub active: InputPartitions,
    /// The input partitions of its standby tasks.
    pub standby: InputPartitions,
}

impl EndpointPartitions {
    /// One entry for each endpoint, with the partitions of all its members. Kafka Streams 4.3 keeps only the last entry
    /// of an endpoint, so an entry for each member would hide the partitions of an instance's other threads.
    pub(crate) fn list<'a>(
        tasks: impl IntoIterator<Item = (&'a Endpoint, impl IntoIterator<Item = &'a Task>)>,
        topology: &ConfiguredTopology,
    ) -> Vec<Self> {
        let mut entries = BTreeMap::new();
        for (endpoint, tasks) in tasks {
            let entry = entries.entry(endpoint).or_insert_with(|| Self {
                endpoint: endpoint.clone(),
                active: InputPartitions::new(),
                standby: InputPartitions::new(),
            });
            tasks.into_iter().for_each(|task| entry.add(task, topology));
        }
        entries.into_values().collect()
    }

    fn add(&mut self, task: &Task, topology: &ConfiguredTopology) {
        let partitions = match task.role {
            Role::Active => &mut self.active,
            Role::Standby | Role::Warmup => &mut self.standby,
        };
        let subtopology = topology.subtopologies.get(&task.id.subtopology);
        let inputs = subtopology.into_iter().flat_map(|subtopology| &subtopology.inputs);
        // An input topic may have fewer partitions than its subtopology has tasks.
        for (topic, _) in inputs.filter(|(_, count)| task.id.partition.0 < **count) {
            partitions.entry(topic.clone()).or_default().insert(task.id.partition);
        }
    }
}

/// The list that the members were last told, with its epoch. It isn't durable.
///
/// A member gets the list when it sends another epoch. So an epoch must never stand for two lists, not even after a
/// change of the coordinator. Epoch 0 stands for the first list of a new group. A member sends 0 before it knows any
/// list, so its first heartbeat brings the list in any case.
#[derive(Debug, Clone, Default)]
pub(crate) struct PublishedEndpoints {
    pub(crate) epoch: i32,
    pub(crate) list: Vec<EndpointPartitions>,
    /// Earlier coordinators may have used the epochs up to this one.
    pub(crate) used_epochs: i32,
    /// Whether `list` still follows from the group's records and the cluster's topics.
    pub(crate) is_current: bool,
    has_published: bool,
}

impl PublishedEndpoints {
    /// Replaces the list. The epoch rises if the list has changed.
    pub(crate) fn publish(&mut self, list: Vec<EndpointPartitions>) {
        if list != self.list && (self.has_published || self.used_epochs > 0) {
            self.epoch = self.epoch.max(self.used_epochs).checked_add(1).unwrap_or(1);
        }
        self.list = list;
        self.has_published = true;
        self.is_current = true;
    }
}
