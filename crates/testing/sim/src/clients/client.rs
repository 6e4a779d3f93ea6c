//! One client: its connections and its metadata.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::time::sleep;
use types::{ErrorCode, Uuid};
use wire::messages::metadata_request::MetadataRequestTopic;
use wire::messages::{MetadataRequest, MetadataResponse, TopicName};
use wire::protocol::{Encodable, Request, StrBytes};

use super::connection::{Connection, Gone};
use super::{Clients, TOPIC};
use crate::fabric::NodeId;

/// The timeout of a connection attempt.
const CONNECT: Duration = Duration::from_millis(1_000);
/// Timeout of requests that the broker answers at once.
const ANSWER: Duration = Duration::from_millis(1_500);
/// Version of Metadata requests: the last one with both names and ids of topics.
const METADATA_VERSION: i16 = 12;

/// A partition's leader, as far as the client knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Leader {
    pub(crate) node: NodeId,
    pub(crate) epoch: i32,
}

/// A client with its connections and its metadata.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) clients: Clients,
    pub(crate) dice: StdRng,
    connections: BTreeMap<NodeId, Arc<Connection>>,
    leaders: BTreeMap<i32, Leader>,
    topic_id: Option<Uuid>,
    brokers: Vec<NodeId>,
    failed_last: Option<NodeId>,
}

impl Client {
    pub(crate) fn new(clients: Clients, seed: u64) -> Self {
        Self {
            brokers: (clients.first_broker..=clients.nodes).collect(),
            clients,
            dice: StdRng::seed_from_u64(seed),
            connections: BTreeMap::new(),
            leaders: BTreeMap::new(),
            topic_id: None,
            failed_last: None,
        }
    }

    /// The topic's id, or `None` until a Metadata response has returned it.
    pub(crate) fn topic_id(&self) -> Option<Uuid> {
        self.topic_id
    }

    /// The partition's leader, as far as the client knows.
    pub(crate) fn leader(&self, partition: i32) -> Option<Leader> {
        self.leaders.get(&partition).copied()
    }

    /// Partitions of the topic, as far as the client knows.
    pub(crate) fn partitions(&self) -> Vec<i32> {
        self.leaders.keys().copied().collect()
    }

    /// A random broker from the metadata.
    pub(crate) fn any_broker(&mut self) -> NodeId {
        let mut at = self.dice.random_range(0..self.brokers.len().max(1));
        if self.clients.avoid_failed_broker && self.brokers.get(at).is_some_and(|it| Some(*it) == self.failed_last) {
            at = (at + 1) % self.brokers.len();
        }
        self.brokers.get(at).copied().unwrap_or(1)
    }

    /// The open connection to a broker, or a new one.
    pub(crate) async fn connection(&mut self, node: NodeId) -> Result<Arc<Connection>, Gone> {
        if let Some(connection) = self.connections.get(&node).filter(|open| !open.is_closed()) {
            return Ok(Arc::clone(connection));
        }
        self.connections.remove(&node);
        let (link, wire) = self
            .clients
            .network
            .connect_client(node, CONNECT)
            .await
            .inspect_err(|_| self.failed_last = Some(node))
            .map_err(|_| Gone)?;
        let connection = Arc::new(Connection::new(link, wire, node, self.clients.history.clone()));
        self.connections.insert(node, Arc::clone(&connection));
        Ok(connection)
    }

    /// Closes a connection that failed.
    pub(crate) fn drop_connection(&mut self, node: NodeId) {
        self.failed_last = Some(node);
        self.connections.remove(&node);
    }

    /// Sends one request and returns its response. A connection that fails is closed.
    pub(crate) async fn call<R: Request + Encodable>(
        &mut self,
        node: NodeId,
        version: i16,
        request: &R,
        within: Duration,
    ) -> Result<R::Response, Gone> {
        let connection = self.connection(node).await?;
        let answer = match connection.send(version, request).await {
            Ok(due) => due.answer(within).await,
            Err(gone) => Err(gone),
        };
        if answer.is_err() {
            self.drop_connection(node);
        }
        answer
    }

    /// Asks a random broker for the topic's metadata.
    pub(crate) async fn refresh(&mut self) {
        let node = self.any_broker();
        let topic = MetadataRequestTopic::default().with_name(Some(TopicName(StrBytes::from_static_str(TOPIC))));
        let request = MetadataRequest::default()
            .with_topics(Some(vec![topic]))
            .with_allow_auto_topic_creation(false);
        if let Ok(answer) = self.call(node, METADATA_VERSION, &request, ANSWER).await {
            self.learn(node, &answer);
        }
    }

    fn learn(&mut self, node: NodeId, answer: &MetadataResponse) {
        if answer.brokers.is_empty() {
            // A response without brokers is a violation: librdkafka would forget all brokers and never reconnect
            // (LISTEN-1).
            self.clients
                .history
                .odd("LISTEN-1", format!("node {node}'s metadata names no broker"));
            return;
        }
        self.brokers = answer.brokers.iter().map(|broker| broker.node_id.0).collect();
        for topic in &answer.topics {
            match ErrorCode::from_code(topic.error_code) {
                ErrorCode::None => {}
                // The broker doesn't know the topic yet.
                ErrorCode::UnknownTopicOrPartition | ErrorCode::LeaderNotAvailable => continue,
                other => {
                    self.clients
                        .history
                        .odd("META", format!("node {node} answered Metadata with {other}"));
                    continue;
                }
            }
            self.topic_id = Some(topic.topic_id);
            for partition in &topic.partitions {
                let known = self.leaders.get(&partition.partition_index).copied();
                // Ignore stale metadata: the client already knows a newer leader epoch.
                if known.is_some_and(|known| known.epoch > partition.leader_epoch) {
                    continue;
                }
                let leader = Leader {
                    node: partition.leader_id.0,
                    epoch: partition.leader_epoch,
                };
                self.leaders.insert(partition.partition_index, leader);
            }
        }
    }

    /// Waits before the next attempt.
    pub(crate) async fn back_off(&mut self) {
        let ms = self.dice.random_range(5..60);
        sleep(Duration::from_millis(ms)).await;
    }

    /// Waits for a random time from this range of milliseconds.
    pub(crate) async fn rest(&mut self, ms: std::ops::Range<u64>) {
        let ms = self.dice.random_range(ms);
        sleep(Duration::from_millis(ms)).await;
    }

    /// Returns the leader of a partition. If the client knows no leader, it first refreshes its metadata once.
    pub(crate) async fn find_leader(&mut self, partition: i32) -> Option<Leader> {
        if let Some(leader) = self.leader(partition).filter(|leader| leader.node > 0) {
            return Some(leader);
        }
        self.refresh().await;
        self.leader(partition).filter(|leader| leader.node > 0)
    }
}
