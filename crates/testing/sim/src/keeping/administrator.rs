//! The administrator's requests.

use std::time::Duration;

use types::{ErrorCode, Offset, PartitionIndex};
use wire::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use wire::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use wire::messages::create_partitions_request::CreatePartitionsTopic;
use wire::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig};
use wire::messages::delete_topics_request::DeleteTopicState;
use wire::messages::{
    AlterPartitionReassignmentsRequest, AlterReplicaLogDirsRequest, BrokerId, CreatePartitionsRequest,
    CreateTopicsRequest, DeleteTopicsRequest, TopicName,
};

use super::ledger::SharedLedger;
use crate::clients::{CREATE_MS, Client, configuration, deletion};
use crate::fabric::NodeId;

const ANSWER: Duration = Duration::from_millis(CREATE_MS.unsigned_abs() as u64 + 1_500);
/// The resource type of topics in IncrementalAlterConfigs.
const TOPIC_RESOURCE: i8 = 2;

/// Topic configs, as keys and values.
pub(crate) type Configs = &'static [(&'static str, &'static str)];

/// A change to a topic. The numbers are partitions, unless a variant says otherwise.
#[derive(Debug, Clone)]
pub(crate) enum Action {
    /// Creates the topic with these replicas for each partition.
    Create(Vec<Vec<NodeId>>, Configs),
    Delete,
    /// Raises the number of partitions to this count.
    AddPartitions(i32),
    /// Deletes the records below the offset. The request must go to the leader.
    DeleteRecords(i32, Offset),
    /// Assigns other replicas. `None` cancels a reassignment.
    Reassign(i32, Option<Vec<NodeId>>),
    /// Moves the replica of the request's broker to this log directory.
    Move(i32, &'static str),
    Configure(Configs),
}

impl Action {
    /// The action's name in the run's statistics.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::Create(..) => "created topic",
            Self::Delete => "deleted topic",
            Self::AddPartitions(_) => "new partition",
            Self::DeleteRecords(..) => "DeleteRecords",
            Self::Reassign(_, Some(_)) => "reassignment",
            Self::Reassign(_, None) => "cancelled reassignment",
            Self::Move(..) => "move between directories",
            Self::Configure(_) => "changed config",
        }
    }
}

#[derive(Debug)]
pub(crate) struct Administrator {
    pub(crate) client: Client,
    pub(super) ledger: SharedLedger,
}

impl Administrator {
    /// An administrator for another workload.
    pub(crate) fn without_ledger(client: Client) -> Self {
        let ledger = SharedLedger::default();
        Self { client, ledger }
    }

    /// Sends one request to `node`. Returns whether the change is confirmed.
    pub(crate) async fn act(&mut self, node: NodeId, topic: &str, action: &Action) -> bool {
        let deleted = match action {
            Action::Delete => Some(None),
            Action::DeleteRecords(partition, below) => Some(Some((PartitionIndex(*partition), *below))),
            _ => None,
        };
        if let Some(below) = deleted {
            self.ledger.lock().proofs.on_deletion(topic, below);
        }
        let code = self.send(node, TopicName(topic.to_owned().into()), action).await;
        let code = code.map(ErrorCode::from_code);
        tracing::info!(node, topic, ?action, ?code, "the administrator has acted");
        if let (Action::DeleteRecords(partition, below), Some(ErrorCode::None)) = (action, code)
            && !self.ledger.lock().may_be_replaced(topic)
        {
            self.client.clients.history.deleted(topic, *partition, *below);
        }
        matches!(code, Some(ErrorCode::None | ErrorCode::TopicAlreadyExists))
    }

    async fn send(&mut self, node: NodeId, name: TopicName, action: &Action) -> Option<i16> {
        let client = &mut self.client;
        match action {
            Action::Create(replicas, configs) => {
                let request = creation(name, replicas, configs);
                let response = client.call(node, 7, &request, ANSWER).await.ok()?;
                Some(response.topics.first()?.error_code)
            }
            Action::Delete => {
                let request = DeleteTopicsRequest::default()
                    .with_topics(vec![DeleteTopicState::default().with_name(Some(name))])
                    .with_timeout_ms(CREATE_MS);
                let response = client.call(node, 6, &request, ANSWER).await.ok()?;
                Some(response.responses.first()?.error_code)
            }
            Action::AddPartitions(count) => {
                let topic = CreatePartitionsTopic::default()
                    .with_name(name)
                    .with_count(*count)
                    .with_assignments(None);
                let request = CreatePartitionsRequest::default()
                    .with_topics(vec![topic])
                    .with_timeout_ms(CREATE_MS);
                let response = client.call(node, 3, &request, ANSWER).await.ok()?;
                Some(response.results.first()?.error_code)
            }
            Action::DeleteRecords(partition, below) => {
                let request = deletion(name, *partition, *below);
                let response = client.call(node, 2, &request, ANSWER).await.ok()?;
                Some(response.topics.first()?.partitions.first()?.error_code)
            }
            Action::Reassign(partition, replicas) => {
                let partition = ReassignablePartition::default()
                    .with_partition_index(*partition)
                    .with_replicas(replicas.as_deref().map(broker_ids));
                let topic = ReassignableTopic::default()
                    .with_name(name)
                    .with_partitions(vec![partition]);
                let request = AlterPartitionReassignmentsRequest::default()
                    .with_topics(vec![topic])
                    .with_timeout_ms(CREATE_MS);
                let response = client.call(node, 0, &request, ANSWER).await.ok()?;
                Some(response.responses.first()?.partitions.first()?.error_code)
            }
            Action::Move(partition, path) => {
                let topic = AlterReplicaLogDirTopic::default()
                    .with_name(name)
                    .with_partitions(vec![*partition]);
                let directory = AlterReplicaLogDir::default()
                    .with_path((*path).into())
                    .with_topics(vec![topic]);
                let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![directory]);
                let response = client.call(node, 2, &request, ANSWER).await.ok()?;
                Some(response.results.first()?.partitions.first()?.error_code)
            }
            Action::Configure(configs) => {
                let request = configuration(TOPIC_RESOURCE, name.0, configs);
                let response = client.call(node, 1, &request, ANSWER).await.ok()?;
                Some(response.responses.first()?.error_code)
            }
        }
    }
}

fn creation(name: TopicName, replicas: &[Vec<NodeId>], configs: Configs) -> CreateTopicsRequest {
    let assignments = (0..).zip(replicas).map(|(partition, replicas)| {
        CreatableReplicaAssignment::default()
            .with_partition_index(partition)
            .with_broker_ids(broker_ids(replicas))
    });
    let configs = configs.iter().map(|(key, value)| {
        CreatableTopicConfig::default()
            .with_name((*key).into())
            .with_value(Some((*value).into()))
    });
    let topic = CreatableTopic::default()
        .with_name(name)
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_assignments(assignments.collect())
        .with_configs(configs.collect());
    CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(CREATE_MS)
}

fn broker_ids(nodes: &[NodeId]) -> Vec<BrokerId> {
    nodes.iter().copied().map(BrokerId).collect()
}
