//! Serves Kafka's Admin clients on a controller's listeners (KIP-919), with the broker's connections and handlers.
//!
//! Reads come from the controller's own metadata. Changes go to the active controller with the client's principal, as
//! those of a broker's clients do. So no broker has to run, on this node or elsewhere.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use config::ServerConfig;
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use login::{AcceptedWith, Authenticated, NodeSecurity};
use replicas::{BlockingPool, BrokerShared, ControllerClient, MemoryLimit};
use rpc::{PeerAddress, PeerIdentity};
use tokio::sync::watch;
use types::{Clock, MetadataOffset};
use wire::{RequestHeader, ResponseFrame};

use super::connection::{Connection, ConnectionSettings};
use super::cutoff::Cutoff;
use super::dispatcher::Dispatcher;
use super::in_flight::DeepBytes;
use super::turns::Turns;
use crate::apis::{ApiFault, AuditLog, Handling, dispatch_on_controller};
use crate::audit::report_audit;
use crate::clients::ClientConnection;
use crate::context::{ApiRequest, NodeContext, QuorumMember, Role};

/// Maximum size of a request. None carries records, and a node that is only a controller often has little memory.
const REQUEST_BYTES_MAX: usize = 1 << 20;

/// Serves the Kafka clients of a controller.
#[derive(Debug)]
pub struct ControllerClients {
    node: Arc<NodeContext>,
    member: Arc<dyn QuorumMember>,
    applied: watch::Sender<MetadataOffset>,
    settings: ConnectionSettings,
    next_id: AtomicU64,
}

impl ControllerClients {
    /// A server for the clients of `member`.
    #[must_use]
    pub fn new(
        config: &Arc<ServerConfig>,
        security: &Arc<NodeSecurity>,
        identity: PeerIdentity,
        clock: Arc<dyn Clock>,
        member: Arc<dyn QuorumMember>,
    ) -> Arc<Self> {
        // The queues are for replicas, and a controller has none.
        let (shared, _) = BrokerShared::new(config, clock);
        let voters = config.quorum.voters.iter().map(|voter| &voter.endpoint);
        let configured = voters.chain(&config.quorum.bootstrap_servers);
        let controllers = ControllerClient::new(
            Arc::new(security.network.clone()),
            identity,
            Arc::clone(&shared),
            configured.map(|it| PeerAddress::new(&it.host, it.port)).collect(),
            config.listeners.controller_names.first().cloned().unwrap_or_default(),
        );
        let applied = watch::Sender::new(shared.image.load().offset());
        let node = Arc::new(NodeContext {
            config: Arc::clone(config),
            shared,
            metrics: Arc::default(),
            authorizer: security.authorizer().cloned(),
            controllers: Arc::new(controllers),
            security: Arc::clone(security),
            role: Role::Controller(Arc::clone(&member)),
            applied: applied.subscribe(),
            pool: BlockingPool::threads(),
            audit_log: AuditLog::default(),
        });
        let request_max_bytes = REQUEST_BYTES_MAX.min(config.network.socket_request_max_bytes as usize);
        let settings = ConnectionSettings {
            deep_bytes: DeepBytes::default(),
            request_max_bytes,
            max_idle: config.network.connections_max_idle,
            turns: Turns::new(node.controllers.delays().clone()),
            memory: node.shared.budgets.clone(),
        };
        Arc::new(Self {
            node,
            member,
            applied,
            settings,
            next_id: AtomicU64::new(0),
        })
    }

    /// Reports the node's part of the audit trail, unless the node's broker does.
    pub fn report_audit(&self) -> Option<BoxFuture<'static, ()>> {
        (!self.node.config.roles.broker).then(|| report_audit(Arc::clone(&self.node)).boxed())
    }

    /// The limit of the memory for requests and responses.
    #[must_use]
    pub fn memory_limit(&self) -> MemoryLimit {
        self.settings.memory.limit.clone()
    }

    /// Reports what clients change on this node itself, until the process ends.
    pub fn report_events(&self) -> BoxFuture<'static, ()> {
        replicas::report_events(Arc::clone(&self.node.shared), Arc::clone(&self.node.controllers)).boxed()
    }

    /// Passes the member's current metadata to the handlers. Call it after each change, because responses wait for it.
    pub fn refresh(&self) {
        // The channel's lock orders concurrent calls, so the image never goes back.
        self.applied.send_modify(|applied| {
            let image = self.member.image();
            *applied = image.offset();
            self.node.shared.swap_image(&image);
        });
    }

    /// Answers the ApiVersions request that comes before a SASL login.
    pub fn api_versions(
        &self,
        listener: &str,
        address: SocketAddr,
        header: RequestHeader,
        body: Bytes,
    ) -> BoxFuture<'static, Option<ResponseFrame>> {
        let client = Arc::new(self.new_client(listener, address));
        let handling = dispatch_on_controller(&self.node, ApiRequest::new(header, body, client));
        handling.map(|handled| handled.ok().flatten()).boxed()
    }

    /// Serves an admitted client until its connection ends.
    pub fn serve(self: &Arc<Self>, peer: Authenticated, listener: &str, address: SocketAddr) -> BoxFuture<'static, ()> {
        let mut client = self.new_client(listener, address);
        client.groups.set(peer.token_groups());
        client.disconnected_at_ms = self.node.shared.image.load().disconnected_at_ms(&peer.principal.name);
        client.principal = peer.principal;
        let dispatcher = Arc::new(ControllerDispatcher {
            clients: Arc::clone(self),
            stores: peer.stores,
        });
        let metrics = Arc::clone(&self.node.metrics);
        let cutoff = Cutoff::new(&self.node.shared, &client);
        let mut connection = Connection::new(dispatcher, self.settings.clone(), metrics, client);
        connection.cutoff = Some(cutoff);
        connection.session = peer.session;
        let _ = peer.stream.tcp().set_nodelay(true);
        let (source, sink) = tokio::io::split(peer.stream);
        Box::pin(async move {
            // A controller's listeners are served until the process ends.
            let (_running, shutdown) = watch::channel(false);
            connection.run(source, sink, shutdown).await;
        })
    }

    fn new_client(&self, listener: &str, address: SocketAddr) -> ClientConnection {
        ClientConnection::new(listener, address, self.next_id.fetch_add(1, Ordering::Relaxed))
    }

    /// Sends the next change to the member's leader first. The configured controllers may all have been replaced.
    fn note_leader(&self) {
        let (status, controllers) = (self.member.status(), &self.node.controllers);
        let leader = status.voters.iter().find(|voter| voter.node_id == status.leader_id);
        if let Some(address) = leader.and_then(|leader| leader.address(controllers.listener_name())) {
            controllers.note_active(&address);
        }
    }
}

/// Passes the requests of one connection to the API table.
#[derive(Debug)]
struct ControllerDispatcher {
    clients: Arc<ControllerClients>,
    stores: Option<AcceptedWith>,
}

impl Dispatcher for ControllerDispatcher {
    fn dispatch(&self, request: ApiRequest) -> Handling {
        if self.stores.as_ref().is_some_and(AcceptedWith::is_outdated) {
            return Box::pin(ready(Err(ApiFault::OutdatedStores)));
        }
        self.clients.refresh();
        self.clients.note_leader();
        dispatch_on_controller(&self.clients.node, request)
    }
}
