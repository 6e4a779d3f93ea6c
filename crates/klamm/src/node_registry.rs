//! Binds and serves the ports of `klamm.schema.registry.listener`.

use std::sync::Arc;

use broker::BrokerContext;
use config::ServerConfig;
use http_server::{HttpListener, HttpMemory, Reuse, SocketBudget};
use tokio::net::TcpListener;

use crate::error_text::port_error;
use crate::listening::{bind, first_address};

const KEY: &str = "klamm.schema.registry.listener";
/// The registry gets one connection for this much of the memory for HTTP. Headers and small bodies take no room there.
const CONNECTION_BYTES: usize = 128 << 10;

/// Binds the node's ports. It replaces the port 0 in `node`, because the broker registers with its ports.
pub(crate) async fn bind_ports(node: &mut ServerConfig) -> anyhow::Result<Vec<TcpListener>> {
    let mut sockets = Vec::new();
    for config in &mut node.security.registry {
        let bound = bind(&config.endpoint, &node.listeners, node.network.listen_backlog).await;
        let socket = bound.map_err(|error| port_error(KEY, &error.into()))?;
        config.endpoint.port = socket.local_addr()?.port();
        sockets.push(socket);
    }
    Ok(sockets)
}

/// Does what [`bind_ports`] does, up to the socket.
pub(crate) async fn check(node: &ServerConfig) -> anyhow::Result<()> {
    for config in &node.security.registry {
        let address = first_address(&config.endpoint).await;
        address.map_err(|error| port_error(KEY, &error.into()))?;
    }
    Ok(())
}

/// Starts to answer. The broker must have the current users and ACLs by now (LISTEN-1).
pub(crate) fn serve(sockets: Vec<TcpListener>, broker: &BrokerContext, connections_max: usize, memory: &HttpMemory) {
    let spare = connections_max.min(memory.size_bytes() / CONNECTION_BYTES) / 4;
    let followed = memory.clone();
    let fitting = move || followed.size_bytes() / CONNECTION_BYTES / 4 * 3;
    let budget = SocketBudget::within_memory(connections_max - spare, spare, fitting);
    let ports = sockets
        .into_iter()
        .zip(&broker.config.security.registry)
        .map(|(socket, config)| {
            let secured = broker.security.listener(&config.client_listener).cloned();
            let listener = HttpListener {
                name: KEY,
                socket,
                budget: Arc::clone(&budget),
                tls: secured.as_ref().and_then(|it| it.tls()),
                reuse: Reuse::KeepAlive,
                memory: memory.clone(),
            };
            registry::Port { listener, secured }
        });
    registry::serve(&broker.registry, ports, &broker.images());
}
