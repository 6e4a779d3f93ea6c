//! Host names that lead to the wrong host for a while.
//!
//! A connection between nodes stays with the host that it has reached, also after the name is corrected. It ends with
//! either process, or when the caller drops it, as `rpc::GrpcNetwork` does (NAME-1). The workloads' clients always
//! reach the right host. Mirrors of other sites don't.

use std::collections::BTreeMap;
use std::time::Duration;

use bugs::Bug;
use parking_lot::Mutex;
use rpc::{NetworkError, PeerAddress};

use crate::fabric::{CONTROLLER_PORT, Fabric, NodeId, Target, host_name, node_of};
use crate::faults::Fault;
use crate::invariants::Violation;
use crate::world::World;

/// The time that swapped nodes are down.
const RESTART_MS: u64 = 50;

/// The caller, the node whose name it has resolved, and the port.
type Connection = (NodeId, NodeId, u16);

/// The names and connections that lead to the wrong host.
#[derive(Debug, Default)]
pub(crate) struct Names {
    /// For a node's name: the host that has its former address, and the time of the correction.
    outdated: Mutex<BTreeMap<NodeId, (NodeId, u64)>>,
    kept: Mutex<BTreeMap<Connection, NodeId>>,
}

impl Names {
    pub(crate) fn on_exit(&self, node: NodeId) {
        self.kept
            .lock()
            .retain(|(from, ..), host| *from != node && *host != node);
    }

    pub(crate) fn close(&self, from: NodeId, to: &PeerAddress) {
        if let Some(named) = node_of(to).filter(|_| !bugs::is_planted(Bug::WrongNodeKept)) {
            self.kept.lock().remove(&(from, named, to.port));
        }
    }
}

impl Fabric {
    /// The true address of the host that a call of `from` reaches.
    pub(crate) fn resolve(&self, from: NodeId, to: &PeerAddress) -> PeerAddress {
        let wrong = node_of(to).filter(|_| from != 0).and_then(|named| {
            let kept = self.names.kept.lock().get(&(from, named, to.port)).copied();
            let outdated = self.names.outdated.lock().get(&named).copied();
            let outdated = outdated.filter(|(_, until)| self.slice_ms() < *until);
            kept.or(outdated.map(|(host, _)| host))
        });
        wrong.map_or_else(|| to.clone(), |host| PeerAddress::new(&host_name(host), to.port))
    }

    /// As [`Self::resolve`], and keeps the connection. A node refuses a call that is meant for another one.
    pub(crate) async fn connect_by_name(&self, from: NodeId, to: &PeerAddress) -> Result<PeerAddress, NetworkError> {
        let reached = self.resolve(from, to);
        if reached.is_at(to) {
            return Ok(reached);
        }
        let (Some(named), Target::Process(host, _)) = (node_of(to), self.target(&reached)) else {
            return Ok(reached);
        };
        // A Kafka client has a connection of its own.
        if to.node.is_some() || to.port == CONTROLLER_PORT {
            self.names.kept.lock().insert((from, named, to.port), host);
        }
        if to.node.is_none() || self.is_cut(from, host) {
            return Ok(reached);
        }
        tokio::time::sleep(Duration::from_millis(2 * self.delay(from, host))).await;
        self.names.close(from, to);
        Err(NetworkError::Unreachable {
            to: to.clone(),
            reason: format!("the address leads to node {host}"),
        })
    }
}

impl World {
    /// Kills these nodes, and starts each with the address of the one before it. The names follow after `lag_ms`.
    /// Returns at once.
    pub(crate) fn swap_addresses(&mut self, nodes: &[NodeId], lag_ms: u64) -> Result<(), Violation> {
        self.note(format_args!(
            "nodes {nodes:?} swap addresses, the names follow in {lag_ms} ms"
        ));
        *self.faults.entry("swapped addresses").or_default() += 1;
        let heirs = nodes.iter().cycle().skip(1).map(|heir| (*heir, self.now_ms + lag_ms));
        self.fabric
            .names
            .outdated
            .lock()
            .extend(nodes.iter().copied().zip(heirs));
        self.inflict(Fault::Kill(nodes.iter().map(|node| (*node, RESTART_MS)).collect()))
    }
}

#[cfg(test)]
mod tests {
    use rand::RngExt;
    use rand::seq::SliceRandom;

    use super::*;
    use crate::run::{Report, run_with};
    use crate::tests::{assert_kept, calm, start_log};
    use crate::world::Scenario;

    /// Swaps two or three nodes. Every partition must be whole and take writes soon after the names are right.
    fn swap(seed: u64, bug: Option<Bug>) -> Report {
        start_log();
        let scenario = Scenario {
            partitions: 3,
            bug,
            ..calm(seed)
        };
        run_with(scenario, 60, |world| {
            world.run_for(500)?;
            let (mut nodes, lag_ms) = ([1, 2, 3], world.dice.random_range(500..4_000));
            nodes.shuffle(&mut world.dice);
            world.swap_addresses(&nodes[usize::from(world.scenario.seed.is_multiple_of(2))..], lag_ms)?;
            world.run_for(lag_ms)?;
            let before = [0, 1, 2].map(|at| (at, world.history.acked_in(at)));
            let is_back = |world: &World| {
                before.iter().all(|(at, acked)| world.history.acked_in(*at) > *acked) && world.all_in_sync()
            };
            let late = Violation::new("REACH", "no recovery 10 s after the names were right".to_owned());
            world.run_until(10_000, is_back)?.then_some(()).ok_or(late)
        })
    }

    #[test]
    fn writes_resume_when_the_names_follow_swapped_addresses() {
        for seed in 1..=4 {
            assert_kept(seed, &swap(seed, None));
        }
    }

    #[test]
    fn a_kept_connection_to_the_wrong_node_is_found() {
        let violation = swap(1, Some(Bug::WrongNodeKept)).violation;
        assert_eq!(violation.map(|violation| violation.id), Some("REACH"));
    }
}
