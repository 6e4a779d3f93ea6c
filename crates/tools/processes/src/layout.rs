//! The addresses of a cluster's nodes on this machine.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use anyhow::{Context, bail};
use serde::{Deserialize, Serialize};

use super::ports::{claim, free_ports};

/// The file in the cluster's data folder that stores the nodes' ports.
pub const PORTS_FILE: &str = "ports.json";

/// The port that `klamm healthcheck` asks by default.
const USUAL_HTTP_PORT: u16 = 9_644;

/// The addresses of all nodes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Layout {
    /// The nodes, by id from 1.
    pub nodes: Vec<NodePlace>,
}

/// The addresses of a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NodePlace {
    /// The IP address.
    #[serde(default = "loopback")]
    pub host: Ipv4Addr,
    /// The port of the client listener, which brokers also use.
    pub client: u16,
    /// The port of the controller listener.
    pub controller: u16,
    /// The port for health checks and metrics.
    pub http: u16,
    /// The node's network namespace, if it has one.
    #[serde(skip)]
    pub namespace: Option<String>,
}

fn loopback() -> Ipv4Addr {
    Ipv4Addr::LOCALHOST
}

/// How to choose the ports of a new cluster.
#[derive(Debug, Clone, Copy)]
pub enum PortChoice {
    /// Consecutive client ports from this port on. The controller ports are 1,000 higher, and the HTTP ports 2,000
    /// higher. The start fails if any of them is in use.
    From(u16),
    /// The same ports as `From` if they are all free, but with HTTP ports from 9644 on if those are free. Otherwise any
    /// free ports.
    Preferred(u16),
    /// Any free ports.
    Free,
}

impl Layout {
    /// Reads the layout of an existing cluster in this data directory, or creates a new one.
    pub fn of(data: &Path, count: u16, choice: PortChoice) -> anyhow::Result<Self> {
        let path = data.join(PORTS_FILE);
        // A power cut before the file's sync can leave it empty or full of zeroes.
        let is_lost = |text: &String| text.bytes().all(|byte| byte == 0);
        if let Some(text) = fs::read_to_string(&path).ok().filter(|text| !is_lost(text)) {
            let layout: Self =
                serde_json::from_str(&text).with_context(|| format!("{} is not valid", path.display()))?;
            layout.check(data, count)?;
            return Ok(layout);
        }
        if path.exists() {
            let has_node = |id: &usize| data.join(format!("node{id}")).exists();
            match (1..=usize::from(u16::MAX)).take_while(has_node).count() {
                0 => {}
                found => check_count(data, found, count)?,
            }
        }
        let layout = Self {
            nodes: new_places(count, choice)?,
        };
        fs::write(&path, serde_json::to_string_pretty(&layout)?)
            .with_context(|| format!("can't write {}", path.display()))?;
        Ok(layout)
    }

    /// The addresses of the client listeners.
    pub fn servers(&self) -> Vec<String> {
        self.nodes
            .iter()
            .map(|node| format!("{}:{}", node.host, node.client))
            .collect()
    }

    /// A free address for one more listener of each node. They aren't stored, so they differ from run to run.
    pub fn further_addresses(&self) -> anyhow::Result<Vec<SocketAddr>> {
        // The stored ports of an earlier run are free, too, until the nodes start.
        let own: Vec<u16> = self.nodes.iter().flat_map(NodePlace::ports).collect();
        let free = free_ports(own.len() + self.nodes.len())?;
        let pairs = self
            .nodes
            .iter()
            .zip(free.into_iter().filter(|port| !own.contains(port)));
        Ok(pairs.map(|(node, port)| SocketAddr::from((node.host, port))).collect())
    }

    fn check(&self, data: &Path, count: u16) -> anyhow::Result<()> {
        check_count(data, self.nodes.len(), count)?;
        for port in self.nodes.iter().flat_map(NodePlace::ports) {
            if !is_free(port) {
                bail!("port {port} is in use: is this cluster already running?");
            }
        }
        Ok(())
    }
}

impl NodePlace {
    fn new(client: u16, controller: u16, http: u16) -> Self {
        Self {
            host: loopback(),
            client,
            controller,
            http,
            namespace: None,
        }
    }

    fn ports(&self) -> [u16; 3] {
        [self.client, self.controller, self.http]
    }
}

fn check_count(data: &Path, found: usize, wanted: u16) -> anyhow::Result<()> {
    if found != usize::from(wanted) {
        bail!(
            "{} contains a cluster of {found} nodes: start it with --nodes {found}, or choose another --data",
            data.display()
        );
    }
    Ok(())
}

fn new_places(count: u16, choice: PortChoice) -> anyhow::Result<Vec<NodePlace>> {
    let wanted = match choice {
        // A cluster that starts at the same time hasn't bound its ports yet.
        PortChoice::Preferred(port) if !claim(port) => return free_places(count),
        PortChoice::From(port) | PortChoice::Preferred(port) => port,
        PortChoice::Free => return free_places(count),
    };
    let mut fixed: Vec<NodePlace> = (0..count)
        .map(|at| {
            NodePlace::new(
                wanted.saturating_add(at),
                wanted.saturating_add(1_000 + at),
                wanted.saturating_add(2_000 + at),
            )
        })
        .collect();
    let usual = USUAL_HTTP_PORT..USUAL_HTTP_PORT.saturating_add(count);
    if matches!(choice, PortChoice::Preferred(_)) && usual.clone().all(is_free) {
        for (place, port) in fixed.iter_mut().zip(usual) {
            place.http = port;
        }
    }
    if fixed.iter().flat_map(NodePlace::ports).all(is_free) {
        return Ok(fixed);
    }
    match choice {
        PortChoice::Preferred(_) | PortChoice::Free => free_places(count),
        PortChoice::From(_) => bail!(
            "a port isn't free: the cluster needs three ranges of {count} ports, starting at {wanted}, {} and {}",
            wanted.saturating_add(1_000),
            wanted.saturating_add(2_000)
        ),
    }
}

fn is_free(port: u16) -> bool {
    platform::bind_loopback(port).is_ok()
}

fn free_places(count: u16) -> anyhow::Result<Vec<NodePlace>> {
    let ports = free_ports(usize::from(count) * 3)?;
    let places = ports.as_chunks::<3>().0.iter();
    Ok(places
        .map(|[client, controller, http]| NodePlace::new(*client, *controller, *http))
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_preferred_port_is_left_to_the_cluster_that_has_claimed_it() {
        let port = free_ports(3).unwrap().into_iter().find(|port| claim(*port)).unwrap();
        assert_ne!(new_places(1, PortChoice::Preferred(port)).unwrap()[0].client, port);
    }
}
