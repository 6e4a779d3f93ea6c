//! The clients that run until the operator ends them.

use std::collections::BTreeSet;
use std::ops::Range;

use rand::RngExt;
use tokio::task::AbortHandle;
use types::{ErrorCode, Offset};

use super::actor::Actor;
use super::sites::{Outcome, Sites};
use crate::dialer::Site;
use crate::transactions::Place;

/// The group that moves while the topics are still mirrored.
pub(super) const EARLY: &str = "early";
/// The group that moves after the stop.
pub(crate) const LATE: &str = "late";
const TRANSACTION_TIMEOUT_MS: i32 = 800;

/// Running clients. Dropping them kills them, also in the middle of a transaction.
#[derive(Debug, Default)]
pub(crate) struct Crew(pub(crate) Vec<AbortHandle>);

impl Drop for Crew {
    fn drop(&mut self) {
        self.0.iter().for_each(AbortHandle::abort);
    }
}

impl Sites<'_> {
    fn hire<F>(&mut self, site: Site, work: impl FnOnce(Actor) -> F) -> AbortHandle
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let task = work(self.actor(site));
        self.worlds[site].client_handle().spawn(task).abort_handle()
    }

    /// An idempotent and two transactional producers. They keep trying while the topics are mirrored (MIR-2).
    pub(crate) fn producers(&mut self, site: Site) -> Crew {
        let ids = [None, Some("first"), Some("second")].map(|id| id.filter(|_| self.has_transactions()));
        Crew(ids.map(|id| self.hire(site, |actor| actor.produce(id))).into())
    }

    pub(crate) fn consumer(&mut self, site: Site, group: &'static str) -> Crew {
        Crew(vec![self.hire(site, |actor| actor.consume(group))])
    }

    /// A client that fetches the offsets of both groups.
    pub(super) fn auditor(&mut self, site: Site) -> Crew {
        Crew(vec![self.hire(site, Actor::audit)])
    }

    /// A client that deletes records.
    pub(crate) fn deleter(&mut self, site: Site) -> Crew {
        Crew(vec![self.hire(site, Actor::delete)])
    }

    /// Reads all that is committed so far from every replica, with `read_committed`.
    pub(crate) fn read_all(&mut self, site: Site) -> Outcome {
        let mut readers = Vec::new();
        for place in Place::ALL {
            // `Self::end` may be a log start from before a truncation.
            let committed = self.worlds[site].invariants.committed();
            let end = self.id(site, place).map_or(Offset::ZERO, |id| committed.end(id));
            let nodes = self
                .id(site, place)
                .and_then(|id| Some(self.image(site).partition(id)?.replicas.clone()));
            let nodes = BTreeSet::from_iter(nodes.iter().flatten().map(|node| node.0));
            for node in nodes {
                // A follower starts after its leader if that was elected during a deletion, which was never confirmed.
                let id = self.id(site, place);
                let mut replicas = self.worlds[site]
                    .views()
                    .into_iter()
                    .flat_map(|view| view.replicas.into_values());
                let follower = replicas.find(|it| it.node == node && Some(it.id) == id && !it.is_leader);
                let from = follower.map_or(Offset::ZERO, |it| it.log_start);
                readers.push(self.actor(site).read_replica(node, place, from..end));
            }
        }
        self.perform(site, |_| futures::future::join_all(readers)).map(drop)
    }
}

impl Actor {
    pub(crate) fn any_place(&mut self) -> Place {
        Place::ALL[self.router.client.dice.random_range(0..Place::ALL.len())]
    }

    pub(crate) async fn produce(mut self, id: Option<&'static str>) {
        loop {
            let _ = self.produce_until_refused(id).await;
            self.router.client.rest(100..400).await;
        }
    }

    async fn produce_until_refused(&mut self, id: Option<&'static str>) -> Result<(), ErrorCode> {
        let mut producer = self.init(id, TRANSACTION_TIMEOUT_MS).await?;
        loop {
            for _ in 0..self.router.client.dice.random_range(1..4) {
                let (place, count) = (self.any_place(), self.router.client.dice.random_range(1..5));
                self.send(&mut producer, place, count).await?;
                self.router.client.rest(1..160).await;
            }
            if id.is_some() {
                let commit = self.router.client.dice.random_ratio(2, 3);
                self.end(&mut producer, commit).await?;
            }
        }
    }

    async fn consume(mut self, group: &'static str) {
        loop {
            let (place, node) = (self.any_place(), self.router.client.any_broker());
            let from = self.committed(group, place).await.unwrap_or_default();
            if let Some(next) = self.read(node, place, from).await {
                self.commit(group, place, next).await;
            }
            self.router.client.rest(1..200).await;
        }
    }

    async fn audit(mut self) {
        loop {
            for group in [EARLY, LATE] {
                let place = self.any_place();
                self.committed(group, place).await;
                self.router.client.rest(1..150).await;
            }
        }
    }

    /// Deletes up to the last few records, so often inside a batch, and beyond the end of a mirror that lags.
    async fn delete(mut self) {
        loop {
            self.router.client.rest(100..1_500).await;
            let end = self.journal.lock().acked.get(&(self.site, Place::Output)).copied();
            let below = end
                .unwrap_or_default()
                .plus(-self.router.client.dice.random_range(0..8));
            if below.0 > 0 {
                let _ = self.delete_records(Place::Output, below).await;
            }
        }
    }

    pub(crate) async fn read_replica(mut self, node: i32, place: Place, offsets: Range<Offset>) {
        let mut from = offsets.start;
        while from < offsets.end {
            match self.read(node, place, from).await {
                Some(next) if next > from => from = next,
                Some(_) | None => self.router.client.back_off().await,
            }
        }
    }
}
