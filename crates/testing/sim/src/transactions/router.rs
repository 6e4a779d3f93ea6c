//! Sends a request to its leader or coordinator, and retries after the errors that Kafka's clients retry.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::MutexGuard;
use rand::RngExt;
use types::ErrorCode;
use wire::messages::metadata_request::MetadataRequestTopic;
use wire::messages::{FindCoordinatorRequest, MetadataRequest, TopicName};
use wire::protocol::{Encodable, Request};

use super::ledger::{Ledger, Place};
use crate::clients::{Client, Clients, GROUP};
use crate::epochs::Exchange;
use crate::fabric::NodeId;

/// The request timeout. It is shorter than many faults, so clients retry and brokers receive delayed duplicates of
/// requests.
pub(super) const ANSWER: Duration = Duration::from_millis(500);
const METADATA_VERSION: i16 = 12;
const FIND_VERSION: i16 = 3;

/// The receiver of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Target {
    Leader(Place),
    /// The coordinator of a transactional id.
    Coordinator(&'static str),
    /// The coordinator of the workload's group.
    Group,
    /// The coordinator of this group.
    OtherGroup(&'static str),
}

/// A client that looks up and caches partition leaders and coordinators.
#[derive(Debug)]
pub(crate) struct Router {
    pub(crate) client: Client,
    nodes: BTreeMap<Target, NodeId>,
    /// Further errors that the caller handles itself.
    expected: &'static [ErrorCode],
}

impl Router {
    pub(crate) fn new(clients: Clients, seed: u64) -> Self {
        Self {
            client: Client::new(clients, seed),
            nodes: BTreeMap::new(),
            expected: &[],
        }
    }

    /// Makes requests return these errors, which would otherwise fail the run.
    pub(crate) fn expecting(self, expected: &'static [ErrorCode]) -> Self {
        Self { expected, ..self }
    }

    /// A client with the same metadata, and connections of its own.
    pub(super) fn another(&mut self) -> Self {
        Self {
            nodes: self.nodes.clone(),
            ..Self::new(self.client.clients.clone(), self.client.dice.random())
        }
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.client.clients.ledger.lock()
    }

    pub(super) fn one_in(&mut self, cases: u32) -> bool {
        self.client.dice.random_ratio(1, cases)
    }

    /// Fails the run because of a response that a correct cluster never gives.
    pub(crate) fn odd(&self, what: String) {
        self.client.clients.history.odd("FAULT", what);
    }

    /// Repeats a request until it succeeds, or fails with an error that ends the transaction.
    pub(crate) async fn ask<R: Request + Encodable>(
        &mut self,
        target: Target,
        version: i16,
        request: &R,
        code_of: fn(&R::Response) -> Option<i16>,
    ) -> Result<R::Response, ErrorCode> {
        loop {
            if let Some((_, answer)) = self.attempt(target, version, request, code_of).await {
                return answer;
            }
        }
    }

    /// Sends a request once, and returns the exchange and its final answer. If the request must be repeated, waits for
    /// a moment and returns `None`.
    pub(crate) async fn attempt<R: Request + Encodable>(
        &mut self,
        target: Target,
        version: i16,
        request: &R,
        code_of: fn(&R::Response) -> Option<i16>,
    ) -> Option<(Exchange, Result<R::Response, ErrorCode>)> {
        let sent_ms = self.client.clients.now_ms();
        if let Some(node) = self.find(target).await {
            if let Ok(response) = self.client.call(node, version, request, ANSWER).await {
                let code = ErrorCode::from_code(code_of(&response).unwrap_or(-1));
                tracing::debug!(now = ?self.client.clients.network.now(), ?target, node, api = R::KEY, version, %code, "response");
                let ended_ms = self.client.clients.now_ms();
                let exchange = Exchange {
                    node,
                    sent_ms,
                    ended_ms,
                };
                match code {
                    ErrorCode::None => return Some((exchange, Ok(response))),
                    ErrorCode::ProducerFenced
                    | ErrorCode::InvalidProducerEpoch
                    | ErrorCode::InvalidTxnState
                    | ErrorCode::TransactionAbortable
                    | ErrorCode::OutOfOrderSequenceNumber
                    | ErrorCode::UnstableOffsetCommit => return Some((exchange, Err(code))),
                    ErrorCode::PolicyViolation if self.client.clients.accepts_policy_refusal() => {
                        return Some((exchange, Err(code)));
                    }
                    _ if self.expected.contains(&code) => return Some((exchange, Err(code))),
                    ErrorCode::ConcurrentTransactions
                    | ErrorCode::CoordinatorLoadInProgress
                    | ErrorCode::CoordinatorNotAvailable
                    | ErrorCode::NotCoordinator
                    | ErrorCode::NotLeaderOrFollower
                    | ErrorCode::LeaderNotAvailable
                    | ErrorCode::NotEnoughReplicas
                    | ErrorCode::NotEnoughReplicasAfterAppend
                    | ErrorCode::UnknownTopicOrPartition
                    | ErrorCode::RequestTimedOut
                    | ErrorCode::KafkaStorageError => {}
                    _ => self.odd(format!("node {node} answered API {} v{version} with {code}", R::KEY)),
                }
            }
            self.nodes.remove(&target);
        }
        self.client.rest(10..120).await;
        None
    }

    pub(crate) async fn find(&mut self, target: Target) -> Option<NodeId> {
        if let Some(node) = self.nodes.get(&target) {
            return Some(*node);
        }
        let found = match target {
            Target::Leader(place) => self.find_leader(place).await,
            Target::Coordinator(id) => self.find_coordinator(1, id).await,
            Target::Group => self.find_coordinator(0, GROUP).await,
            Target::OtherGroup(group) => self.find_coordinator(0, group).await,
        };
        let node = found.filter(|node| *node > 0)?;
        self.nodes.insert(target, node);
        Some(node)
    }

    async fn find_leader(&mut self, place: Place) -> Option<NodeId> {
        let topic = MetadataRequestTopic::default().with_name(Some(TopicName(place.topic().into())));
        let request = MetadataRequest::default()
            .with_topics(Some(vec![topic]))
            .with_allow_auto_topic_creation(false);
        let node = self.client.any_broker();
        let response = self.client.call(node, METADATA_VERSION, &request, ANSWER).await.ok()?;
        let mut partitions = response.topics.first()?.partitions.iter();
        Some(
            partitions
                .find(|partition| partition.partition_index == place.index())?
                .leader_id
                .0,
        )
    }

    async fn find_coordinator(&mut self, key_type: i8, key: &'static str) -> Option<NodeId> {
        let request = FindCoordinatorRequest::default()
            .with_key_type(key_type)
            .with_key(key.into());
        let node = self.client.any_broker();
        let response = self.client.call(node, FIND_VERSION, &request, ANSWER).await.ok()?;
        (response.error_code == 0).then_some(response.node_id.0)
    }
}
