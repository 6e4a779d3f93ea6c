//! Serves clients over byte streams instead of sockets, for the simulator.
//!
//! This module uses the same server as the real listeners, but doesn't accept connections itself. As on a real
//! listener, requests are read only after the broker was first unfenced (LISTEN-1).

use std::net::SocketAddr;
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;

use super::listener::KafkaServer;
use crate::context::BrokerContext;

/// Serves clients over streams that the caller connects.
#[derive(Debug)]
pub struct ClientStreams {
    server: Arc<KafkaServer>,
    shutdown: watch::Sender<bool>,
}

impl ClientStreams {
    /// A server for this broker. Call it inside the broker's runtime.
    #[must_use]
    pub fn new(context: &Arc<BrokerContext>) -> Self {
        Self {
            server: KafkaServer::start(context),
            shutdown: watch::Sender::new(false),
        }
    }

    /// Whether the server reads clients' requests yet. It starts once the broker has been unfenced (LISTEN-1).
    #[must_use]
    pub fn is_serving(&self) -> bool {
        self.server.is_serving()
    }

    /// Serves one connection until it ends, as if it came through the listener with that name.
    pub async fn serve<R, W>(&self, source: R, sink: W, listener: &str, peer: SocketAddr)
    where
        R: AsyncRead + Unpin + Send,
        W: AsyncWrite + Unpin + Send,
    {
        let shutdown = self.shutdown.subscribe();
        let client = self.server.new_client(listener, peer);
        self.server.converse(source, sink, client, None, shutdown).await;
    }

    /// Closes the open connections after their pending responses are written.
    pub fn stop(&self) {
        self.shutdown.send_replace(true);
    }
}
