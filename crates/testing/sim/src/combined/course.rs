//! The phases of a run. The clients work while the episodes of the features follow each other in a random order.

use std::collections::BTreeMap;
use std::sync::Arc;

use rand::seq::SliceRandom;
use types::BrokerId;

use super::erase::People;
use crate::balance::{self, Balancing, VOTERS};
use crate::clients::TOPIC;
use crate::dialer::Site;
use crate::features::{Feature, Features};
use crate::hosts::Host;
use crate::invariants::Violation;
use crate::mirror::{A, B, COMPACTED, Crew, LATE, Operator, Outcome, Sites, play, wait_for_writes};
use crate::queues::Conduct;
use crate::schemas::Phase;
use crate::tiering::TIERED;
use crate::transactions::{Place, TABLE};
use crate::world::World;

/// The first partition of each topic.
pub(super) const TOPICS: [Place; 2] = [Place::Input, Place::Table];
/// The number of the share group's members at a time.
pub(super) const MEMBERS: usize = 2;
/// The broker that takes the replicas of a drained one.
pub(super) const SPARE: BrokerId = BrokerId(VOTERS + 1);

#[derive(Debug, Clone, Copy)]
enum Episode {
    Storm,
    Drain,
    Undelete,
    UndoneReset,
    Erase,
    Cutover,
    CopyBack,
    Restore,
    LostMetadata,
}

/// A run in progress.
#[derive(Debug)]
pub(super) struct Course<'a, 'w> {
    pub(super) sites: &'a mut Sites<'w>,
    /// The site that the clients use.
    pub(super) home: Site,
    pub(super) producers: Crew,
    /// The clients that hold offsets.
    pub(super) readers: Vec<Crew>,
    /// The operator of the mirror.
    pub(super) operator: Option<Operator>,
    /// The broker that is being drained, and its site.
    pub(super) drained: Option<(Site, BrokerId)>,
    /// The features that have acted on each topic.
    pub(super) acted: BTreeMap<&'static str, Features>,
    pub(super) people: People,
}

/// Runs all phases.
pub(crate) fn chaos(world: &mut World) -> Outcome {
    play(world, 1 + usize::from(world.scenario.has(Feature::Mirror)), |sites| {
        let mut course = Course {
            sites,
            home: A,
            producers: Crew::default(),
            readers: Vec::new(),
            operator: None,
            drained: None,
            acted: BTreeMap::new(),
            people: People::default(),
        };
        let (workload, mut begun) = (course.world().scenario.workload, Vec::new());
        let outcome = course.run(&mut begun);
        course.count_pairs();
        outcome.map_err(|Violation { id, why }| {
            Violation::new(
                id,
                format!("{workload:?} after {begun:?} at {} ms: {why}", sites.now_ms()),
            )
        })
    })
}

impl Course<'_, '_> {
    pub(super) fn has(&self, feature: Feature) -> bool {
        self.sites.worlds[A].scenario.has(feature)
    }

    pub(super) fn world(&mut self) -> &mut World {
        &mut *self.sites.worlds[self.home]
    }

    pub(super) fn one_in(&mut self, cases: u64) -> bool {
        self.sites.draw(0..cases) == 0
    }

    fn run(&mut self, begun: &mut Vec<Episode>) -> Outcome {
        self.begin()?;
        for episode in self.draw_episodes() {
            self.work()?;
            begun.push(episode);
            self.world().note(format_args!("episode {episode:?}"));
            match episode {
                Episode::Storm => self.storm()?,
                Episode::Drain => self.drain()?,
                Episode::Undelete => self.delete_and_undelete()?,
                Episode::UndoneReset => self.undo_reset()?,
                Episode::Erase => self.erase()?,
                Episode::Cutover => self.cut_over()?,
                Episode::Restore => self.restore()?,
                Episode::CopyBack => return self.copy_back(),
                Episode::LostMetadata => return self.lose_metadata(),
            }
        }
        self.work()?;
        self.judge_at_rest(Conduct::Draining)?;
        self.outlast_bucket()
    }

    fn draw_episodes(&mut self) -> Vec<Episode> {
        let [undo, mirror, bucket] = [Feature::Undo, Feature::Mirror, Feature::Bucket].map(|it| self.has(it));
        let mut episodes = vec![Episode::Storm];
        episodes.extend(self.has(Feature::Drain).then_some(Episode::Drain));
        episodes.extend(undo.then_some(Episode::Undelete));
        episodes.extend((undo && self.one_in(4)).then_some(Episode::Undelete));
        episodes.extend(
            self.has(Feature::Erase)
                .then_some([Episode::Erase; 2])
                .into_iter()
                .flatten(),
        );
        episodes.extend(mirror.then_some(Episode::Cutover));
        episodes.extend((bucket && !mirror && self.one_in(2)).then_some(Episode::Restore));
        episodes.shuffle(&mut self.world().dice);
        // The first erasure meets the running mirror.
        let is_erase = |it: &Episode| matches!(it, Episode::Erase);
        let cutover = episodes.iter().position(|it| matches!(it, Episode::Cutover));
        if let Some((cutover, erase)) = cutover.zip(episodes.iter().position(is_erase)) {
            episodes.swap(cutover.min(erase), erase);
        }
        if let Some(at) = episodes.iter().position(|it| undo && matches!(it, Episode::Cutover)) {
            episodes.insert(at, Episode::UndoneReset);
        }
        episodes.extend(mirror.then_some(Episode::CopyBack));
        episodes.extend((undo && !mirror && !bucket).then_some(Episode::LostMetadata));
        episodes
    }

    fn begin(&mut self) -> Outcome {
        // As in Kafka, a topic is either compacted or tiered. The bucket has a copy of both kinds.
        let compacts = self.has(Feature::Compaction);
        let compacts_both = compacts && self.one_in(2);
        let is_tiered = self.has(Feature::Bucket) && !compacts_both && !self.one_in(4);
        for world in &mut self.sites.worlds {
            world.compacted.retain(|topic| compacts || *topic != TABLE);
            world.compacted.extend(compacts_both.then_some(TOPIC));
            world.balancing = Balancing::for_drains();
            world.tiering.serve(Arc::clone(&self.sites.journal), is_tiered);
            world.schemas.lock().begin(Phase::Idle);
        }
        if let Some(standby) = self.sites.worlds.get_mut(B) {
            standby.scenario = standby.scenario.with(Feature::Bucket, false);
        }
        self.sites.recover(A)?;
        self.create_topics(is_tiered)?;
        if self.has(Feature::Queue) {
            let founding = self.world().found_share_group();
            self.sites.perform(A, |_| founding)?;
            self.world().start_members(MEMBERS);
        }
        if self.has(Feature::Mirror) {
            self.work()?;
            self.start_mirror()?;
        }
        Ok(())
    }

    fn create_topics(&mut self, is_tiered: bool) -> Outcome {
        if self.has(Feature::Schemas) {
            let ledger = Arc::clone(&self.world().schemas);
            ledger.lock().begin(Phase::Topics);
            self.sites.wait("LIVE", "the topics have a schema", |_| {
                ledger.lock().id_of_topics.is_some()
            })?;
            self.sites.journal.lock().schema_id = ledger.lock().id_of_topics;
        }
        for place in TOPICS {
            let mut configs = Vec::from_iter(self.has(Feature::Schemas).then_some(("klamm.schema.value", "id")));
            if self.world().compacted.contains(&place.topic()) {
                configs.extend(COMPACTED);
            } else if is_tiered {
                configs.extend(TIERED);
            }
            self.world().note(format_args!("{} has {configs:?}", place.topic()));
            self.sites.create_topic(A, place, &configs)?;
        }
        Ok(())
    }

    /// Starts the clients that don't run, and waits until all partitions have new records.
    fn work(&mut self) -> Outcome {
        let site = self.home;
        if self.producers.0.is_empty() {
            self.producers = self.sites.producers(site);
        }
        if self.readers.is_empty() {
            self.readers.push(self.sites.consumer(site, LATE));
            // A copy back needs all records since the cutover.
            if site == A && !self.world().compacted.contains(&TOPIC) && self.one_in(2) {
                self.readers.push(self.sites.deleter(site));
            }
        }
        self.watch_people();
        self.world().queue.lock().conduct = Conduct::Unruly;
        self.world().schemas.lock().begin(Phase::Everything);
        let ms = self.sites.draw(0..500);
        self.sites.run_for(ms)?;
        wait_for_writes(self.sites, site)
    }

    /// Causes faults during the next steps.
    pub(super) fn stir(&mut self) {
        let most_ms = self.world().scenario.chaos_ms;
        let ms = self.sites.draw(0..most_ms);
        self.sites.storm(ms);
    }

    fn storm(&mut self) -> Outcome {
        let ms = 2 * self.world().scenario.chaos_ms;
        self.sites.storm(ms);
        self.sites.run_for(ms)
    }

    /// Waits until the faults are over, and all nodes have their data again. A drain may go on.
    pub(super) fn calm(&mut self) -> Outcome {
        let site = self.home;
        self.sites.recover(site)?;
        self.world().tiering.store.lock().troubles.clear();
        self.sites.wait("LIVE", "all nodes serve", |sites| {
            let (world, image) = (&sites.worlds[site], sites.image(site));
            world
                .hosts
                .values()
                .all(|it| it.running.is_some() && it.stopping.is_none() && !it.dirty)
                && world.views().iter().all(|view| {
                    let known = image.broker(BrokerId(view.node));
                    known.is_some_and(|it| it.is_active() && view.broker_epoch == Some(it.epoch))
                })
                && world.all_in_sync()
        })
    }

    /// Adds a broker, and orders the drain of another. The moves run into the next episode.
    fn drain(&mut self) -> Outcome {
        let site = if self.operator.is_some() && self.one_in(2) {
            B
        } else {
            self.home
        };
        self.sites.count(site, "drain");
        let world = &mut *self.sites.worlds[site];
        let node = world.any_node();
        world.hosts.insert(SPARE.0, Host::new(&world.scenario));
        (world.scenario.nodes, world.clients.nodes) = (SPARE.0, SPARE.0);
        self.sites.recover(site)?;
        self.sites
            .perform(site, |actor| balance::drain(actor.router.client, node))?;
        self.drained = Some((site, BrokerId(node)));
        self.stir();
        Ok(())
    }

    /// All disks are lost after a point that has the clients' whole history. The share group keeps its backlog.
    fn restore(&mut self) -> Outcome {
        self.judge_at_rest(Conduct::Away)?;
        let rested = self.world().latest_wall_time();
        self.sites.wait("LIVE", "there is a new restore point", |sites| {
            sites.worlds[A]
                .tiering
                .newest_point()
                .is_some_and(|point| point.time_ms > rested.0)
        })?;
        self.world().wipe_all()?;
        self.world().balancing = Balancing::for_drains();
        self.sites
            .wait("LIVE", "the topics are restored", |sites| sites.worlds[A].all_in_sync())?;
        self.calm()
    }
}
