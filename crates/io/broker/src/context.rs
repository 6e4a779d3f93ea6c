//! The input of every API handler: the broker's state, the request, and its connection.

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use access::{Principal, Requester, StandardAuthorizer};
use bytes::Bytes;
use config::ServerConfig;
use coordinators::{GroupCoordinator, TransactionCalls};
use login::{Images, NodeSecurity};
use metadata::proto::Origin;
use mirroring::Mirrors;
use parking_lot::Mutex;
use queues::{ShareGroups, ShareLeaders, SharePartitions, ShareStateClient};
use replicas::{BrokerShared, ControllerClient, FaultSink, LogReader, MetadataPublisher, ReplicaManager, SessionState};
use tiering::Tier;
use tokio::sync::watch;
use tokio::time::Instant;
use types::NewUuid;
use wire::RequestHeader;

use crate::apis::ApiState;
use crate::clients::{ClientQuotas, ClientTelemetry, Departures, KnownDepartures, QuotaClient};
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

/// A client's connection.
#[derive(Debug)]
pub struct ClientConnection {
    /// The name of the listener that accepted the connection. Metadata responses return the brokers' addresses on this
    /// listener.
    pub listener: String,
    /// The client's address.
    pub address: IpAddr,
    /// The client's port.
    pub port: u16,
    /// The client's identity.
    pub principal: Principal,
    /// Whether the client may manage delegation tokens. It must have authenticated, but not with a delegation token.
    pub may_use_tokens: bool,
    /// The connection's id, unique in this process.
    pub id: u64,
    /// When the connection was accepted.
    pub opened: Instant,
    /// The client's software name and version, if its ApiVersions request included them.
    pub software: OnceLock<ClientSoftware>,
    /// The end of the client's throttle time. Until then, the broker reads nothing from the connection (KIP-219).
    pub muted_until: Mutex<Option<Instant>>,
    /// Locked by a Produce request while it waits for a check or for the transaction coordinator before appending. The
    /// connection reads no further request meanwhile, so appends stay in order (CONN-7).
    pub(crate) pending_append: tokio::sync::Mutex<()>,
    /// Whether a stranded leader has refused a batch since the connection's last Metadata request (STALL-1).
    pub(crate) is_sent_away: AtomicBool,
    /// The departures of brokers that need no further notice on this connection (DEPART-3).
    pub(crate) known_departures: KnownDepartures,
}

/// A client's software (KIP-511).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClientSoftware {
    /// The software's name, for example `apache-kafka-java`.
    pub name: String,
    /// The software's version, for example `4.4.0`.
    pub version: String,
}

impl ClientConnection {
    /// Creates the state of a newly accepted client connection.
    #[must_use]
    pub fn new(listener: &str, peer: SocketAddr, id: u64) -> Self {
        Self {
            listener: listener.to_owned(),
            address: peer.ip(),
            port: peer.port(),
            principal: Principal::anonymous(),
            may_use_tokens: false,
            id,
            opened: Instant::now(),
            software: OnceLock::new(),
            muted_until: Mutex::default(),
            pending_append: tokio::sync::Mutex::default(),
            is_sent_away: AtomicBool::new(false),
            known_departures: KnownDepartures::default(),
        }
    }

    /// The client's principal and address, for the authorizer.
    #[must_use]
    pub fn requester(&self) -> Requester<'_> {
        Requester {
            principal: &self.principal,
            host: self.address,
        }
    }

    /// The client's principal and address, for a request that is forwarded to the controller.
    pub(crate) fn origin(&self) -> Origin {
        Origin {
            user: self.principal.name.clone(),
            host: self.address.to_canonical().to_string(),
        }
    }

    /// The user and client id by which quotas are looked up. The client id is a parameter because it may differ between
    /// the requests of one connection.
    pub(crate) fn quota_client<'a>(&'a self, client_id: Option<&'a str>) -> QuotaClient<'a> {
        QuotaClient {
            user: &self.principal.name,
            client_id: client_id.unwrap_or_default(),
        }
    }

    /// Throttles the client: nothing is read from the connection for this time (KIP-219).
    pub fn mute(&self, wait: Duration) {
        if !wait.is_zero() {
            let until = Instant::now() + wait;
            let mut muted = self.muted_until.lock();
            *muted = (*muted).max(Some(until));
        }
    }

    /// The end of the throttle time, if the client is throttled.
    #[must_use]
    pub fn muted(&self) -> Option<Instant> {
        self.muted_until.lock().filter(|until| *until > Instant::now())
    }
}
