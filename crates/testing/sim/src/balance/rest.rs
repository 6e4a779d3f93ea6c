//! Checks BAL-5: the moves end, every order is carried out, and the cluster is balanced.

use std::collections::BTreeSet;

use metadata::PartitionRegistration;
use types::BrokerId;

use super::operator::Order;
use super::shape::Policy;
use super::watch::{origin, partitions, without};
use crate::fabric::NodeId;
use crate::mirror::{Outcome, ensure};
use crate::world::World;

/// The moves of any job must end within this time.
const REST_MS: u64 = 15_000;
const POLL_MS: u64 = 100;

impl World {
    /// Runs until the orders are carried out, and the controller plans no further move.
    pub(super) fn finish_moves(&mut self) -> Outcome {
        let until = self.now_ms + REST_MS;
        loop {
            let ask_at = self.now_ms + 10 * POLL_MS;
            while self.unfinished_work().is_some() && self.now_ms < ask_at {
                self.run_for(POLL_MS)?;
            }
            let status = self.balance_status()?;
            if status.stuck_total > 0 && self.balancing.shape.racks > 1 {
                // A drain waits for a broker in maintenance, if only that one keeps a partition's racks.
                self.end_a_maintenance()?;
            }
            let work = self.unfinished_work();
            let moves = status.running_total + status.planned_total + status.stuck_total;
            if work.is_none() && moves == 0 && !status.is_requested {
                self.note(format_args!("the cluster is at rest"));
                self.balancing.watch.is_balance_requested = false;
                return Ok(());
            }
            ensure(self.now_ms < until, "BAL-5", || {
                format!("no rest: {work:?}\n{status:?}")
            })?;
            self.run_for(POLL_MS)?;
        }
    }

    fn unfinished_work(&self) -> Option<String> {
        let (image, state) = (self.watched_image(), &self.balancing);
        if !self.are_living_brokers_active() {
            return Some("a broker is down".to_owned());
        }
        let order = |id: &BrokerId| state.orders.get(&id.0).copied();
        let may_lead = |id: &BrokerId| order(id) != Some(Order::Maintenance);
        let must_leave = |id: &BrokerId| state.lost.contains(&id.0) || order(id) == Some(Order::Drain);
        for (id, it) in partitions(&image) {
            let has_its_leader = match it.replicas.iter().position(may_lead) {
                Some(0) => it.has_preferred_leader(),
                Some(_) => it.leader.as_ref().is_some_and(may_lead),
                None => it.leader.is_some(),
            };
            let states = [
                (it.is_reassigning(), "moves"),
                (it.replicas.iter().any(must_leave), "is on a drained or lost broker"),
                (it.isr.len() < it.replicas.len(), "is under-replicated"),
                (!has_its_leader, "has the wrong leader"),
            ];
            if let Some((_, what)) = states.iter().find(|(applies, _)| *applies) {
                return Some(format!("a partition {what}: {id} {it:?}"));
            }
        }
        let mut brokers = image.brokers();
        let replaced = brokers.find(|it| matches!(order(&it.id), Some(Order::Replace(_))));
        replaced.map(|it| format!("broker {} is still registered", it.id))
    }

    /// Whether the metadata has the current process of each broker that isn't lost.
    fn are_living_brokers_active(&self) -> bool {
        let (image, views) = (self.watched_image(), self.views());
        views.len() == self.balancing.living().len()
            && self.hosts.values().all(|host| host.stopping.is_none())
            && views.iter().all(|view| {
                let broker = image.broker(BrokerId(view.node));
                broker.is_some_and(|it| it.is_active() && Some(it.epoch) == view.broker_epoch)
            })
    }

    /// The balancer's moves may run. An operator's move to a lost broker would wait until the operator cancels it.
    pub(super) fn can_lose_a_broker(&self) -> bool {
        let watch = &self.balancing.watch;
        self.are_living_brokers_active()
            && partitions(&watch.image).all(|(id, it)| {
                without(&origin(it), &it.isr).is_empty() && !(it.is_reassigning() && watch.is_by_hand(id, it))
            })
    }

    pub(super) fn has_running_moves(&self) -> bool {
        partitions(&self.balancing.watch.image).any(|(_, it)| it.is_reassigning())
    }

    /// Whether exactly the assigned replicas exist, each with all committed records.
    pub(super) fn has_whole_replicas(&self) -> bool {
        let image = self.watched_image();
        self.replicas.len() == image.replica_count()
            && self.replicas.iter().all(|replica| {
                let end = self.invariants.committed().end(replica.id);
                let partition = image.partition(replica.id);
                partition.is_some_and(|it| it.replicas.contains(&BrokerId(replica.node)))
                    && (replica.log_end, replica.high_watermark) == (end, end)
            })
    }

    /// Checks what the cluster must have done by itself.
    pub(super) fn check_policy_is_met(&self) -> Outcome {
        let state = &self.balancing;
        match state.shape.policy {
            Policy::Leaders => Ok(()),
            // Other jobs may take replicas from a broker that has filled, so only one that never got any is a fault.
            Policy::NewBrokers => {
                let mut empty = state.open();
                empty.retain(|it| *it > state.shape.founders && !state.watch.served.contains(&BrokerId(*it)));
                self.check_replica_counts(&empty)
            }
            Policy::All => self.check_balanced(),
        }
    }

    /// Checks that no single move of a partition that may still move would mend its racks or an overloaded broker.
    pub(super) fn check_balanced(&self) -> Outcome {
        let (shape, open) = (self.balancing.shape, self.balancing.open());
        self.check_no_move("spreads its racks", &open, |partition, from, to| {
            !partition.replicas.contains(&to)
                && shape.racks_of(&swapped(partition, from, to)) > shape.racks_of(&partition.replicas)
        })?;
        self.check_replica_counts(&open)?;
        let image = self.watched_image();
        let leaders = |id| {
            let preferred = partitions(&image).filter(|(_, it)| it.preferred_leader() == Some(id));
            preferred.count()
        };
        self.check_no_move("levels the leaders", &open, |partition, from, to| {
            partition.preferred_leader() == Some(from)
                && partition.replicas.contains(&to)
                && self.is_uneven(leaders, from, to)
        })
    }

    fn check_replica_counts(&self, targets: &[NodeId]) -> Outcome {
        let (shape, image) = (self.balancing.shape, self.watched_image());
        self.check_no_move("levels the replicas", targets, |partition, from, to| {
            !partition.replicas.contains(&to)
                && shape.racks_of(&swapped(partition, from, to)) >= shape.racks_of(&partition.replicas)
                && self.is_uneven(|id| image.partitions_of(id).count(), from, to)
        })
    }

    /// Whether `from` has over 10 % more than the mean, and `to` less than the mean.
    fn is_uneven(&self, count: impl Fn(BrokerId) -> usize, from: BrokerId, to: BrokerId) -> bool {
        let open = self.balancing.open();
        let total: usize = open.iter().map(|it| count(BrokerId(*it))).sum();
        count(from) > (total * 11).div_ceil(open.len() * 10) && count(to) < total / open.len()
    }

    fn check_no_move(
        &self,
        gain: &str,
        targets: &[NodeId],
        gains: impl Fn(&PartitionRegistration, BrokerId, BrokerId) -> bool,
    ) -> Outcome {
        let watch = &self.balancing.watch;
        let open: BTreeSet<BrokerId> = self.balancing.open().into_iter().map(BrokerId).collect();
        for (id, partition) in partitions(&watch.image).filter(|(id, _)| !watch.moved.contains(id)) {
            for from in partition.replicas.iter().filter(|it| open.contains(it)) {
                let to = targets.iter().find(|to| gains(partition, *from, BrokerId(**to)));
                ensure(to.is_none(), "BAL-5", || {
                    format!("the cluster rests, but a move {gain}: {id} from {from} to {to:?}")
                })?;
            }
        }
        Ok(())
    }
}

fn swapped(partition: &PartitionRegistration, from: BrokerId, to: BrokerId) -> Vec<BrokerId> {
    [without(&partition.replicas, &[from]), vec![to]].concat()
}
