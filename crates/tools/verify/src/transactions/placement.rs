//! The nodes that coordinate the clients' transactions and lead their partitions.

use std::time::Duration;

use history::{Event, TransactionEvent};
use terminal::cluster_state::ClusterState;

use super::setup::{COPY_JOBS, PARTITIONS, WRITERS, name};
use crate::plan::Plan;

/// A snapshot of which nodes are transaction coordinators and partition leaders. In the default value, none of them is
/// known.
#[derive(Debug, Default)]
pub(crate) struct Placement {
    /// The transaction coordinator of each client, if known.
    coordinators: Vec<Option<i32>>,
    /// The leader of each partition, if known.
    leaders: Vec<Option<i32>>,
}

impl Placement {
    /// Asks the cluster for the current transaction coordinators and partition leaders.
    pub(crate) fn of(plan: &Plan, state: &ClusterState) -> Self {
        if !plan.transactions {
            return Self::default();
        }
        let coordinator = |client| state.transaction_coordinator(&name(plan, client), Duration::ZERO).ok();
        let leader = |partition| state.leader(&plan.transactions_topic(), partition).ok();
        Self {
            coordinators: WRITERS.chain(COPY_JOBS).map(coordinator).collect(),
            leaders: (0..PARTITIONS).map(leader).collect(),
        }
    }

    /// The transaction coordinator that fault number `fault` may target. Odd numbers get the coordinator of each client
    /// in turn. Even numbers get `None`, so that those faults can target a group coordinator instead.
    pub(crate) fn coordinator(&self, fault: u32) -> Option<i32> {
        let client = (fault as usize / 2).checked_rem(self.coordinators.len())?;
        self.coordinators.get(client)?.filter(|_| fault % 2 == 1)
    }

    /// Builds the history event for the kill of `node`. The event lists the clients that the node coordinates and the
    /// partitions that it leads.
    pub(crate) fn kill_of(&self, node: i32) -> Event {
        Event::Transaction(TransactionEvent::NodeKilled {
            coordinates: on_node(0.., &self.coordinators, node),
            leads: on_node(0.., &self.leaders, node),
        })
    }
}

fn on_node<T>(numbers: impl Iterator<Item = T>, nodes: &[Option<i32>], node: i32) -> Vec<T> {
    numbers
        .zip(nodes)
        .filter_map(|(number, own)| (*own == Some(node)).then_some(number))
        .collect()
}
