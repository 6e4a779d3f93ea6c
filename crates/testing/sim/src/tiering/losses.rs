//! The episodes that give up records. The invariants forget only those that the promises don't cover.

use std::time::Duration;

use config::RestoreChoice;
use rand::RngExt;
use tier::points::generation_of;
use tier::proto::Point;
use types::{BrokerId, LeaderEpoch, Offset, TimestampMs};
use wire::messages::elect_leaders_request::TopicPartitions;
use wire::messages::{ElectLeadersRequest, TopicName};

use super::points::end_in;
use crate::clients::{CREATE_MS, Client, GROUP, TOPIC};
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::hosts::End;
use crate::mirror::{Crew, Outcome, ensure};
use crate::run::SETTLE_MS;
use crate::transactions::{Place, TABLE};
use crate::trust::make_point;
use crate::world::{World, fault};

/// Clients have got or given up all responses of a dead node after this time.
const DRAIN_MS: u64 = 700;
/// A downtime that only [`World::end_chaos`] ends.
const LONG_MS: u64 = 10 * SETTLE_MS;

impl World {
    /// TIER-2: a node falls behind, with an uncommitted tail or without its disk. Then it is the only broker, and is elected.
    pub(super) fn elect_uncleanly(&mut self) -> Outcome {
        self.calm_down()?;
        self.count_event("unclean election");
        let heir = self.any_node();
        let kept = self.leave_behind(heir)?;
        self.tiering.readers = Crew::default();
        self.restart_others(heir, false)?;
        self.run_for(DRAIN_MS)?;
        self.expect("LIVE", "all brokers are fenced", |world| {
            world
                .invariants
                .newest()
                .is_some_and(|image| image.brokers().all(|broker| broker.fenced))
        })?;
        let mut places = Vec::new();
        for (place, kept) in Place::ALL.into_iter().zip(kept) {
            if let Some(known) = self
                .registration_of(place)
                .filter(|it| it.replicas.contains(&BrokerId(heir)))
            {
                let (kept, epoch) = (kept.max(self.tiered_end(place)), LeaderEpoch(known.leader_epoch.0 + 1));
                self.note(format_args!("{place:?} must keep the records below {kept}"));
                let id = self.id_of(place);
                let end = self.invariants.committed().end(id);
                self.tiering.seen.given_up.insert(id, kept..end);
                self.invariants.allow_truncation(id, kept, epoch);
                places.push(place);
            }
        }
        self.forget_responses();
        self.end_chaos();
        self.trouble_bucket();
        let elections = elect(Client::new(self.clients.clone(), self.seed()), heir);
        let elections = Crew(vec![self.client_handle().spawn(elections).abort_handle()]);
        self.expect("TIER-2", "the elected replicas lead", |world| {
            places.iter().all(|place| {
                world
                    .replicas
                    .iter()
                    .any(|it| it.id == world.id_of(*place) && it.is_leader)
            })
        })?;
        drop(elections);
        self.run_for(100)?;
        self.restart_others(heir, true)?;
        self.calm_down()?;
        self.tiering.seen.given_up.clear();
        self.hire_readers();
        self.accept_loss()?;
        self.wait_for_uploads()
    }

    /// The operator gives up the lost records, so that points are complete again (POINT-3).
    pub(super) fn accept_loss(&mut self) -> Outcome {
        if !self.tiering.plan.copies {
            return Ok(());
        }
        let mut client = Client::new(self.clients.clone(), self.seed());
        self.perform("the acceptance of the loss", async move {
            loop {
                let asking = Client::new(client.clients.clone(), client.dice.random());
                if make_point(asking, u64::MAX)
                    .await
                    .is_some_and(|made| made.failure.is_empty())
                {
                    return;
                }
                client.back_off().await;
            }
        })
    }

    /// Ends a node, and lets the others go on. Returns the offsets below which its logs are committed.
    fn leave_behind(&mut self, node: NodeId) -> Outcome<[Offset; 3]> {
        for other in (1..=self.scenario.nodes).filter(|other| *other != node) {
            self.inflict(Fault::CutPair(node, other, LONG_MS))?;
        }
        self.run_for(300)?;
        self.look()?;
        let how = if self.dice.random_ratio(1, 4) {
            End::Wipe
        } else {
            End::Kill
        };
        let kept = Place::ALL.map(|place| {
            let replica = self
                .replicas
                .iter()
                .find(|it| it.node == node && it.id == self.id_of(place));
            replica
                .filter(|_| how == End::Kill)
                .map_or(Offset::ZERO, |it| it.high_watermark)
        });
        self.note(format_args!("node {node} ends ({how:?})"));
        self.end(node, how, LONG_MS);
        self.heal();
        let ms = self.dice.random_range(500..3_000);
        self.run_for(ms).map(|()| kept)
    }

    /// The other nodes keep their controllers, because an election needs the quorum.
    fn restart_others(&mut self, spared: NodeId, has_broker: bool) -> Outcome {
        let mut kills = Vec::new();
        for (node, host) in self.hosts.iter_mut().filter(|(node, _)| **node != spared) {
            host.has_broker = has_broker;
            kills.push((*node, 20));
        }
        self.inflict(Fault::Kill(kills))
    }

    fn forget_responses(&mut self) {
        self.tiering.seen.ends.clear();
        *self.tiering.answers.lock() = Default::default();
        let mut journal = self.tiering.journal.lock();
        journal.unjudged.clear();
        journal.commits.values_mut().for_each(|commits| commits.acked = None);
    }

    /// All disks are lost, and blank nodes return to the newest point. They may be killed, or lose their disks again.
    pub(super) fn lose_all_disks(&mut self) -> Outcome {
        let mut point = self.wipe_all()?;
        for _ in 0..self.dice.random_range(0..4) {
            let ms = self.dice.random_range(0..700);
            self.run_for(ms)?;
            let node = self.any_node();
            match self.dice.random_range(0..6) {
                0 => point = self.wipe_all()?,
                1 => self.trouble_bucket(),
                2 => self.inflict(Fault::PowerCut(vec![(node, 50)]))?,
                3 => self.inflict(Fault::Kill(self.hosts.keys().map(|node| (*node, 50)).collect()))?,
                _ => self.inflict(Fault::Kill(vec![(node, 50)]))?,
            }
        }
        self.wait_for_writes("LIVE")?;
        let mut actor = self.actor();
        let found = self.perform("OffsetFetch", async move { actor.committed(GROUP, Place::Input).await })?;
        let due = self.group_offset_in(&point, Place::Input);
        ensure(found == due, "POINT-1", || {
            format!("the restored group is at {found:?} instead of {due:?}")
        })?;
        self.hire_readers();
        self.invariants.compare_whole_logs();
        Ok(())
    }

    /// Returns the point to which the cluster must return.
    pub(crate) fn wipe_all(&mut self) -> Outcome<Point> {
        self.look()?;
        self.count_event("loss of all disks");
        self.tiering.readers = Crew::default();
        for node in 1..=self.scenario.nodes {
            self.end(node, End::Wipe, LONG_MS);
        }
        self.run_for(DRAIN_MS)?;
        self.tiering.store.lock().in_flight.clear();
        self.look()?;
        let newest = self.tiering.seen.newest_point.clone();
        let (name, point) = newest.ok_or_else(|| fault("there is no point".to_owned()))?;
        self.note(format_args!("the cluster must return to {name}"));
        if self.tiering.restore.is_some() || self.tiering.seen.incomplete_ms > point.time_ms {
            let time = RestoreChoice::time_text(TimestampMs(point.time_ms));
            self.tiering.restore = Some(format!("{time}@{}", generation_of(&name)));
        }
        for place in Place::ALL {
            let lost: Vec<_> = self.written(place).batches(end_in(&point, self.id_of(place))).collect();
            self.tiering.given_up.extend(lost);
        }
        self.invariants.on_lost_cluster();
        for id in self.tiering.ids.values() {
            self.invariants
                .allow_truncation(*id, end_in(&point, *id), LeaderEpoch::NONE);
        }
        // An internal topic that is younger than the point is created again, with another id.
        let is_gone = |topic: &str, id| topic.starts_with('_') && point.partition(id).is_none();
        self.tiering.ids.retain(|(topic, _), id| !is_gone(topic, *id));
        self.forget_responses();
        self.tiering.seen.tiered.clear();
        self.tiering.seen.versions.clear();
        self.end_chaos();
        Ok(point)
    }
}

/// Requests unclean elections of the producers' partitions, again and again.
async fn elect(mut client: Client, node: NodeId) {
    let topics = [(TOPIC, vec![0, 1]), (TABLE, vec![0])].map(|(topic, partitions)| {
        TopicPartitions::default()
            .with_topic(TopicName(topic.into()))
            .with_partitions(partitions)
    });
    let request = ElectLeadersRequest::default()
        .with_election_type(1)
        .with_topic_partitions(Some(topics.into()))
        .with_timeout_ms(CREATE_MS);
    loop {
        let _ = client.call(node, 2, &request, Duration::from_millis(500)).await;
        client.rest(50..200).await;
    }
}
