//! A cluster loses all disks and returns from its bucket, beside a mishap.

use std::sync::Arc;
use std::time::Duration;

use config::RestoreChoice;
use metadata::proto::{MakePointRequest, MakePointResponse, TierMark};
use tier::points::{PointName, generation_of, spare_name};
use tier::proto::{Manifest, Point};
use types::Offset;
use wire::OwnCall as _;

use super::course::{SPARE, Story};
use super::ledger::EVER;
use super::traffic::{TOPIC_RESOURCE, Write};
use crate::clients::{CREATE_MS, Client, TOPIC};
use crate::dialer::Site;
use crate::faults::Fault;
use crate::hosts::End;
use crate::mirror::{FOR_LONG_MS, Outcome, Sites, ensure};
use crate::run::SETTLE_MS;
use crate::tiering::{KEEP_MS, TIERED};
use crate::transactions::Place;
use crate::world::fault;

/// Long enough for a few points.
const POINTS_MS: u64 = 800;
/// Blank nodes that have chosen no point after this time wait for the operator.
const CHOICE_MS: u64 = 2_000;
/// A cluster that has chosen a point must have loaded it after this time.
const LOAD_MS: u64 = 8_000;
/// The time for a due sweep to begin, and for the uploads that it asks for.
const SWEEP_MS: u64 = 1_800;

/// What happens beside a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Restore {
    Plain,
    /// The operator has run `klamm bucket point`, so nothing may be lost.
    Command,
    /// The brokers are stopped cleanly, so nothing may be lost.
    CleanStop,
    /// All brokers return blank, and the controller keeps its disk.
    BlankBrokers,
    /// One broker has another bucket for a while.
    OtherBucket,
    /// The bucket loses the manifest of a tiered partition while its leader restarts.
    LostManifest,
    /// The bucket cuts a piece whose records the leader still has.
    CutPiece,
    /// The same with a flipped bit, which only the drill finds.
    FlippedBit,
    /// The operator first tries the restore on a spare node.
    Trial,
    /// The bucket lacks the newest journal, like one that is replicated with a delay.
    LateJournal,
}

impl Restore {
    pub(super) const ALL: [Self; 10] = [
        Self::Plain,
        Self::Command,
        Self::CleanStop,
        Self::BlankBrokers,
        Self::OtherBucket,
        Self::LostManifest,
        Self::CutPiece,
        Self::FlippedBit,
        Self::Trial,
        Self::LateJournal,
    ];
}

/// A partition's mark, if it has pieces.
pub(super) fn mark(sites: &Sites<'_>, site: Site, place: Place) -> Option<Arc<TierMark>> {
    let mark = sites.image(site).partition(sites.id(site, place)?)?.tier.clone();
    mark.filter(|it| !it.manifest.is_empty())
}

pub(crate) async fn make_point(mut client: Client, accepted_loss: u64) -> Option<MakePointResponse> {
    let call = MakePointRequest {
        timeout_ms: CREATE_MS.unsigned_abs(),
        accepted_loss,
    };
    let request = call.request();
    let node = client.any_broker();
    let response = client.call(node, 2, &request, Duration::from_secs(3)).await.ok()?;
    MakePointRequest::reply_in(&response).ok()?
}

impl Story<'_, '_> {
    pub(super) fn restore_beside(&mut self, mishap: Restore) -> Outcome {
        let site = self.home;
        self.await_point()?;
        let generation = self.world(site).generation();
        match mishap {
            Restore::Plain | Restore::Trial => self.work()?,
            Restore::CleanStop => self.stop_cleanly()?,
            Restore::BlankBrokers => self.blank_brokers()?,
            Restore::OtherBucket => self.use_other_bucket()?,
            Restore::LostManifest => self.lose_manifest()?,
            Restore::CutPiece | Restore::FlippedBit => self.damage_piece(mishap)?,
            Restore::Command => self.work().and_then(|()| self.demand_point(false).map(drop))?,
            Restore::LateJournal => self.work().and_then(|()| self.await_point())?,
        }
        self.shut(site, End::Wipe)?;
        let mut points = self.world(site).complete_points(&generation);
        if mishap == Restore::LateJournal {
            self.lose_journal(&mut points)?;
        }
        let point = points.pop().ok_or_else(|| fault("no point is left".to_owned()))?;
        if mishap == Restore::Trial {
            self.try_on_spare_node(&point)?;
        }
        let may_ask = matches!(mishap, Restore::BlankBrokers | Restore::Trial | Restore::LateJournal);
        self.restore(&point, may_ask)?;
        let due = if matches!(mishap, Restore::CleanStop | Restore::Command) {
            EVER
        } else {
            point.time
        };
        self.judge_cluster(&format!("{} is restored", point.name), due)
    }

    /// A healthy cluster must make a complete point of the history so far.
    pub(super) fn await_point(&mut self) -> Outcome {
        let (site, now) = (self.home, self.stamp());
        self.calm(site)?;
        self.sites.wait("LIVE", "there is a new complete point", |sites| {
            let world = &sites.worlds[site];
            world
                .complete_points(&world.generation())
                .pop()
                .is_some_and(|it| it.time > now)
        })?;
        self.world(site).look()
    }

    /// Runs `klamm bucket point` until it says yes. Returns whether the operator had to accept a loss first.
    pub(super) fn demand_point(&mut self, may_accept: bool) -> Outcome<bool> {
        let (mut accepted, until) = (0, self.sites.now_ms() + SETTLE_MS);
        loop {
            let reply = self
                .sites
                .perform(self.home, |actor| make_point(actor.router.client, accepted))?;
            self.sites.worlds[self.home].note(format_args!("{reply:?}"));
            if reply.as_ref().is_some_and(|it| it.failure.is_empty()) {
                return Ok(accepted > 0);
            }
            ensure(self.sites.now_ms() < until, "LIVE", || {
                format!("no point on request: {reply:?}")
            })?;
            if let Some(loss) = reply.and_then(|it| it.loss).filter(|_| may_accept) {
                self.sites.count(self.home, "accepted loss");
                accepted = loss.sequence;
            }
            self.sites.run_for(100)?;
        }
    }

    /// Starts blank nodes with `latest`. They must take `point`. With `may_ask`, they may wait until the operator names it.
    fn restore(&mut self, point: &PointName, may_ask: bool) -> Outcome {
        let site = self.home;
        let has_chosen = |sites: &Sites<'_>| sites.image(site).cluster_id().is_some();
        self.sites.count(site, "restore");
        let option = ["", ",strict", ",lazy"][self.sites.draw(0..3) as usize];
        self.world(site).trusting.added = format!("klamm.bucket.restore=latest{option}\n");
        self.boot(site);
        if may_ask && !self.within(CHOICE_MS, has_chosen)? {
            self.sites.count(site, "restore that asks");
            self.shut(site, End::Kill)?;
            let (time, generation) = (RestoreChoice::time_text(point.time), generation_of(&point.name));
            self.world(site).trusting.added = format!("klamm.bucket.restore={time}@{generation}\n");
            self.boot(site);
        }
        self.sites.wait("LIVE", "the restore begins", |sites| {
            sites.image(site).restore().is_some()
        })?;
        let taken = self.sites.image(site).restore().map(|it| it.point.clone());
        ensure(taken.as_ref() == Some(&point.name), "TRUE", || {
            format!(
                "the restore takes {taken:?}, but the cluster's last whole point is {}",
                point.name
            )
        })?;
        let is_loaded = self.within(LOAD_MS, |sites| sites.worlds[site].is_calm())?;
        ensure(is_loaded, "TRUE", || {
            format!("{} is complete, but doesn't load", point.name)
        })
    }

    fn stop_cleanly(&mut self) -> Outcome {
        let site = self.home;
        self.work()?;
        self.calm(site)?;
        let shape = self.shape(site);
        for node in shape.brokers() {
            self.world(site).inflict(Fault::Stop(node, FOR_LONG_MS))?;
        }
        self.sites.wait("LIVE", "the brokers have stopped", |sites| {
            shape
                .brokers()
                .all(|node| sites.worlds[site].hosts[&node].running.is_none())
        })
    }

    fn blank_brokers(&mut self) -> Outcome {
        let site = self.home;
        self.sites.count(site, "loss of all brokers");
        self.restart_brokers(site, End::Wipe)?;
        self.sites.run_for(POINTS_MS)?;
        self.give_up_disks(site)?;
        self.sites.run_for(POINTS_MS)?;
        // The cluster must remember the loss.
        if self.one_in(2) {
            self.restart_brokers(site, End::Kill)?;
            self.sites.run_for(2 * POINTS_MS)?;
        }
        Ok(())
    }

    fn use_other_bucket(&mut self) -> Outcome {
        let site = self.home;
        self.sites.count(site, "broker with another bucket");
        let shape = self.shape(site);
        let node = if self.one_in(3) {
            shape.first_broker
        } else {
            shape.last_node()
        };
        let bucket = self.world(SPARE).tiering.bucket(node);
        self.world(site).trusting.stray = Some((node, bucket));
        self.world(site).inflict(Fault::Kill(vec![(node, 20)]))?;
        self.calm(site)?;
        self.within(2_000, |sites| {
            sites.worlds[site]
                .replicas
                .iter()
                .any(|it| it.node == node && it.is_leader)
        })?;
        self.write(Write::Commit)?;
        self.sites.run_for(POINTS_MS)?;
        self.world(site).trusting.stray = None;
        self.world(site).inflict(Fault::Kill(vec![(node, 20)]))?;
        self.await_point()
    }

    fn lose_manifest(&mut self) -> Outcome {
        let (site, place) = (self.home, Place::Output);
        self.sites.count(site, "lost manifest");
        self.configure(TOPIC_RESOURCE, TOPIC, &TIERED)?;
        self.sites.wait("LIVE", "tiered records leave the disks", |sites| {
            sites.replicas(site, place).all(|it| it.log_start > Offset::ZERO)
        })?;
        self.restart_brokers(site, End::Kill)?;
        let mark = mark(self.sites, site, place).unwrap_or_default();
        // A later mirror must meet a gap.
        let loses_spare = (self.plan.restores_first && self.plan.moving.is_some()) || self.one_in(2);
        let spare = spare_name(&mark.manifest).filter(|_| loses_spare);
        for name in spare.iter().chain([&mark.manifest]) {
            self.world(site).note_loss_of(name);
            self.world(site).tiering.store.lock().objects.remove(name);
        }
        self.calm(site)?;
        self.write(Write::Commit)?;
        self.sweep()?;
        self.sites.run_for(POINTS_MS)?;
        if loses_spare {
            // The operator gives up the records whose only copy is lost, and the ledger learns of that afterwards.
            self.world(site).trusting.judged_from = None;
        }
        if self.demand_point(loses_spare)? {
            let (end, ledger) = (Offset(mark.tiered_end), self.ledger());
            ledger.gaps.insert(place, end);
            ledger.records.retain(|at, _| at.0 != place || at.1 >= end);
        }
        self.world(site).judge_points_from_now();
        self.await_point()
    }

    fn damage_piece(&mut self, mishap: Restore) -> Outcome {
        let site = self.home;
        self.sites.count(site, "damaged piece");
        // Compaction would soon replace the piece by itself, but only the table stays on the disks in every run.
        let place = if self.plan.is_tiered {
            Place::Table
        } else {
            Place::Output
        };
        self.sites.run_for(POINTS_MS)?;
        self.write(Write::Commit)?;
        self.sites
            .wait("LIVE", "there is a piece", |sites| mark(sites, site, place).is_some())?;
        let mark = mark(self.sites, site, place).unwrap_or_default();
        let world = self.world(site);
        let piece = world.load::<Manifest>(&mark.manifest)?.pieces.pop().unwrap_or_default();
        world.note_loss_of(&piece.name);
        if let Some((content, _)) = world.tiering.store.lock().objects.get_mut(&piece.name) {
            let (mut bytes, at) = (content.to_vec(), piece.size_bytes as usize / 2);
            if mishap == Restore::CutPiece {
                bytes.truncate(at);
            } else {
                bytes[at] ^= 1;
            }
            *content = bytes.into();
        }
        self.sweep()?;
        self.await_point()
    }

    /// Makes a sweep due. After it, the cluster has no excuse for a point that needs a lost object.
    fn sweep(&mut self) -> Outcome {
        // A broker that has just started notes the time at its next poll.
        for wait_ms in [1_000, SWEEP_MS] {
            self.sites
                .worlds
                .iter_mut()
                .for_each(|world| world.jump_clocks(KEEP_MS / 24));
            self.sites.run_for(wait_ms)?;
        }
        let world = self.world(self.home);
        world.look()?;
        world.trusting.lost_since_sweep.clear();
        // A point that is being made may have begun before the sweep.
        world.judge_points_from_now();
        Ok(())
    }

    /// Removes the newest journal from the bucket, and the points that need it from `points`.
    fn lose_journal(&mut self, points: &mut Vec<PointName>) -> Outcome {
        let world = &mut self.sites.worlds[self.home];
        let mut lost = None;
        while let Some(newest) = points.last() {
            let journals = world.load::<Point>(&newest.name)?.journals;
            lost = lost.or_else(|| journals.last().map(|it| it.name.clone()));
            if !journals.iter().any(|it| Some(&it.name) == lost.as_ref()) {
                break;
            }
            points.pop();
        }
        if let Some(name) = lost {
            world.count_event("lost journal");
            world.tiering.store.lock().objects.remove(&name);
        }
        Ok(())
    }

    /// A test copy restores the point, takes writes, and makes points of its own.
    fn try_on_spare_node(&mut self, point: &PointName) -> Outcome {
        let (site, ledger) = (self.home, self.ledger().clone());
        self.sites.count(site, "test copy");
        let store = Arc::clone(&self.world(site).tiering.store);
        let own = std::mem::replace(&mut self.world(SPARE).tiering.store, store);
        self.home = SPARE;
        *self.ledger() = ledger;
        self.restore(point, false)?;
        self.judge_cluster("the test copy is restored", point.time)?;
        self.await_point()?;
        self.shut(SPARE, End::Wipe)?;
        self.world(SPARE).tiering.store = own;
        self.home = site;
        Ok(())
    }
}
