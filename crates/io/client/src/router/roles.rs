//! Finds the leader of a partition and the coordinator of a key, and lists the errors after which a caller looks again.

use std::time::Duration;

use futures::future::BoxFuture;
use types::ErrorCode;
use wire::messages::find_coordinator_response::Coordinator;
use wire::messages::{FindCoordinatorRequest, MetadataResponse};

use super::Router;
use crate::{ApiRange, Call, ClientError, TopicPartition, host_port, leaders, str_bytes};

/// The pause before a request is repeated. It is Kafka's default of `retry.backoff.ms`.
pub const BACKOFF: Duration = Duration::from_millis(100);

/// The errors of a leader change, or of replicas that are catching up.
pub const LEADER_CHANGES: [ErrorCode; 10] = [
    ErrorCode::LeaderNotAvailable,
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::UnknownTopicOrPartition,
    ErrorCode::ReplicaNotAvailable,
    ErrorCode::OffsetNotAvailable,
    ErrorCode::RequestTimedOut,
    ErrorCode::NetworkException,
    ErrorCode::KafkaStorageError,
    ErrorCode::NotEnoughReplicas,
    ErrorCode::NotEnoughReplicasAfterAppend,
];

/// The errors of a coordinator that loads, has moved, or completes a transaction.
pub const COORDINATOR_CHANGES: [ErrorCode; 4] = [
    ErrorCode::CoordinatorLoadInProgress,
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::NotCoordinator,
    ErrorCode::ConcurrentTransactions,
];

/// The first version of FindCoordinator with a list of keys. Kafka 2.8 doesn't have it.
const VERSION_WITH_LIST: i16 = 4;

/// The key types of FindCoordinator.
#[derive(Debug, Clone, Copy)]
pub enum KeyType {
    /// A group id.
    Group = 0,
    /// A transactional id.
    Transaction = 1,
}

/// Asks for the coordinator of one key, from Kafka 3.0 on.
pub fn coordinator_request(key_type: KeyType, key: &str) -> FindCoordinatorRequest {
    FindCoordinatorRequest::default()
        .with_key_type(key_type as i8)
        .with_coordinator_keys(vec![str_bytes(key)])
}

impl Router {
    /// Remembers the leaders in a response. Those of other topics stay.
    pub fn add_leaders(&self, metadata: &MetadataResponse) {
        self.state.lock().leaders.extend(leaders(metadata));
    }

    /// The leader of a known partition, or -1 if it has none.
    pub fn leader(&self, place: &TopicPartition) -> Option<i32> {
        self.state.lock().leaders.get(place).copied()
    }

    /// The known partitions of a topic.
    pub fn partitions(&self, topic: &str) -> Vec<TopicPartition> {
        let state = self.state.lock();
        state.leaders.keys().filter(|place| place.0 == topic).cloned().collect()
    }

    /// Asks the broker at `address` for a key's coordinator, which becomes a known broker. The caller checks the error code.
    pub fn coordinator<'a>(
        &'a self,
        address: &'a str,
        key_type: KeyType,
        key: &'a str,
    ) -> BoxFuture<'a, Result<Option<Coordinator>, ClientError>> {
        Box::pin(async move {
            let version = ApiRange::of::<FindCoordinatorRequest>(i16::MAX).newest_in(&self.ranges(address).await?);
            let (mut request, has_list) = (coordinator_request(key_type, key), version >= Some(VERSION_WITH_LIST));
            if !has_list {
                request.key = request.coordinator_keys.pop().unwrap_or_default();
            }
            let reply = self.send(address, Call::new(&request, i16::MAX), self.timeout).await?;
            let response = reply.decode::<FindCoordinatorRequest>()?;
            let single = Coordinator::default()
                .with_node_id(response.node_id)
                .with_host(response.host)
                .with_port(response.port)
                .with_error_code(response.error_code)
                .with_error_message(response.error_message);
            let found = response
                .coordinators
                .into_iter()
                .next()
                .or((!has_list).then_some(single));
            if let Some(found) = found.as_ref().filter(|found| found.error_code == 0) {
                let address = host_port(&found.host, found.port);
                self.state.lock().brokers.insert(found.node_id.0, address);
            }
            Ok(found)
        })
    }
}
