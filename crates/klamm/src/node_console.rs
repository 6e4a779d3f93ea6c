//! Starts the console of a node, as `klamm.console.listener` asks.

use std::io::ErrorKind;

use admin::connection::{Connection, host_port};
use admin::explain::explain;
use config::ServerConfig;
use config::security::{ClientSecurity, ConsoleConfig};
use console::{Access, Console, ConsoleSettings, SingleSignOn};
use http_server::HttpMemory;

use crate::error_text::{SettingError, port_error};
use crate::listening::{bind, first_address};

const KEY: &str = "klamm.console.listener";

/// Starts the console, if the node has one. It connects to this broker like any other client.
pub(crate) async fn start(
    node: &ServerConfig,
    host_name: &str,
    connections_max: usize,
    memory: &HttpMemory,
) -> anyhow::Result<Option<Console>> {
    let Some(config) = &node.security.console else {
        return Ok(None);
    };
    let bound = bind(&config.endpoint, &node.listeners, node.network.listen_backlog).await;
    let socket = match bound {
        Ok(socket) => socket.into_std()?,
        // The sample file names a port, and several nodes on one host may start from it.
        Err(error) if error.source.kind() == ErrorKind::AddrInUse => {
            let error = port_error(KEY, &error.into());
            tracing::warn!(%error, effect = "the node runs without its console", "the console's port is in use");
            return Ok(None);
        }
        Err(error) => return Err(port_error(KEY, &error.into())),
    };
    let started =
        settings(node, config, host_name, connections_max, memory.clone()).and_then(|it| Console::start(socket, it));
    started.map(Some).map_err(|error| refused(&error))
}

/// Does what [`start`] does, up to the socket.
pub(crate) async fn check(node: &ServerConfig, host_name: &str) -> anyhow::Result<()> {
    let Some(config) = &node.security.console else {
        return Ok(());
    };
    let address = first_address(&config.endpoint).await;
    let address = address.map_err(|error| port_error(KEY, &error.into()))?;
    let checked =
        settings(node, config, host_name, 0, HttpMemory::fixed(0)).and_then(|it| Console::check(address, &it));
    checked.map_err(|error| refused(&error))
}

fn refused(error: &anyhow::Error) -> anyhow::Error {
    let what = explain(error);
    SettingError { key: KEY, what }.into()
}

fn settings(
    node: &ServerConfig,
    config: &ConsoleConfig,
    host_name: &str,
    connections_max: usize,
    memory: HttpMemory,
) -> anyhow::Result<ConsoleSettings> {
    let listeners = &node.listeners;
    let mut all = listeners.advertised.iter().chain(&listeners.broker);
    let own = all.find(|listener| listener.name == config.client_listener);
    let Some(own) = own.map(|listener| &listener.endpoint).filter(|own| own.port != 0) else {
        anyhow::bail!("the listener {} needs a port other than 0", config.client_listener);
    };
    let host = if own.host.is_empty() { host_name } else { &own.host };
    let connection = Connection::to(host_port(host, own.port.into()), console::ANSWER_WITHIN);
    let advertised = listeners.advertised.iter().map(|listener| &listener.endpoint);
    let names = advertised.chain([&config.endpoint]).map(|it| it.host.clone());
    let client = config.identity_provider.as_ref();
    Ok(ConsoleSettings {
        connection: connection.secured_by(ClientSecurity {
            tls: config.client_tls.clone(),
            sasl: None,
        })?,
        access: Access::by_mechanisms(config.mechanisms.clone()),
        single_sign_on: client
            .map(|it| SingleSignOn::new(it, config.url.as_deref()))
            .transpose()?,
        may_write: config.may_write,
        is_insecure: config.is_insecure,
        tls: config.tls.clone(),
        pem_files: Vec::new(),
        hosts: names
            .chain([host_name.to_owned()])
            .chain(config.hosts.clone())
            .collect(),
        proxies: config.proxies.clone(),
        connections_max,
        memory,
        is_in_node: true,
    })
}
