//! The input of every API handler: the broker's state and the request.

use std::sync::Arc;

use access::StandardAuthorizer;
use bytes::Bytes;
use config::ServerConfig;
use coordinators::{GroupCoordinator, TransactionCalls};
use login::{Images, NodeSecurity};
use mirroring::Mirrors;
use queues::{ShareGroups, ShareLeaders, SharePartitions, ShareStateClient};
use replicas::{BrokerShared, ControllerClient, FaultSink, LogReader, MetadataPublisher, ReplicaManager, SessionState};
use tiering::Tier;
use tokio::sync::watch;
use types::NewUuid;
use wire::RequestHeader;

use crate::apis::ApiState;
use crate::clients::{ClientConnection, ClientQuotas, ClientTelemetry, Departures};
use crate::metrics::BrokerMetrics;

/// The parts of a running broker that API handlers use.
#[derive(Debug)]
pub struct BrokerContext {
    /// The node's configuration.
    pub config: Arc<ServerConfig>,
    /// The broker's identity, clock and metadata image.
    pub shared: Arc<BrokerShared>,
    /// The broker's metrics.
    pub metrics: Arc<BrokerMetrics>,
    /// Decides what clients may do. `None`: every client may do everything.
    pub authorizer: Option<StandardAuthorizer>,
    /// The replicas on this broker.
    pub replicas: Arc<ReplicaManager>,
    /// Sends requests to the active controller.
    pub controllers: Arc<ControllerClient>,
    /// Applies metadata, and knows the applied offset.
    pub publisher: Arc<MetadataPublisher>,
    /// The state of the session with the controller.
    pub session: watch::Receiver<SessionState>,
    /// State of the APIs between requests, for example fetch sessions.
    pub apis: ApiState,
    /// The group coordinator.
    pub(crate) groups: Arc<GroupCoordinator>,
    /// This broker's transaction coordinator, and the means to call the transaction coordinators of other brokers.
    pub(crate) transaction_calls: Arc<TransactionCalls>,
    /// The share-partitions that this broker leads, and the share sessions.
    pub(crate) share_partitions: Arc<SharePartitions>,
    /// The stored states of share-partitions, on any broker.
    pub(crate) share_state: Arc<ShareStateClient>,
    /// The leaders of share-partitions, on any broker.
    pub(crate) share_leaders: Arc<ShareLeaders>,
    /// Creates and deletes the states of the share groups that this broker coordinates.
    pub(crate) share_groups: Arc<ShareGroups>,
    /// This broker's part in the mirrors.
    pub(crate) mirrors: Arc<Mirrors>,
    /// This broker's part in the bucket, if it has one.
    pub(crate) tier: Option<Arc<Tier>>,
    /// Reads records for clients, from the local logs and from the bucket.
    pub(crate) reader: Arc<LogReader>,
    /// The keystores, truststores and login mechanisms, loaded from `config.security`.
    pub security: Arc<NodeSecurity>,
    /// Takes faults that must end the process.
    pub(crate) faults: FaultSink,
    /// The clients' quotas.
    pub quotas: ClientQuotas,
    /// The metrics that clients push (KIP-714).
    pub telemetry: Arc<ClientTelemetry>,
    /// The brokers that clients must leave.
    pub(crate) departures: Arc<Departures>,
    /// The source of random ids, for example for group members.
    pub new_uuid: Arc<dyn NewUuid>,
}

impl BrokerContext {
    /// Returns a function that yields this broker's current metadata image. The login code uses it to look up users.
    #[must_use]
    pub fn images(&self) -> Images {
        let shared = Arc::clone(&self.shared);
        Arc::new(move || shared.image.load_full())
    }
}

/// A client's Kafka request, as an API handler receives it.
pub struct ApiRequest {
    /// The request header.
    pub header: RequestHeader,
    /// The encoded body.
    pub body: Bytes,
    /// The connection that the request arrived on.
    pub client: Arc<ClientConnection>,
}

impl std::fmt::Debug for ApiRequest {
    /// Formats the request without its body, which may contain a password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ApiRequest")
            .field("header", &self.header)
            .field("client", &self.client)
            .finish_non_exhaustive()
    }
}
