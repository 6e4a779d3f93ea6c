//! Binds and serves a node's listeners.

use std::io;
use std::sync::Arc;

use ::node::{PortError, Ports};
use broker::{BrokerContext, BrokerServer, connection_limits};
use config::security::RegistryConfig;
use config::{Listener, ServerConfig};
use console::Console;
use controller::Controller;
use login::{Images, NodeSecurity};
use parking_lot::Mutex;
use rpc::{ConnectionLimits, GrpcServer, Services, SocketBudget};
use tokio::net::TcpListener;
use tokio::runtime::Handle;

use crate::controller_admins::ControllerAdmins;
use crate::controller_listener::ControllerListener;
use crate::http::NodeHealth;
use crate::listening::bind;
use crate::memory_watch::MemoryWatch;
use crate::node_registry;
use crate::open_files::FileShares;

/// Binds and serves a node's listeners. Also passes the broker and the controller to `NodeHealth` once they are
/// running.
#[derive(Debug)]
pub(crate) struct Sockets {
    pub(crate) config: Arc<ServerConfig>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) security: Arc<NodeSecurity>,
    pub(crate) shares: FileShares,
    pub(crate) memory: MemoryWatch,
    pub(crate) console: Option<Console>,
    /// The schema registry's ports, until the broker takes them.
    pub(crate) registry: Mutex<Vec<TcpListener>>,
    /// The runtime that serves clients. The metadata quorum has another.
    pub(crate) runtime: Handle,
}

impl Sockets {
    fn watch_stores(&self, images: Images) {
        tokio::spawn(Arc::clone(&self.security).watch_stores(Arc::clone(&self.config), images));
    }

    fn log_listeners(&self) {
        let join = |lists: [&[Listener]; 2]| {
            lists
                .concat()
                .iter()
                .map(Listener::to_string)
                .collect::<Vec<_>>()
                .join(",")
        };
        let all = &self.config.listeners;
        let registry = self.config.security.registry.iter();
        let registry = registry.map(|it| RegistryConfig::url(&it.endpoint, it.has_tls));
        let registry = registry.reduce(|all, url| format!("{all},{url}"));
        tracing::info!(
            node_id = %self.config.node_id,
            listeners = %join([&all.broker, &all.controller]),
            advertised_listeners = %join([&all.advertised, &all.advertised_controller]),
            http_listener = self.config.http_listener.as_ref().map(tracing::field::display),
            schema_registry = registry.as_ref().map(tracing::field::display),
            console = self.console.as_ref().map(|console| tracing::field::display(console.link())),
            "listening"
        );
    }
}

impl Ports for Sockets {
    type Bound = Vec<(String, TcpListener)>;
    type Serving = BrokerServer;

    async fn bind(&self, listeners: &[Listener]) -> Result<Self::Bound, PortError> {
        let mut bound = Vec::new();
        for listener in listeners {
            let backlog = self.config.network.listen_backlog;
            let socket = bind(&listener.endpoint, &self.config.listeners, backlog).await?;
            bound.push((listener.name.clone(), socket));
        }
        Ok(bound)
    }

    fn serve_controller(&self, bound: Self::Bound, controller: &Arc<Controller>, services: Services) -> io::Result<()> {
        // As in Kafka, the controller's listeners have their own connection limits. So clients of the broker can't use
        // up the connections that the quorum needs.
        let names = bound.iter().map(|(name, _)| name.as_str());
        let limits = connection_limits(&self.config.defaults, names);
        let admins = ControllerAdmins::start(self, controller, limits.clone());
        let memory = admins.clients.memory_limit();
        self.memory.forward(&self.runtime, move |now| {
            memory.on_measured(now.limit_bytes, now.page_cache_bytes)
        });
        let connections = ConnectionLimits::new(limits);
        let budget = SocketBudget::new(self.shares.nodes, self.shares.nodes);
        let server = GrpcServer::start(services);
        let applied = controller.quorum().images();
        let images: Images = Arc::new(move || Arc::clone(&applied.borrow().image));
        for (name, listener) in bound {
            // Moves the socket from the Tokio runtime in which it was bound to the metadata quorum's Tokio runtime.
            let listener = TcpListener::from_std(listener.into_std()?)?;
            let served = ControllerListener {
                name,
                server: server.clone(),
                admins: Arc::clone(&admins),
                security: Arc::clone(&self.security),
                images: Arc::clone(&images),
                budget: Arc::clone(&budget),
            };
            tokio::spawn(Arc::new(served).accept(listener, Arc::clone(&connections)));
        }
        self.watch_stores(images);
        self.health.set_controller(Arc::clone(controller));
        if !self.config.roles.broker {
            self.log_listeners();
        }
        Ok(())
    }

    fn serve_broker(&self, bound: Self::Bound, broker: &Arc<BrokerContext>, services: Services) -> Self::Serving {
        let memory = self.health.memory.clone();
        broker.registry.share_memory(memory.clone());
        let internal = GrpcServer::start(services);
        let inter_broker = &self.config.listeners.inter_broker;
        let registry = std::mem::take(&mut *self.registry.lock());
        let for_registry = registry.first().map_or(0, |_| self.shares.registry());
        let limit = broker.shared.budgets.limit.clone();
        let fitting = move || limit.whole().connections_max();
        let budget = SocketBudget::within_memory(self.shares.clients - for_registry, self.shares.nodes, fitting);
        let limit = broker.shared.budgets.limit.clone();
        self.memory.forward(&self.runtime, move |now| {
            limit.on_measured(now.limit_bytes, now.page_cache_bytes);
        });
        let server = BrokerServer::start(Arc::clone(broker), bound, inter_broker, &internal, &budget);
        if !self.config.roles.controller {
            self.watch_stores(broker.images());
        }
        self.health.set_broker(Arc::clone(broker));
        self.log_listeners();
        let broker = Arc::clone(broker);
        tokio::spawn(async move {
            if log_when_serving(&broker).await.is_some() && !registry.is_empty() {
                node_registry::serve(registry, &broker, for_registry, &memory);
            }
        });
        server
    }

    async fn stop(&self, serving: Self::Serving) {
        serving.stop().await;
    }
}

/// Logs one line once the broker is unfenced and has applied the metadata that records the unfencing. The line includes
/// three phrases from Kafka's startup log, because Testcontainers and start scripts wait for those phrases.
async fn log_when_serving(broker: &BrokerContext) -> Option<()> {
    let (mut session, mut applied) = (broker.session.clone(), broker.publisher.subscribe());
    let id = broker.shared.local;
    let offset = session.wait_for(|session| session.unfenced).await.ok()?.metadata_offset;
    applied.wait_for(|applied| *applied >= offset).await.ok()?;
    let kafka_phrases =
        format!("Transitioning from RECOVERY to RUNNING, Kafka Server started, [KafkaServer id={id}] started");
    tracing::info!(node_id = %id, kafka_phrases, "serving clients");
    Some(())
}
