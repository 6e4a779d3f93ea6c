//! The clients. They send the requests of the mirror's workload.

use std::sync::Arc;

use parking_lot::Mutex;
use rand::RngExt;
use types::{ErrorCode, Offset};

use super::probes::Answers;
use crate::clients::GROUP;
use crate::mirror::{Actor, Crew, Outcome};
use crate::transactions::Place;
use crate::world::World;

/// A producer that has survived a restore gets the last two.
const EXPECTED: [ErrorCode; 4] = [
    ErrorCode::OffsetOutOfRange,
    ErrorCode::OffsetNotAvailable,
    ErrorCode::InvalidProducerIdMapping,
    ErrorCode::UnknownProducerId,
];

impl World {
    pub(super) fn actor(&mut self) -> Actor {
        let mut actor = Actor::new(self.clients.clone(), self.seed(), 0, Arc::clone(&self.tiering.journal));
        actor.router = actor.router.expecting(&EXPECTED);
        actor.writes_tombstones = true;
        actor
    }

    /// The producers run through all episodes, also through a restore.
    pub(super) fn hire_producers(&mut self) {
        for id in [None, Some("first"), Some("second")] {
            let id = id.filter(|_| self.tiering.plan.has_transactions);
            let task = self.client_handle().spawn(self.actor().produce(id));
            self.tiering.producers.0.push(task.abort_handle());
        }
    }

    pub(super) fn hire_readers(&mut self) {
        let handle = self.client_handle();
        let tasks = [
            handle.spawn(consume(self.actor())),
            handle.spawn(read_old_records(self.actor())),
            handle.spawn(delete(self.actor(), Arc::clone(&self.tiering.answers))),
        ];
        self.tiering.readers = Crew(tasks.map(|task| task.abort_handle()).into());
    }

    /// Reads all that is committed from every replica, with `read_committed`.
    pub(super) fn read_all_replicas(&mut self) -> Outcome {
        let mut readers = Vec::new();
        for place in Place::ALL {
            let id = self.id_of(place);
            let end = self.invariants.committed().end(id);
            let Some(registration) = self.registration_of(place) else {
                continue;
            };
            for node in registration.isr.iter() {
                // A follower may start after its leader: its retention works on other segments, and the leader
                // may have missed a deletion that was never confirmed.
                let is_leader = registration.leader == Some(*node);
                let from = if is_leader { Offset::ZERO } else { self.deletable(id) };
                readers.push(self.actor().read_replica(node.0, place, from..end));
            }
        }
        self.perform("the read of all replicas", futures::future::join_all(readers))
            .map(drop)
    }
}

/// Stays close to the end of a partition, and commits each position.
async fn consume(mut actor: Actor) {
    let mut position = Offset::ZERO;
    loop {
        let node = actor.router.client.any_broker();
        if let Some(next) = actor
            .read(node, Place::Input, position)
            .await
            .filter(|next| *next > position)
        {
            position = next;
            actor.commit(GROUP, Place::Input, position).await;
        }
        actor.router.client.rest(1..120).await;
    }
}

/// Reads from any offset, so often from inside a batch or a transaction.
async fn read_old_records(mut actor: Actor) {
    loop {
        let (place, node) = (actor.any_place(), actor.router.client.any_broker());
        let end = acknowledged_end(&actor, place);
        let from = Offset(actor.router.client.dice.random_range(0..=end.0));
        actor.read(node, place, from).await;
        actor.router.client.rest(1..200).await;
    }
}

/// Deletes records, both inside the tier and beyond it.
async fn delete(mut actor: Actor, answers: Arc<Mutex<Answers>>) {
    loop {
        actor.router.client.rest(100..2_500).await;
        let below = acknowledged_end(&actor, Place::Output).plus(-actor.router.client.dice.random_range(0..50));
        if below.0 > 0 && actor.delete_records(Place::Output, below).await.is_ok() {
            actor.router.client.clients.count_fault("DeleteRecords");
            let mut answers = answers.lock();
            answers.deleted_below = below.max(answers.deleted_below);
        }
    }
}

fn acknowledged_end(actor: &Actor, place: Place) -> Offset {
    actor.journal.lock().acked.get(&(0, place)).copied().unwrap_or_default()
}
