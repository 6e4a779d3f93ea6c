//! Several clusters in one time, and the faults in and between them.

use std::sync::Arc;

use metadata::MetadataImage;
use parking_lot::Mutex;
use rand::RngExt;
use types::{Offset, PartitionIndex, TopicIdPartition};

use super::actor::{Actor, EXPECTED_WITH_UNDO};
use super::journal::Journal;
use super::watch::Watch;
use crate::dialer::{Location, Site, Tamper};
use crate::fabric::SLICE_MS;
use crate::faults::Fault;
use crate::features::Feature;
use crate::invariants::Violation;
use crate::run::{SETTLE_MS, describe};
use crate::transactions::Place;
use crate::view::ReplicaView;
use crate::world::{LOOK_EVERY_MS, Scenario, Workload, World};

pub(crate) const A: Site = 0;
pub(crate) const B: Site = 1;
/// A mirror has the name of its source.
pub(super) const NAMES: [&str; 3] = ["A", "B", "C"];
/// A downtime that lasts until `World::end_chaos`.
pub(crate) const FOR_LONG_MS: u64 = 1 << 40;

pub(crate) type Outcome<T = ()> = Result<T, Violation>;

/// Fails with a violation of `promise` unless `holds`.
pub(crate) fn ensure(holds: bool, promise: &'static str, why: impl FnOnce() -> String) -> Outcome {
    holds.then_some(()).ok_or_else(|| Violation::new(promise, why()))
}

/// The clusters of a run.
#[derive(Debug)]
pub(crate) struct Sites<'a> {
    pub(crate) worlds: Vec<&'a mut World>,
    pub(crate) journal: Arc<Mutex<Journal>>,
    pub(super) watch: Watch,
    /// The time of the next fault, and the end of all faults.
    storm: Option<(u64, u64)>,
    lost: Option<Site>,
}

/// Runs `story` with `count` clusters, of which `first` is A. `first` gets the statistics of all.
pub(crate) fn play(first: &mut World, count: usize, story: fn(&mut Sites<'_>) -> Outcome) -> Outcome {
    first.trace = first.trace.of_site(NAMES[A]);
    let mut others = Vec::new();
    for (site, name) in NAMES.into_iter().enumerate().take(count).skip(1) {
        let scenario = Scenario {
            seed: first.seed(),
            ..first.scenario
        };
        let location = Location {
            site,
            ..first.location.clone()
        };
        others.push(World::new(scenario, first.trace.of_site(name), location)?);
    }
    let mut sites = Sites {
        worlds: std::iter::once(&mut *first).chain(&mut others).collect(),
        journal: Arc::default(),
        watch: Watch::default(),
        storm: None,
        lost: None,
    };
    let mut outcome = story(&mut sites).and_then(|()| sites.finish_checks());
    let counts = sites.journal.lock().counts;
    first.counts = counts;
    for other in &others {
        for (kind, count) in &other.faults {
            *first.faults.entry(kind).or_default() += count;
        }
        if let Err(violation) = &mut outcome {
            violation.why += &format!("\nsite {}:{}", NAMES[other.location.site], describe(other));
        }
    }
    outcome.map_err(|Violation { id, why }| Violation::new(id, why + "\nsite A:"))
}

impl Sites<'_> {
    pub(crate) fn now_ms(&self) -> u64 {
        self.worlds[A].now_ms
    }

    pub(super) fn has_transactions(&self) -> bool {
        let scenario = &self.worlds[A].scenario;
        scenario.workload == Workload::Mirror || scenario.has(Feature::Transactions)
    }

    pub(crate) fn draw(&mut self, range: std::ops::Range<u64>) -> u64 {
        self.worlds[A].dice.random_range(range)
    }

    /// Adds an event to the trace and to the statistics.
    pub(crate) fn count(&mut self, site: Site, kind: &'static str) {
        self.worlds[site].note(format_args!("{kind}"));
        *self.worlds[site].faults.entry(kind).or_default() += 1;
    }

    pub(crate) fn image(&self, site: Site) -> Arc<MetadataImage> {
        self.worlds[site].invariants.newest().cloned().unwrap_or_default()
    }

    pub(crate) fn id(&self, site: Site, place: Place) -> Option<TopicIdPartition> {
        Some(TopicIdPartition {
            topic_id: self.image(site).topic(place.topic())?.id,
            partition: PartitionIndex(place.index()),
        })
    }

    /// The running replicas of a partition, at the last check.
    pub(crate) fn replicas(&self, site: Site, place: Place) -> impl Iterator<Item = &ReplicaView> {
        let id = self.id(site, place);
        self.worlds[site]
            .replicas
            .iter()
            .filter(move |replica| Some(replica.id) == id)
    }

    /// The highest log start offset so far.
    pub(crate) fn start(&self, site: Site, place: Place) -> Offset {
        self.id(site, place)
            .map_or(Offset::ZERO, |id| self.watch.start(site, id))
    }

    /// The first offset that is neither committed nor deleted.
    pub(crate) fn end(&self, site: Site, place: Place) -> Offset {
        let end = |id| {
            self.worlds[site]
                .invariants
                .committed()
                .end(id)
                .max(self.watch.start(site, id))
        };
        self.id(site, place).map_or(Offset::ZERO, end)
    }

    pub(crate) fn actor(&mut self, site: Site) -> Actor {
        let world = &mut self.worlds[site];
        let mut actor = Actor::new(world.clients.clone(), world.seed(), site, Arc::clone(&self.journal));
        actor.writes_tombstones = world.scenario.has(Feature::Compaction);
        if world.scenario.has(Feature::Undo) {
            actor.router = actor.router.expecting(&EXPECTED_WITH_UNDO);
        }
        actor
    }

    pub(crate) fn run_for(&mut self, ms: u64) -> Outcome {
        for _ in 0..ms.div_ceil(SLICE_MS) {
            for (world, name) in self.worlds.iter_mut().zip(NAMES) {
                let _site = tracing::info_span!("site", name, ms = world.now_ms).entered();
                let ran = world.run_for(SLICE_MS);
                ran.map_err(|Violation { id, why }| Violation::new(id, format!("site {name}: {why}")))?;
            }
            if self.worlds[A].scenario.workload != Workload::Trust && self.now_ms().is_multiple_of(LOOK_EVERY_MS) {
                self.watch_logs()?;
                self.judge_responses()?;
                self.cause_faults()?;
            }
        }
        Ok(())
    }

    /// Runs until `done` is true. If that takes too long, `promise` is violated.
    pub(crate) fn wait(&mut self, promise: &'static str, what: &str, mut done: impl FnMut(&Self) -> bool) -> Outcome {
        let until = self.now_ms() + SETTLE_MS;
        while !done(self) {
            ensure(self.now_ms() < until, promise, || {
                format!("waited in vain until {what}")
            })?;
            self.run_for(LOOK_EVERY_MS)?;
        }
        Ok(())
    }

    /// Runs until a new client has done `task`.
    pub(crate) fn perform<T: Send + 'static, F>(&mut self, site: Site, task: impl FnOnce(Actor) -> F) -> Outcome<T>
    where
        F: Future<Output = T> + Send + 'static,
    {
        let (task, outcome) = (task(self.actor(site)), Arc::new(Mutex::new(None)));
        let shared = Arc::clone(&outcome);
        self.worlds[site].spawn(async move {
            let value = task.await;
            *shared.lock() = Some(value);
        });
        let what = format!("{} has ended on {}", std::any::type_name::<F>(), NAMES[site]);
        self.wait("LIVE", &what, |_| outcome.lock().is_some())?;
        let value = outcome.lock().take();
        value.ok_or_else(|| Violation::new("LIVE", what))
    }

    /// Waits until the checks have seen all that they need for the batches and responses so far.
    pub(crate) fn finish_checks(&mut self) -> Outcome {
        self.run_for(2 * LOOK_EVERY_MS)?;
        self.wait("MIR-1", "the sources have every mirrored batch", |sites| {
            !sites.watch.is_behind
        })?;
        self.wait("ACK", "the logs have all that clients saw", |sites| {
            sites.journal.lock().unjudged.is_empty()
        })
    }

    /// Waits until the faults are over, and the site's brokers are in sync.
    pub(crate) fn recover(&mut self, site: Site) -> Outcome {
        self.wait("LIVE", &format!("{} has recovered", NAMES[site]), |sites| {
            let image = sites.image(site);
            sites.storm.is_none()
                && image.brokers().filter(|broker| !broker.fenced).count() == sites.worlds[site].hosts.len()
                && (image.topics().next().is_none() || sites.worlds[site].all_in_sync())
        })
    }

    /// Changes a site's responses to the other sites.
    pub(crate) fn tamper(&self, tamper: Option<(Site, Tamper)>) {
        self.worlds[A].location.backbone.lock().tamper = tamper;
    }

    /// No response of the site reaches another one.
    pub(crate) fn silence(&self, site: Site) {
        self.tamper(Some((site, |_, _| None)));
    }

    /// Kills all nodes of a site, until [`Self::bring_back`].
    pub(super) fn lose(&mut self, site: Site) -> Outcome {
        self.lost = Some(site);
        self.worlds[site].inflict(Fault::Kill((1..=3).map(|node| (node, FOR_LONG_MS)).collect()))
    }

    pub(super) fn bring_back(&mut self, site: Site) -> Outcome {
        self.lost = None;
        self.tamper(None);
        self.worlds[site].end_chaos();
        self.wait("LIVE", "the lost site has leaders", |sites| {
            sites.replicas(site, Place::Input).any(|replica| replica.is_leader)
        })?;
        self.recover(site)
    }

    /// Causes faults during the next `ms`, whatever the operator does meanwhile.
    pub(crate) fn storm(&mut self, ms: u64) {
        self.storm = Some((self.now_ms() + self.draw(0..300), self.now_ms() + ms));
    }

    fn cause_faults(&mut self) -> Outcome {
        let now = self.now_ms();
        let Some((_, until)) = self.storm.filter(|(next, _)| *next <= now) else {
            return Ok(());
        };
        let mut sites: Vec<Site> = (0..self.worlds.len()).collect();
        sites.retain(|site| Some(*site) != self.lost);
        // Most faults are short, so that the next ones hit running work.
        if now >= until || self.draw(0..3) == 0 {
            sites.iter().for_each(|site| self.worlds[*site].end_chaos());
            self.storm = (now < until).then_some((now + self.draw(100..700), until));
            return Ok(());
        }
        // A few last longer than a broker's session.
        let pause = if self.draw(0..40) == 0 { 3_000..4_000 } else { 0..300 };
        self.storm = Some((now + self.draw(pause), until));
        let site = sites[self.worlds[A].dice.random_range(0..sites.len())];
        if self.worlds[site].scenario.has(Feature::Bucket) && self.draw(0..6) == 0 {
            self.worlds[site].trouble_bucket();
        }
        if self.worlds.len() > 1 && self.draw(0..5) == 0 {
            self.harm_link(site)
        } else {
            self.worlds[site].draw_fault().map(drop)
        }
    }

    /// Harms the connections from a broker of the next site to this one.
    fn harm_link(&mut self, site: Site) -> Outcome {
        let other = self.worlds[(site + 1) % self.worlds.len()].location.clone();
        self.count(site, "fault between sites");
        let dice = &mut self.worlds[site].dice;
        let (guest, ms) = (other.guest(dice.random_range(1..=3)), dice.random_range(100..3_000));
        let fault = match dice.random_range(0..4) {
            0 => Fault::Isolate(guest, ms),
            1 => Fault::CutOneWay(dice.random_range(1..=3), guest, ms),
            2 => Fault::Slow(guest, dice.random_range(20..300), ms),
            _ => Fault::Reset(guest),
        };
        self.worlds[site].inflict(fault)
    }
}
