//! `BrokerServer` runs the broker's listeners.

use std::sync::Arc;

use rpc::{GrpcServer, SocketBudget};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::context::BrokerContext;
use crate::network::{KafkaServer, ListenerSocket};

/// The running listeners. They serve clients, and on the inter-broker listener other nodes, too.
#[derive(Debug)]
pub struct BrokerServer {
    shutdown: watch::Sender<bool>,
    listeners: Vec<JoinHandle<()>>,
}

impl BrokerServer {
    /// Starts serving the bound sockets, each given with its listener's name. `internal` handles the gRPC calls of
    /// other nodes. All listeners share `budget`.
    ///
    /// Clients are served once the broker is unfenced (LISTEN-1).
    #[must_use]
    pub fn start(
        context: Arc<BrokerContext>,
        listeners: Vec<(String, TcpListener)>,
        inter_broker: &str,
        internal: &GrpcServer,
        budget: &Arc<SocketBudget>,
    ) -> Self {
        let (shutdown, stopping) = watch::channel(false);
        let server = KafkaServer::start(&context);
        tokio::spawn(Arc::clone(&server).size_buffers(stopping.clone()));
        let several = listeners.len() > 1;
        let listeners = listeners
            .into_iter()
            .map(|(name, socket)| {
                let socket = ListenerSocket {
                    protected: several && name == inter_broker,
                    name,
                    socket,
                    grpc: internal.clone(),
                    budget: Arc::clone(budget),
                };
                tokio::spawn(Arc::clone(&server).serve(socket, stopping.clone()))
            })
            .collect();
        Self { shutdown, listeners }
    }

    /// Stops accepting connections, and closes the open ones after their pending responses.
    pub async fn stop(self) {
        self.shutdown.send_replace(true);
        for listener in self.listeners {
            let _ = listener.await;
        }
    }
}
