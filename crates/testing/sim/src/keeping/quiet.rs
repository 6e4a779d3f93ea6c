//! Failovers of a partition that gets no later writes. Those would give the current logs the newest leader epoch, and
//! hide an election that prefers a stale log.

use std::sync::atomic::Ordering;

use rand::RngExt;
use types::TopicIdPartition;

use super::schedule::UNTIL_STARTED_MS;
use crate::clients::TOPIC;
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::invariants::Violation;
use crate::view::ReplicaView;
use crate::world::World;

/// An election that is possible has happened after this time.
const ELECTION_MS: u64 = 4_000;

impl World {
    /// Two replicas lead in turn, each alone, and append different records. The last leader appends none, and commits
    /// what it has with the third replica. Then all nodes go down.
    pub(super) fn fail_over_quietly(&mut self) -> Result<(), Violation> {
        *self.faults.entry("quiet failover").or_default() += 1;
        self.end_chaos();
        self.clients.quiet.store(true, Ordering::Relaxed);
        let (id, order) = (self.first_partition(TOPIC)?, self.any_replicas(self.hosts.len()));
        self.run_until(ELECTION_MS, |world| world.isr_size(id) == order.len())?;
        self.restart_with_broker(order[2], false)?;
        self.run_until(ELECTION_MS, |world| world.isr_size(id) < order.len())?;
        self.run_for(500)?;
        for turn in (0..self.dice.random_range(2..=4)).rev() {
            if self.lead_alone(id, order[turn % 2], order[1 - turn % 2])? && turn > 0 {
                let (producer, count) = (self.producer(None), self.dice.random_range(1..4));
                self.start_client(async move { producer.send_to_leader(id, &vec![(0, true); count]).await });
                self.run_for(500)?;
            }
        }
        self.restart_with_broker(order[2], true)?;
        self.run_until(ELECTION_MS, |world| world.isr_size(id) > 1)?;
        // A consumer reads the committed records meanwhile.
        self.run_for(1_000)?;
        let downtimes = Vec::from_iter(order.iter().map(|node| (*node, self.dice.random_range(20..2_000))));
        self.inflict(if self.scenario.synced {
            Fault::PowerCut(downtimes)
        } else {
            Fault::Kill(downtimes)
        })?;
        self.run_for(ELECTION_MS)?;
        self.clients.quiet.store(false, Ordering::Relaxed);
        Ok(())
    }

    /// Restarts a node. Without its broker, it still votes in the metadata quorum.
    pub(super) fn restart_with_broker(&mut self, node: NodeId, has_broker: bool) -> Result<(), Violation> {
        self.hosts.entry(node).and_modify(|host| host.has_broker = has_broker);
        self.inflict(Fault::Kill(vec![(node, 20)]))
    }

    /// Kills `other`, and starts `node` if it is down. Returns whether it becomes the only member of the ISR.
    pub(super) fn lead_alone(&mut self, id: TopicIdPartition, node: NodeId, other: NodeId) -> Result<bool, Violation> {
        self.inflict(Fault::Kill(vec![(other, UNTIL_STARTED_MS)]))?;
        self.start_after(node, 20);
        self.run_until(ELECTION_MS, |world| {
            let leads = |it: &ReplicaView| it.id == id && it.node == node && it.is_leader;
            world.isr_size(id) == 1 && world.replicas.iter().any(leads)
        })
    }

    pub(super) fn isr_size(&self, id: TopicIdPartition) -> usize {
        let partition = self.invariants.newest().and_then(|image| image.partition(id));
        partition.map_or(0, |partition| partition.isr.len())
    }
}
