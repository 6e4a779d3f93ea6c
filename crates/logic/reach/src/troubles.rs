//! Says who can't reach whom, and who is slow.

use std::collections::BTreeMap;

use crate::path::{PathFault, Port};
use crate::survey::View;

/// The most troubles that are named, and the most nodes in one of them.
const NAMED: usize = 12;

/// A fault of the network, for the operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trouble {
    /// Whether a node is slow. Otherwise paths are broken.
    pub is_slow: bool,
    /// The node or its port. Voters name the same trouble by the same subject.
    pub subject: String,
    /// What is wrong, as a sentence.
    pub problem: String,
}

impl View {
    /// The slow nodes, then the ports that the most nodes can't reach.
    #[must_use]
    pub fn troubles(&self) -> Vec<Trouble> {
        let slow = self.slow.iter().map(|(node, (own, usual))| Trouble {
            is_slow: true,
            subject: format!("node {node}"),
            problem: format!(
                "node {node} is slow: its round trips take {} ms, and those between the other nodes {} ms",
                own.as_millis(),
                usual.as_millis()
            ),
        });
        let mut by_port: BTreeMap<_, (Vec<String>, PathFault)> = BTreeMap::new();
        for ((to, port, from), fault) in &self.broken {
            let (nodes, plainest) = by_port.entry((*to, *port)).or_insert((Vec::new(), *fault));
            nodes.push(from.to_string());
            *plainest = (*plainest).min(*fault);
        }
        let mut ports = Vec::from_iter(by_port);
        ports.sort_by_key(|(_, (nodes, _))| std::cmp::Reverse(nodes.len()));
        let broken = ports.into_iter().map(|((to, port), (nodes, fault))| {
            let subject = match port {
                Port::Controller => format!("the controller port of node {to}"),
                Port::Broker(_) => format!("the broker port of node {to}"),
            };
            let who = match nodes.len() {
                1 => format!("node {}", nodes[0]),
                ..=NAMED => format!("nodes {}", nodes.join(", ")),
                count => format!("{count} nodes"),
            };
            let why = match fault {
                PathFault::NoConnection => "no connection opens within 1 s",
                PathFault::LargePackets => "small packets arrive, and large ones are lost",
                PathFault::NoName => "its host name isn't resolved",
                PathFault::NoAnswer => "connections open, but that node doesn't answer",
            };
            Trouble {
                is_slow: false,
                problem: format!("{who} can't reach {subject}: {why}"),
                subject,
            }
        });
        slow.chain(broken).take(NAMED).collect()
    }
}
