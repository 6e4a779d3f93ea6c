//! The faults of one run.

use rand::RngExt;
use rand::seq::SliceRandom;

use crate::fabric::{BROKER_PORT, CONTROLLER_PORT, NodeId};
use crate::faults::Fault;
use crate::invariants::Violation;
use crate::world::World;

/// The round trip with which a whole cluster must work.
const LONG_ROUND_TRIP_MS: u64 = 400;
/// Longer than any run.
const FOR_GOOD_MS: u64 = 600_000;

/// What goes wrong, mostly with one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mishap {
    ControllerPortClosed,
    /// Only the nodes that aren't voters are kept out.
    ControllerPortClosedToBrokers,
    BrokerPortClosed,
    AllPortsClosed,
    OpensNothing,
    OpensNothingToBrokers,
    LinkCut,
    LargePacketsLost,
    Slow,
    AllSlow,
    NewBrokerClosed,
    AddressesSwapped,
}

/// Each mishap with its name in the statistics.
pub(super) const MISHAPS: [(Mishap, &str); 12] = [
    (Mishap::ControllerPortClosed, "controller port closed"),
    (
        Mishap::ControllerPortClosedToBrokers,
        "controller port closed to brokers",
    ),
    (Mishap::BrokerPortClosed, "broker port closed"),
    (Mishap::AllPortsClosed, "all ports closed"),
    (Mishap::OpensNothing, "no outgoing connections"),
    (Mishap::OpensNothingToBrokers, "no connections to brokers"),
    (Mishap::LinkCut, "lasting cut"),
    (Mishap::LargePacketsLost, "large packets lost"),
    (Mishap::Slow, "slow node"),
    (Mishap::AllSlow, "long round trips"),
    (Mishap::NewBrokerClosed, "new broker behind a firewall"),
    (Mishap::AddressesSwapped, "names that move"),
];

impl Mishap {
    /// Whether the node must not be the active controller, and whether it must not lead.
    pub(super) fn costs_roles(self) -> (bool, bool) {
        match self {
            Self::ControllerPortClosed => (true, false),
            Self::BrokerPortClosed | Self::OpensNothingToBrokers | Self::NewBrokerClosed => (false, true),
            Self::AllPortsClosed | Self::OpensNothing | Self::LargePacketsLost | Self::Slow => (true, true),
            Self::ControllerPortClosedToBrokers | Self::LinkCut | Self::AllSlow | Self::AddressesSwapped => {
                (false, false)
            }
        }
    }
}

impl World {
    /// Lets the mishap begin, and returns the node that it strikes. Half of the time that is the active controller.
    pub(super) fn strike(&mut self, mishap: Mishap) -> Result<NodeId, Violation> {
        let spare = self.scenario.nodes;
        let mut nodes = Vec::from_iter(1..spare);
        nodes.shuffle(&mut self.dice);
        let active = self.active_controller().filter(|_| self.dice.random_bool(0.5));
        let node = if mishap == Mishap::NewBrokerClosed {
            spare
        } else {
            active.unwrap_or(nodes[0])
        };
        self.note(format_args!("{mishap:?} strikes node {node}"));
        let others = Vec::from_iter(nodes.iter().copied().filter(|other| *other != node));
        let inward = |port| others.iter().chain(&[0]).map(move |from| (*from, node, port));
        let outward = |port| others.iter().map(move |to| (node, *to, port));
        let both_ways = || others.iter().flat_map(|other| [(node, *other), (*other, node)]);
        let ports = [CONTROLLER_PORT, BROKER_PORT].into_iter();
        let mut paths = super::Paths::default();
        match mishap {
            Mishap::ControllerPortClosed => paths.closed.extend(inward(CONTROLLER_PORT)),
            Mishap::ControllerPortClosedToBrokers => {
                // A broker that starts during the fault has no metadata.
                let restarted = (super::VOTERS + 1..spare).map(|broker| (broker, 50));
                if self.dice.random() {
                    self.inflict(Fault::Kill(restarted.collect()))?;
                }
                paths
                    .closed
                    .extend(inward(CONTROLLER_PORT).filter(|path| path.0 > super::VOTERS));
            }
            Mishap::BrokerPortClosed => paths.closed.extend(inward(BROKER_PORT)),
            Mishap::AllPortsClosed => paths.closed.extend(ports.flat_map(inward)),
            Mishap::OpensNothing => paths.closed.extend(ports.flat_map(outward)),
            Mishap::OpensNothingToBrokers => paths.closed.extend(outward(BROKER_PORT)),
            Mishap::LinkCut if self.dice.random() => self.inflict(Fault::CutPair(node, others[0], FOR_GOOD_MS))?,
            Mishap::LinkCut => self.inflict(Fault::CutOneWay(others[0], node, FOR_GOOD_MS))?,
            Mishap::LargePacketsLost => {
                let (bytes, spared) = (self.dice.random_range(500..1_400), self.dice.random_range(0..3));
                let lossy = both_ways().filter(|(from, _)| u8::from(*from == node) != spared);
                paths.largest_bytes.extend(lossy.map(|path| (path, bytes)));
            }
            Mishap::Slow => {
                let ms = self.dice.random_range(90..400);
                paths.delays_ms.extend(both_ways().map(|path| (path, ms)));
            }
            Mishap::AllSlow => {
                let pairs = nodes.iter().flat_map(|from| nodes.iter().map(|to| (*from, *to)));
                let pairs = pairs.filter(|(from, to)| from != to);
                paths.delays_ms.extend(pairs.map(|path| (path, LONG_ROUND_TRIP_MS / 2)));
                if self.dice.random() {
                    self.inflict(Fault::Kill(vec![(node, FOR_GOOD_MS)]))?;
                }
            }
            Mishap::NewBrokerClosed => {
                paths.closed.extend(inward(BROKER_PORT));
                self.hosts
                    .entry(node)
                    .and_modify(|host| host.start_at = Some(self.now_ms));
            }
            Mishap::AddressesSwapped => {
                let (count, lag_ms) = (
                    self.dice.random_range(2..=nodes.len()),
                    self.dice.random_range(0..3_000),
                );
                self.swap_addresses(&nodes[..count], lag_ms)?;
                self.run_for(lag_ms)?;
            }
        }
        *self.fabric.paths.lock() = paths;
        Ok(node)
    }
}
