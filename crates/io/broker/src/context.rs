//! The input of every API handler: the broker's state and the request.

use std::ops::Deref;
use std::sync::Arc;

use access::StandardAuthorizer;
use auditing::Use;
use bytes::Bytes;
use client::Dialer;
use config::{BrokerDefaults, ServerConfig};
use coordinators::{GroupCoordinator, TransactionCalls};
use login::{Images, NodeSecurity};
use metadata::{MetadataImage, TopicImage};
use mirroring::Mirrors;
use queues::{ShareGroups, ShareLeaders, SharePartitions, ShareStateClient};
use registry::Registry;
use replicas::{
    BlockingPool, BrokerShared, ControllerClient, FaultSink, LogReader, MetadataPublisher, ReplicaManager,
    ResponseRoom, SessionState,
};
use rpc::proto::QuorumStatusReply;
use tiering::Tier;
use tokio::sync::watch;
use types::{MetadataOffset, NewUuid};
use wire::RequestHeader;

use crate::apis::{ApiState, AuditLog};
use crate::clients::{ClientConnection, ClientQuotas, ClientTelemetry, ClientUsage, Departures};
use crate::metrics::BrokerMetrics;

/// What a handler may use if both brokers and controllers serve its API. A node with both roles has one for each.
#[derive(Debug)]
pub struct NodeContext {
    /// The node's configuration.
    pub config: Arc<ServerConfig>,
    /// The node's identity and clock, and the role's metadata image.
    pub shared: Arc<BrokerShared>,
    /// The role's metrics.
    pub metrics: Arc<BrokerMetrics>,
    /// Decides what clients may do. `None`: every client may do everything.
    pub authorizer: Option<StandardAuthorizer>,
    /// Sends requests to the active controller.
    pub controllers: Arc<ControllerClient>,
    /// The keystores, truststores and login mechanisms, loaded from `config.security`.
    pub security: Arc<NodeSecurity>,
    pub(crate) role: Role,
    /// The offset of the metadata that the role has applied.
    pub(crate) applied: watch::Receiver<MetadataOffset>,
    pub(crate) pool: BlockingPool,
    pub(crate) audit_log: AuditLog,
}

/// The role whose listener has received a request.
#[derive(Debug)]
pub(crate) enum Role {
    /// A broker, with the state of its session.
    Broker(watch::Receiver<SessionState>),
    Controller(Arc<dyn QuorumMember>),
}

/// What a controller knows without asking another node.
pub trait QuorumMember: std::fmt::Debug + Send + Sync {
    /// The metadata that it has applied.
    fn image(&self) -> Arc<MetadataImage>;
    /// The members of the quorum, and the leader.
    fn status(&self) -> QuorumStatusReply;
}

impl NodeContext {
    /// The node's settings, with the dynamic ones of `image`.
    pub(crate) fn configs(&self, image: &MetadataImage) -> BrokerDefaults {
        let own = image.broker_config(Some(self.shared.local));
        self.config.defaults.with_dynamic(image.broker_config(None), own)
    }

    /// The quorum as this controller sees it. `None` for a broker.
    pub(crate) fn own_quorum_status(&self) -> Option<QuorumStatusReply> {
        match &self.role {
            Role::Broker(_) => None,
            Role::Controller(member) => Some(member.status()),
        }
    }

    pub(crate) fn is_controller(&self) -> bool {
        matches!(self.role, Role::Controller(_))
    }
}

/// The parts of a running broker that API handlers use. It dereferences to those that a controller has, too.
///
/// Clones share all parts. Each connection has its own clone, because each request changes the count of its `Arc`.
#[derive(Debug, Clone)]
pub struct BrokerContext {
    pub(crate) node: Arc<NodeContext>,
    /// The replicas on this broker.
    pub replicas: Arc<ReplicaManager>,
    /// Applies metadata, and knows the applied offset.
    pub publisher: Arc<MetadataPublisher>,
    /// The state of the session with the controller.
    pub session: watch::Receiver<SessionState>,
    /// State of the APIs between requests, for example fetch sessions.
    pub apis: Arc<ApiState>,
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
    /// This broker's part in the schema registry.
    pub registry: Arc<Registry>,
    /// This broker's part in the bucket, if it has one.
    pub(crate) tier: Option<Arc<Tier>>,
    /// Reads records for clients, from the local logs and from the bucket.
    pub(crate) reader: Arc<LogReader>,
    /// Takes faults that must end the process.
    pub(crate) faults: FaultSink,
    /// The clients' quotas.
    pub quotas: Arc<ClientQuotas>,
    /// What the clients have used lately.
    pub usage: Arc<ClientUsage>,
    /// The metrics that clients push (KIP-714).
    pub telemetry: Arc<ClientTelemetry>,
    /// The brokers that clients must leave.
    pub(crate) departures: Arc<Departures>,
    /// Connects to the Kafka listeners of other brokers.
    pub(crate) dialer: Arc<dyn Dialer>,
    /// The source of random ids, for example for group members.
    pub new_uuid: Arc<dyn NewUuid>,
}

impl Deref for BrokerContext {
    type Target = NodeContext;

    #[inline]
    fn deref(&self) -> &NodeContext {
        &self.node
    }
}

impl BrokerContext {
    /// Counts a request's records for one topic. `None` is a topic that is unknown or forbidden.
    #[inline]
    pub(crate) fn count_produced(&self, client: &ClientConnection, topic: Option<&Arc<TopicImage>>, bytes: usize) {
        self.usage.on_produce(client, topic.map(|topic| topic.id), bytes);
        if let Some(topic) = topic {
            client.count_use(&self.security.audit, Use::Write, topic.name.as_str(), bytes);
        }
    }

    /// Returns a function that yields this broker's current metadata image. The login code uses it to look up users.
    #[must_use]
    pub fn images(&self) -> Images {
        let shared = Arc::clone(&self.shared);
        Arc::new(move || shared.image.load_full())
    }
}

/// A client's Kafka request, as an API handler receives it.
#[derive(Clone)]
pub struct ApiRequest {
    /// The request header.
    pub header: RequestHeader,
    /// The encoded body.
    pub body: Bytes,
    /// The connection that the request arrived on.
    pub client: Arc<ClientConnection>,
    /// The memory of a listing. The API table sets it.
    pub(crate) room: ResponseRoom,
    /// Whether the request keeps memory for its elements, which others may need (RESERVE-1).
    pub(crate) holds_entries: bool,
}

impl ApiRequest {
    pub(crate) fn new(header: RequestHeader, body: Bytes, client: Arc<ClientConnection>) -> Self {
        let room = ResponseRoom::default();
        Self {
            header,
            body,
            client,
            holds_entries: false,
            room,
        }
    }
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
