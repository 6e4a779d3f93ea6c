//! Searches in which no message is late. They reach histories of several elections, which have too many orders otherwise.
//!
//! After each step, the nodes that aren't fenced apply the metadata, and the controller handles their requests. A fenced node
//! learns nothing, so a deposed leader goes on appending. Records move only in [`Step::CatchUp`].

use std::hash::Hash;

use types::{LeaderEpoch, Offset};

use crate::checks::Violation;
use crate::fingerprint::Fingerprint;
use crate::moves::Step;
use crate::world::World;

impl World {
    /// Fencing a node that is down doesn't count against the budget.
    pub(crate) fn is_fence_free(&self, at: usize) -> bool {
        self.settings.variant.is_prompt && !self.nodes[at].alive
    }

    /// Takes the steps that follow from `step`.
    pub(crate) fn come_to_rest(&mut self, step: Step) -> Result<(), Violation> {
        match step {
            Step::Append(at) | Step::Switch(at) => self.sync_if_promised(at)?,
            Step::Restart(at, _) if self.nodes[at].alive => {
                self.sync_if_promised(at)?;
                self.unfence(at)?;
            }
            _ => {}
        }
        loop {
            let latest = self.views.len() - 1;
            for at in 0..3 {
                if self.nodes[at].alive && self.learned[at] < latest && !self.latest().is_fenced(self.nodes[at].id) {
                    self.learn(at, latest)?;
                }
            }
            if self.flight.alters.is_empty() {
                break;
            }
            self.take_alter(0)?;
        }
        // A promise is stored at once, unless the scenario is about its changes.
        for at in 0..3 {
            if self.settings.is_always_synced && self.nodes[at].alive && self.nodes[at].has_promise_to_store() {
                self.store_promise(at)?;
            }
        }
        self.flight = std::sync::Arc::default();
        let oldest = self.learned.into_iter().min().unwrap_or(0);
        self.views.drain(..oldest);
        self.learned = self.learned.map(|view| view - oldest);
        Ok(())
    }

    /// A fenced follower catches up, too, but can't join the ISR.
    pub(crate) fn catch_up(&mut self, at: usize) -> Result<bool, Violation> {
        let leader = self.latest().partition().and_then(|partition| partition.leader);
        let is_leader = |it: &usize| *it != at && Some(self.nodes[*it].id) == leader && self.nodes[*it].alive;
        let Some(leader) = (0..3).find(is_leader) else {
            return Ok(false);
        };
        self.learn(at, self.views.len() - 1)?;
        self.flight_mut().follows.clear();
        self.follow(at);
        while !self.flight.follows.is_empty() && self.take_follow(0)? {}
        self.push(leader, at);
        self.sync_if_promised(at)?;
        while !self.flight.acks.is_empty() && self.take_ack(0)? {}
        Ok(true)
    }

    fn sync_if_promised(&mut self, at: usize) -> Result<(), Violation> {
        if self.nodes[at].promise.is_binding() {
            self.sync(at)?;
        }
        Ok(())
    }

    /// Hashes the state without the counters that only tell late messages apart: broker, partition and session epochs.
    ///
    /// The rules only compare leader epochs, so each is hashed by its rank. That makes the states finite without a limit on
    /// elections. A record is identified by its epoch and its offset.
    pub(crate) fn hash_at_rest(&self, hasher: &mut Fingerprint) {
        let Some(partition) = self.latest().partition() else {
            return;
        };
        let mut epochs = vec![partition.leader_epoch];
        epochs.extend(partition.deleted.map(|deleted| LeaderEpoch(deleted.leader_epoch)));
        (partition.leader, partition.deleted.map(|deleted| deleted.below)).hash(hasher);
        for member in &partition.former_members {
            (member.broker, member.log).hash(hasher);
            epochs.push(member.leader_epoch);
        }
        self.visible.len().hash(hasher);
        epochs.extend(self.visible.iter().map(|record| record.epoch));
        for node in &self.nodes {
            let lists = [&partition.isr, &partition.elr, &partition.last_known_elr];
            (
                lists.map(|list| list.contains(&node.id)),
                self.latest().is_fenced(node.id),
            )
                .hash(hasher);
            (node.alive, node.high_watermark(), node.disk, node.flush, node.promise).hash(hasher);
            (node.log.start, node.log.synced, node.log.records.len()).hash(hasher);
            epochs.extend(node.log.records.iter().map(|record| record.epoch));
            let can_act = partition.leader == Some(node.id) || self.budget.appends + self.budget.deletions > 0;
            let leader = node.leader().filter(|_| can_act || node.deleting.is_some());
            (leader.is_some(), node.deleting).hash(hasher);
            let Some(leader) = leader else { continue };
            epochs.push(leader.leader_epoch());
            for (id, remote) in leader.remotes() {
                let acknowledged = remote.end.filter(|end| *end > leader.high_watermark());
                (leader.isr().counts(id), acknowledged).hash(hasher);
            }
            for slot in node.slots.iter().filter(|slot| slot.log_start > Offset::ZERO) {
                (slot.replica, slot.log_start).hash(hasher);
            }
        }
        for epoch in &epochs {
            epochs.iter().filter(|other| *other < epoch).count().hash(hasher);
        }
    }
}
