//! Binds and serves the port of `klamm.schema.registry.listener`.

use std::sync::Arc;

use broker::BrokerContext;
use config::ServerConfig;
use http_server::{HttpListener, Reuse, SocketBudget};
use tokio::net::TcpListener;

use crate::error_text::port_error;
use crate::listening::{bind, first_address};

const KEY: &str = "klamm.schema.registry.listener";

/// Binds the port, if the node has one. It replaces the port 0 in `node`, because the broker registers with its port.
pub(crate) async fn bind_port(node: &mut ServerConfig) -> anyhow::Result<Option<TcpListener>> {
    let Some(config) = &mut node.security.registry else {
        return Ok(None);
    };
    let bound = bind(&config.endpoint, &node.listeners, node.network.listen_backlog).await;
    let socket = bound.map_err(|error| port_error(KEY, &error.into()))?;
    config.endpoint.port = socket.local_addr()?.port();
    Ok(Some(socket))
}

/// Does what [`bind_port`] does, up to the socket.
pub(crate) async fn check(node: &ServerConfig) -> anyhow::Result<()> {
    if let Some(config) = &node.security.registry {
        let address = first_address(&config.endpoint).await;
        address.map_err(|error| port_error(KEY, &error.into()))?;
    }
    Ok(())
}

/// Starts to answer. The broker must have the current users and ACLs by now (LISTEN-1).
pub(crate) fn serve(socket: TcpListener, broker: &BrokerContext, connections_max: usize) {
    let Some(config) = &broker.config.security.registry else {
        return;
    };
    let secured = broker.security.listener(&config.client_listener).cloned();
    let spare = connections_max / 4;
    let listener = HttpListener {
        name: KEY,
        socket,
        budget: SocketBudget::new(connections_max - spare, spare),
        tls: secured.as_ref().and_then(|it| it.tls()),
        reuse: Reuse::KeepAlive,
    };
    registry::serve(Arc::clone(&broker.registry), listener, secured, broker.images());
}
