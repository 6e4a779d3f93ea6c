//! The random part of a run: the faults of the other workloads, harmed files, and the administrator's actions.

use std::sync::Arc;

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use types::{Offset, TopicIdPartition};

use super::administrator::{Action, Configs};
use super::ledger::all_partitions;
use super::lost_metadata::rolled_back;
use super::offsets::Committer;
use super::stored_log::LOG_DIRS;
use super::undoer::{KINDS, SCRATCH};
use crate::clients::TOPIC;
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::invariants::Violation;
use crate::transactions::{Router, TABLE};
use crate::world::World;

/// A run has one random step for this part of [`crate::Scenario::chaos_ms`].
const STEP_MS: u64 = 400;
/// A topic gets no more partitions than this.
const PARTITIONS_MAX: i32 = 2;
/// The downtime of a node that a later step starts.
pub(super) const UNTIL_STARTED_MS: u64 = 600_000;

pub(super) const PLAIN: Configs = &[("segment.ms", "700")];
pub(super) const COMPACTED: Configs = &[
    ("cleanup.policy", "compact"),
    ("segment.ms", "300"),
    ("flush.ms", "300"),
    ("delete.retention.ms", "300"),
];
const SINGLE_COPIES: Configs = &[("min.insync.replicas", "1")];
pub(super) const CHANGES: [Configs; 12] = [
    &[("retention.ms", "1500")],
    &[("retention.ms", "5000")],
    &[("retention.ms", "-1")],
    &[("retention.ms", "-1")],
    &[("cleanup.policy", "delete")],
    &[("cleanup.policy", "compact"), ("delete.retention.ms", "500")],
    &[("cleanup.policy", "compact,delete")],
    SINGLE_COPIES,
    &[("min.insync.replicas", "2")],
    &[("segment.ms", "200"), ("index.interval.bytes", "1")],
    &[("segment.ms", "5000"), ("segment.bytes", "1048576")],
    &[("segment.index.bytes", "120")],
];

/// Creates the topics, starts the clients, and injects random faults.
pub(crate) fn chaos(world: &mut World) -> Result<(), Violation> {
    let scratch = KINDS[world.dice.random_range(0..3)];
    for (topic, configs) in [(TOPIC, PLAIN), (TABLE, COMPACTED), (SCRATCH, scratch)] {
        let replicas = world.any_replicas(3);
        world.administer(1, topic, Action::Create(vec![replicas], configs))?;
    }
    start_clients(world)?;
    world.run_for(1_200)?;
    for _ in 0..world.scenario.chaos_ms / STEP_MS {
        let node = world.dice.random_range(1..=world.scenario.nodes);
        match world.dice.random_range(0..100) {
            0..28 => {
                world.note_repairs();
                world.draw_fault()?;
            }
            28..62 => world.administer_at_random(),
            62..80 => world.harm_any(node),
            80..93 => harm_while_down(world, node)?,
            93..99 => harm_during_outage(world)?,
            _ => restore_beside_laggard(world)?,
        }
        let pause = world.scenario.faults.pause_ms(&mut world.dice) / 3;
        world.run_for(pause)?;
    }
    let ending = world.dice.random_range(0..20);
    if world.dice.random_ratio(if world.scenario.synced { 3 } else { 1 }, 4) {
        world.fail_over_quietly()?;
    }
    match ending {
        0 => world.lose_all_metadata()?,
        1..3 => world.keeping.ends_with_rescue = true,
        _ => {}
    }
    Ok(())
}

fn start_clients(world: &mut World) -> Result<(), Violation> {
    for transactional_id in [None, None, Some("writer")] {
        let producer = world.producer(transactional_id);
        world.start_client(producer.run());
    }
    let (invalid, reader) = (world.producer(None), world.reader());
    world.start_client(invalid.run_invalid());
    world.start_client(reader.run());
    let undoer = world.undoer();
    world.start_client(undoer.run());
    let committer = Committer {
        router: Router::new(world.clients.clone(), world.seed()),
        ledger: Arc::clone(&world.keeping.ledger),
    };
    world.start_client(committer.run(world.first_partition(TABLE)?, world.first_partition(TOPIC)?));
    Ok(())
}

/// Kills or stops a node, and harms its files before it starts again.
fn harm_while_down(world: &mut World, node: NodeId) -> Result<(), Violation> {
    let down_ms = world.dice.random_range(20..1_500);
    if world.dice.random_bool(0.5) {
        world.inflict(Fault::Kill(vec![(node, down_ms)]))?;
    } else {
        world.shut_down(node, down_ms)?;
    }
    world.harm_any(node);
    Ok(())
}

/// Kills or stops all nodes, and harms the last one. It starts before the node that stopped just before it, so it is
/// the first candidate for all leaderships.
fn harm_during_outage(world: &mut World) -> Result<(), Violation> {
    let order = world.any_replicas(world.hosts.len());
    if world.dice.random_bool(0.5) {
        world.inflict(Fault::Kill(
            order.iter().map(|node| (*node, UNTIL_STARTED_MS)).collect(),
        ))?;
    } else {
        for node in &order {
            world.shut_down(*node, UNTIL_STARTED_MS)?;
        }
    }
    for _ in 0..2 {
        world.harm_any(order[2]);
    }
    let late_ms = world.dice.random_range(20..3_000);
    for (node, ms) in order.into_iter().zip([20, late_ms, 20]) {
        world.start_after(node, ms);
    }
    Ok(())
}

/// A restored voter and a voter that was down start together. If the voter doesn't recognise the copy, they form a
/// majority that lacks the newest metadata.
fn restore_beside_laggard(world: &mut World) -> Result<(), Violation> {
    let order = world.any_replicas(world.hosts.len());
    let (restored, keeper, laggard) = (order[0], order[1], order[2]);
    let kind = world.dice.random_range(0..4);
    if let Some(host) = world.hosts.get_mut(&restored) {
        let copy = host.copy.take().unwrap_or_else(|| host.disk.copy());
        host.copy = Some(match kind {
            0 => rolled_back(&copy),
            1 => copy,
            _ => host.disk.snapshot(),
        });
    }
    world.inflict(Fault::Kill(vec![(laggard, UNTIL_STARTED_MS)]))?;
    for _ in 0..3 {
        world.administer_at_random();
        world.run_for(400)?;
    }
    world.note_repairs();
    world.inflict(Fault::Kill(vec![(keeper, 3_000), (restored, 20)]))?;
    world.inflict(Fault::Restore(restored, 20))?;
    world.start_after(laggard, 20);
    Ok(())
}

impl World {
    /// `count` different nodes in a random order.
    pub(super) fn any_replicas(&mut self, count: usize) -> Vec<NodeId> {
        let mut nodes: Vec<NodeId> = self.hosts.keys().copied().collect();
        nodes.shuffle(&mut self.dice);
        nodes.truncate(count);
        nodes
    }

    /// Starts a random action, and doesn't wait for its response.
    fn administer_at_random(&mut self) {
        self.note_repairs();
        let Some((node, topic, actions)) = self.draw_actions() else {
            return;
        };
        for action in &actions {
            *self.faults.entry(action.kind()).or_default() += 1;
            self.note(format_args!("{topic}: {action:?} through node {node}"));
        }
        let mut administrator = self.administrator();
        self.start_client(async move {
            for action in actions {
                administrator.act(node, &topic, &action).await;
            }
        });
    }

    fn draw_actions(&mut self) -> Option<(NodeId, String, Vec<Action>)> {
        let image = Arc::clone(self.invariants.newest()?);
        let awake = self.hosts.iter();
        let awake = awake.filter(|(_, host)| host.running.is_some() && host.frozen_until.is_none());
        let mut node = *awake
            .map(|(node, _)| *node)
            .collect::<Vec<_>>()
            .choose(&mut self.dice)?;
        let drawn = self.dice.random_range(0..20);
        // Internal topics are only reassigned and moved.
        let all = if drawn < 7 {
            all_partitions(&image)
        } else {
            self.keeping.ledger.lock().partitions()
        };
        let id = *all.choose(&mut self.dice)?;
        let (topic, index) = (image.topic_by_id(id.topic_id)?, id.partition.0);
        let action = match drawn {
            0..5 if image.partition(id)?.is_reassigning() && drawn < 3 => Action::Reassign(index, None),
            0..5 => {
                let count = self.dice.random_range(2..=3);
                let target = self.any_replicas(count);
                self.allow_reassignment(id, &target).then_some(())?;
                Action::Reassign(index, Some(target))
            }
            5..7 => Action::Move(index, LOG_DIRS.choose(&mut self.dice)?),
            7..11 => {
                node = image.partition(id)?.leader?.0;
                Action::DeleteRecords(index, self.any_offset(id)?)
            }
            11 => Action::AddPartitions(PARTITIONS_MAX),
            12..14 => {
                let count = self.dice.random_range(2..=3);
                let configs = *KINDS.choose(&mut self.dice)?;
                let create = Action::Create(vec![self.any_replicas(count)], configs);
                return Some((node, SCRATCH.to_owned(), vec![Action::Delete, create]));
            }
            _ => Action::Configure(self.any_change(topic.name.as_str(), &all)?),
        };
        Some((node, topic.name.to_string(), vec![action]))
    }

    /// An offset that is often in the middle of a batch, and sometimes the log's end.
    fn any_offset(&mut self, id: TopicIdPartition) -> Option<Offset> {
        let ledger = self.keeping.ledger.lock();
        let log = ledger.logs.get(&id)?;
        let (start, end) = (log.start.0, log.end().max(log.start).0);
        let from = if self.dice.random_ratio(1, 5) { end } else { start };
        Some(Offset(self.dice.random_range(from..=end)))
    }

    fn any_change(&mut self, topic: &str, all: &[TopicIdPartition]) -> Option<Configs> {
        let change = *CHANGES.choose(&mut self.dice)?;
        if change == SINGLE_COPIES {
            // A harmed replica must not get the only copy of a record.
            let is_harmed = |id: &TopicIdPartition| self.hosts.keys().any(|node| self.is_harmed(*node, *id));
            let of_topic = |id: &&TopicIdPartition| self.keeping.ledger.lock().topic_name(**id) == topic;
            if all.iter().filter(of_topic).any(is_harmed) {
                return None;
            }
            let names = (0..PARTITIONS_MAX).map(|partition| format!("{topic}-{partition}"));
            self.keeping.lowered_min_isr.extend(names);
        }
        Some(change)
    }
}
