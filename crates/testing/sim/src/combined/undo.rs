//! The episodes with `klamm topic undelete` and `klamm log rescue`. The checks allow them no loss.

use admin::rescue::RescueOptions;
use admin::topics::{Accepted, UndeleteOptions};
use types::{ErrorCode, Offset, TopicId, TopicName};

use super::course::{Course, TOPICS};
use crate::features::Feature;
use crate::mirror::{Actor, Crew, Outcome, Producer, ensure};
use crate::procedures::{Interruption, Procedure, plan_undelete, rescue};
use crate::queues::Conduct;
use crate::run::SETTLE_MS;
use crate::transactions::Place;
use crate::view::{newest_image, partitions_of};
use crate::world::{World, fault};

/// About how often an undelete or a rescue waits.
const AWAITS: u32 = 60;
/// The transaction in a namesake stays open through all faults.
const TRANSACTION_TIMEOUT_MS: i32 = 120_000;
/// In a healthy cluster, a stopped client's last request has been answered after this time.
const LAST_REQUEST_MS: u64 = 200;

/// A topic that a client has created under the name of a deleted one. Each partition has one batch.
struct Namesake {
    id: TopicId,
    actor: Actor,
    producer: Producer,
}

impl Course<'_, '_> {
    fn any_topic(&mut self) -> Place {
        TOPICS[usize::from(self.one_in(3))]
    }

    /// Deletes a topic while its producers run. Or they die, often in a transaction, and another creates the topic again.
    pub(super) fn delete_and_undelete(&mut self) -> Outcome {
        let (site, place, replace) = (self.home, self.any_topic(), self.one_in(2));
        self.calm()?;
        self.readers.clear();
        self.world().queue.lock().conduct = Conduct::Away;
        if replace {
            self.producers = Crew::default();
        }
        self.sites.run_for(LAST_REQUEST_MS)?;
        let id = self.delete(place)?;
        self.world().rely_on_kept_logs(id);
        let transactional_id = self.has(Feature::Transactions).then_some("namesake");
        let namesake = replace
            .then(|| self.create_namesake(place, transactional_id))
            .transpose()?;
        self.stir();
        let away_ms = self.sites.draw(0..400);
        self.sites.run_for(away_ms)?;
        self.undelete(
            id,
            UndeleteOptions {
                name: place.topic().to_owned(),
                replace,
                configs: Vec::new(),
            },
        )?;
        self.note_action(place, Feature::Undo);
        if let Some(namesake) = namesake {
            self.rescue_namesake(place, namesake)?;
        }
        self.sites.recover(site)?;
        self.follow_successor(place)
    }

    /// Returns the topic's id.
    fn delete(&mut self, place: Place) -> Outcome<TopicId> {
        let id = self.written(place)?.1.topic_id;
        self.world()
            .note(format_args!("deleting {} with the id {id}", place.topic()));
        self.sites.delete_topic(self.home, place).map(|()| id)
    }

    fn create_namesake(&mut self, place: Place, transactional_id: Option<&'static str>) -> Outcome<Namesake> {
        self.sites.create_topic(self.home, place, &[])?;
        self.sites.count(self.home, "namesake");
        let (id, mut actor) = (self.written(place)?.1.topic_id, self.stranger());
        self.succeed("a write to the namesake", async move {
            let mut producer = actor.init(transactional_id, TRANSACTION_TIMEOUT_MS).await?;
            for partition in Place::ALL.into_iter().filter(|it| it.topic() == place.topic()) {
                actor.send(&mut producer, partition, 2).await?;
            }
            Ok(Namesake { id, actor, producer })
        })
    }

    fn succeed<T: Send + 'static>(
        &mut self,
        what: &str,
        task: impl Future<Output = Result<T, ErrorCode>> + Send + 'static,
    ) -> Outcome<T> {
        self.sites
            .perform(self.home, |_| task)?
            .map_err(|code| fault(format!("{what} was refused with {code}")))
    }

    fn undelete(&mut self, id: TopicId, options: UndeleteOptions) -> Outcome {
        self.repeat("undelete", |world| {
            let planning = plan_undelete(world.connection(), id, options.clone());
            Some(Box::pin(async move {
                let undeleted = planning.await?.apply(Accepted::default()).await?;
                anyhow::ensure!(undeleted.unfinished.is_empty(), "{undeleted:?}");
                Ok(())
            }))
        })
    }

    /// Rescues the logs with this id under `name`. A topic that has the name is replaced.
    fn rescue(&mut self, place: Place, id: TopicId, name: &str) -> Outcome {
        let holder = |world: &World| newest_image(&world.views()).and_then(|image| Some(image.topic(name)?.id));
        let replaced = holder(self.world());
        self.repeat("rescue", |world| {
            let holder = holder(world);
            let options = RescueOptions {
                topic: Some(place.topic().to_owned()),
                new_name: (name != place.topic()).then(|| name.to_owned()),
                id: Some(id.to_string()),
                replace: holder.is_some(),
                ..RescueOptions::default()
            };
            // An interrupted run may have created the topic.
            (holder.is_none() || holder == replaced).then(|| rescue(world.connection(), options))
        })
    }

    /// Runs and interrupts a command until it succeeds, or `next` sees that its work is done.
    pub(super) fn repeat<T: Send + 'static>(
        &mut self,
        kind: &'static str,
        next: impl Fn(&mut World) -> Option<Procedure<T>>,
    ) -> Outcome {
        let (site, until, mut failure) = (self.home, self.sites.now_ms() + SETTLE_MS, String::new());
        while let Some(procedure) = next(self.world()) {
            ensure(self.sites.now_ms() < until, "UNDO-2", || {
                format!("the {kind} keeps failing: {failure}")
            })?;
            let run = Interruption::draw(&mut self.world().dice, AWAITS).run(procedure);
            match self.sites.perform(site, |_| run)? {
                Some(Ok(_)) => break,
                Some(Err(error)) => {
                    failure = format!("{error:#}").replace('\n', " ");
                    self.world().note(format_args!("the {kind} has failed: {failure}"));
                }
                None => self.sites.count(site, "interrupted command"),
            }
            self.sites.run_for(LAST_REQUEST_MS)?;
        }
        self.sites.count(site, kind);
        Ok(())
    }

    /// TXN-1: the namesake's transaction ends while its logs are set aside, and has that outcome in the rescued topic.
    fn rescue_namesake(
        &mut self,
        place: Place,
        Namesake {
            id,
            mut actor,
            mut producer,
        }: Namesake,
    ) -> Outcome {
        let (site, name) = (self.home, format!("rescued-{}", self.sites.now_ms()));
        let is_committed = !self.has(Feature::Transactions) || !self.one_in(3);
        if self.has(Feature::Transactions) {
            self.succeed("the end of the namesake's transaction", async move {
                actor.end(&mut producer, is_committed).await?;
                // The coordinator now forgets the outcome.
                actor.init(Some("namesake"), TRANSACTION_TIMEOUT_MS).await
            })?;
        }
        self.rescue(place, id, &name)?;
        self.sites.wait("UNDO-2", "the rescued topic exists", |sites| {
            sites.image(site).topic(&name).is_some()
        })?;
        let partitions = partitions_of(&self.sites.image(site), &name);
        let count = Place::ALL.iter().filter(|it| it.topic() == place.topic()).count();
        ensure(partitions.len() == count, "UNDO-2", || {
            format!("{name} has only {partitions:?}")
        })?;
        for id in partitions {
            self.sites.wait("TXN-5", "the rescued records are stable", |sites| {
                sites.worlds[site]
                    .replicas
                    .iter()
                    .any(|it| it.id == id && it.is_leader && it.last_stable_offset >= it.log_end)
            })?;
            let written = self.sites.written((site, id));
            // As in Kafka, the marker of a transaction in the deleted topic may reach the namesake first. It ends nothing there.
            let first = written.batches(Offset::ZERO).find(|it| !it.header.is_control());
            let is_visible = first.map(|it| written.is_visible(&it));
            ensure(is_visible == Some(is_committed), "TXN-1", || {
                format!("the producer was told committed={is_committed}, but {name} has visible={is_visible:?}")
            })?;
        }
        Ok(())
    }

    /// All metadata is lost while the disks have two topics of one name. Each rescue must serve the topic with its id.
    ///
    /// The checks see nothing after the loss. So they compare the rescued topics' responses with the logs from before it.
    pub(super) fn lose_metadata(&mut self) -> Outcome {
        self.judge_at_rest(Conduct::Draining)?;
        let (site, doubled) = (self.home, self.any_topic());
        self.delete(doubled)?;
        self.create_namesake(doubled, None)?;
        self.wait_until_stable()?;
        self.sites.count(site, "lost metadata");
        self.world().empty_all_metadata()?;
        self.world().keeping.has_lost_metadata = true;
        self.sites.wait("LIVE", "the brokers serve after the loss", |sites| {
            let world = &sites.worlds[site];
            newest_image(&world.views())
                .is_some_and(|image| image.brokers().filter(|it| !it.fenced).count() == world.hosts.len())
        })?;
        let (is_replaced, setting) = (!self.one_in(3), ("max.message.bytes", "2000000"));
        if is_replaced {
            self.sites.create_topic(site, doubled, &[setting])?;
        }
        for place in TOPICS {
            self.rescue(place, self.written(place)?.1.topic_id, place.topic())?;
        }
        Place::ALL.into_iter().try_for_each(|place| self.read_rescued(place))?;
        let image = newest_image(&self.world().views()).unwrap_or_default();
        let configs = image.topic_config(&TopicName::new(doubled.topic()));
        ensure(configs.contains_key(setting.0) == is_replaced, "RESCUE-4", || {
            format!("the rescued topic has the settings {configs:?}")
        })
    }

    fn read_rescued(&mut self, place: Place) -> Outcome {
        let (site, written, mut leader) = (self.home, self.written(place)?, None);
        let (start, end) = (written.0.deletable(written.1), written.0.end(written.1));
        let deleted = self.sites.worlds[site].invariants.deleted_below(written.1);
        self.sites.wait("LIVE", "the rescued topic has a leader", |sites| {
            let views = sites.worlds[site].views();
            let ids = newest_image(&views)
                .map(|image| partitions_of(&image, place.topic()))
                .unwrap_or_default();
            let mut replicas = views.into_iter().flat_map(|view| view.replicas.into_values());
            leader = replicas.find(|it| it.is_leader && it.id.partition.0 == place.index() && ids.contains(&it.id));
            leader.is_some()
        })?;
        let Some(leader) = leader else { return Ok(()) };
        ensure(leader.log_start <= start && leader.log_end == end, "KEEP", || {
            format!("{place:?} had the offsets {start} to {end}, and is rescued as {leader:?}")
        })?;
        ensure(leader.first_offset >= deleted, "DEL-3", || {
            format!("{place:?} was deleted below {deleted}, and is rescued as {leader:?}")
        })?;
        self.sites.perform(site, |actor| {
            actor.read_replica(leader.node, place, leader.log_start..end)
        })?;
        self.sites.finish_checks()
    }
}
