//! The schema registry of `klamm dev`. Each node serves it on a free port. The supervising process binds the address
//! that users get, and relays each connection to a running node.
//!
//! So the address outlives a killed node, and no node can fail because another program has taken the usual port.

use std::net::{self, SocketAddr};

use anyhow::{Context as _, Result};
use clap::Args;
use processes::Layout;
use terminal::output::note;

use super::operations::PausedNodes;
use super::relay;

const USUAL_PORT: u16 = 8081;
const LISTENER_KEY: &str = "klamm.schema.registry.listener";
/// After an override of one of these keys, only the user knows the registry's address, or whether it needs TLS.
const DECIDING_KEYS: [&str; 3] = [LISTENER_KEY, "listeners", "listener.security.protocol.map"];

#[derive(Debug, Args)]
pub(super) struct RegistryArguments {
    /// The port of the schema registry, or 0 for any free one [default: 8081 if it is free; with --quiet or
    /// --free-ports, any free one].
    #[arg(long, value_name = "PORT")]
    schema_registry_port: Option<u16>,
    /// Start no schema registry, and leave port 8081 to your own.
    #[arg(long, conflicts_with = "schema_registry_port")]
    no_schema_registry: bool,
}

/// The addresses of a cluster's registry.
#[derive(Debug)]
pub(super) struct DevRegistry {
    /// The port that the user has chosen.
    port: Option<u16>,
    nodes: Vec<SocketAddr>,
    has_tls: bool,
}

impl DevRegistry {
    /// Chooses a port for each node. `None` if the registry is off, or left to the user's overrides.
    pub(super) fn plan(
        arguments: &RegistryArguments,
        overrides: &[String],
        layout: &Layout,
        has_tls: bool,
    ) -> Result<Option<Self>> {
        if arguments.no_schema_registry {
            return Ok(None);
        }
        let port = arguments.schema_registry_port;
        let mut keys = overrides.iter().filter_map(|it| Some(it.split_once('=')?.0.trim()));
        if port.is_none()
            && let Some(key) = keys.find(|key| DECIDING_KEYS.contains(key))
        {
            if key != LISTENER_KEY {
                note(&format!(
                    "note: with an override of {key}, the schema registry needs --schema-registry-port"
                ));
            }
            return Ok(None);
        }
        let nodes = layout.further_addresses()?;
        Ok(Some(Self { port, nodes, has_tls }))
    }

    /// The `key=value` of each node, by id from 1.
    pub(super) fn overrides(&self) -> Vec<String> {
        let scheme = if self.has_tls { "https://" } else { "" };
        self.nodes
            .iter()
            .map(|node| format!("{LISTENER_KEY}={scheme}{node}"))
            .collect()
    }

    /// Relays connections until the process ends. Returns the URL.
    pub(super) fn start(self, wants_usual_port: bool, paused: PausedNodes) -> Result<String> {
        let listener = match self.port {
            Some(port) => bind(port)?,
            None if wants_usual_port => bind_preferred(USUAL_PORT)?,
            None => bind(0)?,
        };
        let scheme = if self.has_tls { "https" } else { "http" };
        let url = format!("{scheme}://{}", listener.local_addr()?);
        relay::add_ipv6(listener.local_addr()?)?;
        relay::start(listener, self.nodes, paused)?;
        Ok(url)
    }
}

fn bind(port: u16) -> Result<net::TcpListener> {
    platform::bind_loopback(port).with_context(|| format!("the schema registry can't use port {port}"))
}

/// Binds `port`, or any free port if it is in use.
fn bind_preferred(port: u16) -> Result<net::TcpListener> {
    if let Ok(listener) = bind(port) {
        return Ok(listener);
    }
    note(&format!(
        "note: port {port} is in use, so the schema registry has another one"
    ));
    bind(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_taken_port_gives_way_to_a_free_one() {
        let first = bind(0).unwrap();
        let taken = first.local_addr().unwrap().port();
        assert_ne!(bind_preferred(taken).unwrap().local_addr().unwrap().port(), taken);
    }

    #[test]
    fn other_listeners_turn_the_registry_off_unless_it_has_a_port() {
        let is_on = |schema_registry_port, no_schema_registry, setting: &str| {
            let arguments = RegistryArguments {
                schema_registry_port,
                no_schema_registry,
            };
            let layout = Layout { nodes: Vec::new() };
            DevRegistry::plan(&arguments, &[setting.to_owned()], &layout, false)
                .unwrap()
                .is_some()
        };
        assert!(is_on(None, false, "num.partitions=2"));
        assert!(!is_on(None, true, "num.partitions=2"));
        assert!(!is_on(None, false, "listeners=SSL://:9092"));
        assert!(is_on(Some(0), false, "listeners=PLAINTEXT://:9092"));
    }
}
