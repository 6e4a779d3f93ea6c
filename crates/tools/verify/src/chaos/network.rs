//! A private network for the nodes. Each node has its own network namespace, with one link to a bridge in another
//! namespace. Faults cut links and drop packets only inside these namespaces, so the machine's own network isn't
//! affected.
//!
//! ```text
//! node 1 ── eth0 198.18.x.1 ──┐
//! node 2 ── eth0 198.18.x.2 ──┤ bridge (namespace hub) ── 198.18.x.254, this process
//! node 3 ── eth0 198.18.x.3 ──┘
//! ```
//!
//! The addresses are reserved for tests (RFC 2544). Creating the network needs root, `ip`, `nsenter` and `iptables`.

use std::net::{Ipv4Addr, UdpSocket};
use std::process::Command;

use anyhow::{Context as _, Result};
use clap::ValueEnum as _;
use processes::{Layout, NodePlace, Resource, Trail, run_command};

use super::delay_line::DelayLine;
use super::fault::{Cut, FaultKind};

/// Every node uses the same ports, because it is alone in its namespace.
const CLIENT_PORT: u16 = 9092;
const CONTROLLER_PORT: u16 = 9093;
const HTTP_PORT: u16 = 9644;
/// The last byte of this process's IP address in the private network.
const OWN_HOST: u8 = 254;
/// The source ports of misdirected connections. They are below those that Linux chooses.
const MISDIRECTED_PORTS: (u16, u16) = (1_024, 8_191);

/// The network namespaces of the test cluster's nodes and of their bridge. Dropping this value deletes the namespaces.
#[derive(Debug)]
pub(crate) struct Network {
    /// The prefix of all namespace and link names.
    tag: String,
    subnet: [u8; 3],
    nodes: u8,
    delay_lines: Vec<DelayLine>,
    /// Lists the namespaces and the link in a file, so that they can be removed if this process is killed. This handle
    /// keeps the file until `drop` has deleted the namespaces.
    trail: Trail,
}

impl Network {
    /// Creates a network for nodes 1 to `nodes`, which is ready for these kinds of faults.
    ///
    /// # Errors
    /// Fails if the network namespaces can't be set up on this machine. The message lists the requirements.
    pub(crate) fn create(nodes: u8, kinds: &[FaultKind], trail: &Trail) -> Result<Self> {
        platform::require_linux("a network fault")?;
        let id = std::process::id();
        let mut network = Self {
            tag: format!("kv{id}"),
            subnet: free_subnet(id, |address| UdpSocket::bind((address, 0)).is_ok()),
            nodes,
            delay_lines: Vec::new(),
            trail: trail.clone(),
        };
        network.build().context(
            "network faults need namespaces: run as root on Linux, with `ip` (iproute2) and `iptables`; \
             or leave them out of --chaos",
        )?;
        for kind in FaultKind::value_variants().iter().filter(|kind| kinds.contains(kind)) {
            let prepared = (1..=nodes).try_for_each(|node| network.prepare(*kind, node));
            prepared.with_context(|| format!("this kernel's netfilter can't do the fault `{}`", kind.name()))?;
        }
        Ok(network)
    }

    /// Sets up and tries what a fault needs, so that a run is refused before it starts.
    fn prepare(&mut self, kind: FaultKind, node: u8) -> Result<()> {
        match kind {
            FaultKind::LargePackets => self.cut(node.into(), Cut::LargePackets)?,
            FaultKind::Slow => {
                self.delay_lines.push(DelayLine::start(&self.namespace(node))?);
                self.cut(node.into(), Cut::Slow)?;
            }
            FaultKind::SwapAddresses => {
                let forward = "cd /proc/sys/net/ipv4 && echo 1 > ip_forward && echo 0 | tee conf/*/send_redirects";
                ip(&["netns", "exec", &self.namespace(node), "sh", "-c", forward])?;
                let (own, (first, last)) = (self.text(node), MISDIRECTED_PORTS);
                self.rule(
                    node,
                    &format!("-t nat -A POSTROUTING -o eth0 -p tcp ! -s {own} -j SNAT --to {own}:{first}-{last}"),
                )?;
            }
            _ => return Ok(()),
        }
        self.heal(node.into())
    }

    /// The addresses of the nodes.
    pub(crate) fn layout(&self) -> Layout {
        let place = |id| NodePlace {
            host: self.address(id),
            client: CLIENT_PORT,
            controller: CONTROLLER_PORT,
            http: HTTP_PORT,
            namespace: Some(self.namespace(id)),
        };
        Layout {
            nodes: (1..=self.nodes).map(place).collect(),
        }
    }

    /// Cuts connections of a node.
    pub(crate) fn cut(&self, node: i32, cut: Cut) -> Result<()> {
        let node = self.number(node)?;
        match cut {
            Cut::All => ip(&["-n", &self.hub(), "link", "set", &port(node), "down"]),
            Cut::Peers => (1..=self.nodes)
                .filter(|peer| *peer != node)
                .try_for_each(|peer| self.drop_both_ways(node, peer)),
            Cut::Link(peer) => self.drop_both_ways(node, self.number(peer)?),
            Cut::Incoming(peer) => self.drop_incoming(node, self.number(peer)?),
            Cut::ControllerPort => self.rule(
                node,
                &format!("-A INPUT -i eth0 -p tcp --dport {CONTROLLER_PORT} -j DROP"),
            ),
            Cut::BrokerPort => self.rule(node, &format!("-A INPUT -i eth0 -p tcp --dport {CLIENT_PORT} -j DROP")),
            Cut::Outgoing => self.rule(
                node,
                &format!("-A OUTPUT -o eth0 -p tcp --dport {CLIENT_PORT}:{CONTROLLER_PORT} -j DROP"),
            ),
            Cut::LargePackets => self.between_nodes(node, "-m length --length 1001:65535 -j DROP"),
            Cut::Slow => self.between_nodes(node, "-j NFQUEUE"),
        }
    }

    /// Leads new connections for `node` to `heir`, as an outdated name does. Address translation stands in for a name
    /// server, so the machine's resolver isn't touched. It also keeps an open connection with the node that it has reached.
    pub(crate) fn misdirect(&self, node: i32, heir: i32) -> Result<()> {
        let (heir, (first, last)) = (self.text(self.number(heir)?), MISDIRECTED_PORTS);
        self.rule(
            self.number(node)?,
            &format!("-t nat -A PREROUTING -p tcp --syn ! --sport {first}:{last} -j DNAT --to {heir}"),
        )
    }

    pub(crate) fn correct_name(&self, node: i32) -> Result<()> {
        self.rule(self.number(node)?, "-t nat -F PREROUTING")
    }

    /// Restores all connections of a node.
    pub(crate) fn heal(&self, node: i32) -> Result<()> {
        let node = self.number(node)?;
        ip(&["-n", &self.hub(), "link", "set", &port(node), "up"])?;
        self.iptables(node, &["-F"])
    }

    /// Drops packets between two nodes in both directions. Both rules go into the namespace of `node`, so that
    /// [`Self::heal`] of this node restores the link.
    fn drop_both_ways(&self, node: u8, peer: u8) -> Result<()> {
        self.drop_incoming(node, peer)?;
        self.iptables(node, &["-A", "OUTPUT", "-d", &self.text(peer), "-j", "DROP"])
    }

    fn drop_incoming(&self, node: u8, peer: u8) -> Result<()> {
        self.iptables(node, &["-A", "INPUT", "-s", &self.text(peer), "-j", "DROP"])
    }

    /// Applies a rule to the packets between a node and all other nodes.
    fn between_nodes(&self, node: u8, rule: &str) -> Result<()> {
        let clients = self.text(OWN_HOST);
        self.rule(node, &format!("-A INPUT -i eth0 ! -s {clients} {rule}"))?;
        self.rule(node, &format!("-A OUTPUT -o eth0 ! -d {clients} {rule}"))
    }

    fn rule(&self, node: u8, words: &str) -> Result<()> {
        self.iptables(node, &Vec::from_iter(words.split(' ')))
    }

    fn build(&self) -> Result<()> {
        let hub = self.hub();
        let namespaces = (1..=self.nodes).map(|node| self.namespace(node));
        for name in std::iter::once(self.hub()).chain(namespaces) {
            self.trail.note(&Resource::Namespace(name))?;
        }
        self.trail.note(&Resource::Link(self.tag.clone()))?;
        ip(&["netns", "add", &hub])?;
        ip(&["-n", &hub, "link", "add", "bridge", "type", "bridge"])?;
        ip(&["-n", &hub, "link", "set", "bridge", "up"])?;
        for node in 1..=self.nodes {
            let (name, port) = (self.namespace(node), port(node));
            ip(&["netns", "add", &name])?;
            ip(&[
                "-n", &name, "link", "add", "eth0", "type", "veth", "peer", "name", &port, "netns", &hub,
            ])?;
            ip(&["-n", &hub, "link", "set", &port, "master", "bridge", "up"])?;
            let address = format!("{}/24", self.text(node));
            ip(&["-n", &name, "addr", "add", &address, "dev", "eth0"])?;
            ip(&["-n", &name, "link", "set", "lo", "up"])?;
            ip(&["-n", &name, "link", "set", "eth0", "up"])?;
            self.iptables(node, &["-L", "-n"])?;
        }
        let own = self.tag.as_str();
        ip(&[
            "link", "add", own, "type", "veth", "peer", "name", "outside", "netns", &hub,
        ])?;
        ip(&["-n", &hub, "link", "set", "outside", "master", "bridge", "up"])?;
        ip(&["addr", "add", &format!("{}/24", self.text(OWN_HOST)), "dev", own])?;
        ip(&["link", "set", own, "up"])
    }

    fn iptables(&self, node: u8, arguments: &[&str]) -> Result<()> {
        run_command(
            Command::new("ip")
                .args(["netns", "exec", &self.namespace(node), "iptables", "-w"])
                .args(arguments),
        )
    }

    fn number(&self, node: i32) -> Result<u8> {
        u8::try_from(node)
            .ok()
            .filter(|node| (1..=self.nodes).contains(node))
            .with_context(|| format!("no node {node} in the network"))
    }

    fn hub(&self) -> String {
        format!("{}hub", self.tag)
    }

    fn namespace(&self, node: u8) -> String {
        format!("{}n{node}", self.tag)
    }

    fn address(&self, host: u8) -> Ipv4Addr {
        let [a, b, c] = self.subnet;
        Ipv4Addr::new(a, b, c, host)
    }

    fn text(&self, host: u8) -> String {
        self.address(host).to_string()
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // A deleted namespace also removes its links. Errors are ignored, because some namespaces may not exist.
        for node in 1..=self.nodes {
            let _ = ip(&["netns", "del", &self.namespace(node)]);
        }
        let _ = ip(&["link", "del", &self.tag]);
        let _ = ip(&["netns", "del", &self.hub()]);
    }
}

/// One of the 512 subnets of 198.18.0.0/15 in which this machine has no address yet. The search starts at the process
/// id, so that runs which start at the same moment choose different subnets.
fn free_subnet(process: u32, is_local: impl Fn(Ipv4Addr) -> bool) -> [u8; 3] {
    let subnet = |number: u32| [198, 18 + u8::from(number % 2 == 1), (number / 2 % 256) as u8];
    let mut subnets = (process..).take(512).map(subnet);
    let free = subnets.find(|&[a, b, c]| !is_local(Ipv4Addr::new(a, b, c, OWN_HOST)));
    free.unwrap_or(subnet(process))
}

/// The name of the bridge's port for a node.
fn port(node: u8) -> String {
    format!("p{node}")
}

fn ip(arguments: &[&str]) -> Result<()> {
    run_command(Command::new("ip").args(arguments))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_subnet_of_another_run_is_skipped() {
        assert_eq!(free_subnet(516, |_| false), [198, 18, 2]);
        let taken = Ipv4Addr::new(198, 18, 2, OWN_HOST);
        assert_eq!(free_subnet(516, |address| address == taken), [198, 19, 2]);
    }
}
