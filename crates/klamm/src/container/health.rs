//! The image's health check. It follows the settings of the running node, which may move or close the HTTP port.

use std::net::TcpStream;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use anyhow::{Context as _, Result};
use config::{Endpoint, Properties};

use super::single_node::reachable;
use super::variables::endpoints;
use crate::node_tools::running_nodes;

/// What shows that a node works.
#[derive(Debug, PartialEq, Eq)]
enum Probe {
    /// The page `/readyz` at this address.
    Ready(Endpoint),
    /// A connection to this listener, for a node without HTTP.
    Connection(Endpoint),
}

/// Checks the container's first node. The engine limits the time.
pub(super) fn check() -> Result<()> {
    let mut healthcheck = Command::new(std::env::current_exe()?);
    healthcheck.arg0("klamm").arg("healthcheck");
    // The settings of another user's node are unreadable. Such a node is asked at the default address.
    let nodes = running_nodes()?;
    match nodes.first().and_then(|(_, node)| probe(node)) {
        Some(Probe::Connection(listener)) => {
            let connected = TcpStream::connect((listener.host.as_str(), listener.port));
            return connected
                .map(drop)
                .with_context(|| format!("the listener {listener} doesn't answer"));
        }
        Some(Probe::Ready(http)) => healthcheck.arg(format!("--url=http://{http}/readyz")),
        None => &mut healthcheck,
    };
    Err(healthcheck.exec()).context("can't start the health check")
}

fn probe(node: &Properties) -> Option<Probe> {
    if let Some(http) = node.get("klamm.http.listener").and_then(Endpoint::parse) {
        return Some(Probe::Ready(reachable(http)));
    }
    let listeners = node.get("listeners").unwrap_or("PLAINTEXT://:9092");
    let controllers = node.get("controller.listener.names").unwrap_or_default();
    let is_controllers = |name: &str| {
        controllers
            .split(',')
            .any(|known| known.trim().eq_ignore_ascii_case(name))
    };
    let (_, endpoint) = endpoints(listeners).min_by_key(|(name, _)| is_controllers(name))?;
    Some(Probe::Connection(reachable(endpoint)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_check_follows_a_moved_or_closed_http_port() {
        let node = "listeners=C://:1,A://a:2\ncontroller.listener.names=C\nklamm.http.listener=";
        let probe = |http: &str| probe(&Properties::parse(&format!("{node}{http}"))).unwrap();
        let at = |address| Endpoint::parse(address).unwrap();
        assert_eq!(probe("0.0.0.0:7"), Probe::Ready(at("localhost:7")));
        assert_eq!(probe(""), Probe::Connection(at("a:2")));
    }
}
