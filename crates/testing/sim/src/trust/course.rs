//! The plan of a run: a restore, a move, or both in either order.

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use super::cluster::Shape;
use super::moves::Move;
use super::restores::Restore;
use crate::dialer::Site;
use crate::faults::FaultPlan;
use crate::invariants::Violation;
use crate::mirror::{A, B, Outcome, Sites, play};
use crate::world::{Scenario, Workload, World};

/// The site of the test copy. Its bucket is the one that a broker gets by mistake.
pub(super) const SPARE: Site = 2;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Plan {
    pub(super) restore: Option<Restore>,
    pub(super) moving: Option<Move>,
    pub(super) restores_first: bool,
    pub(super) is_tiered: bool,
    /// Whether clusters have random shapes and ordinary faults, beside the mishaps.
    pub(super) is_rough: bool,
}

/// A run in progress.
#[derive(Debug)]
pub(super) struct Story<'a, 'w> {
    pub(super) sites: &'a mut Sites<'w>,
    pub(super) plan: Plan,
    /// The site that the clients use.
    pub(super) home: Site,
}

impl Scenario {
    /// The scenario for this seed, with a restore or a move beside a second mishap.
    #[must_use]
    pub fn with_trust(seed: u64) -> Self {
        Self {
            workload: Workload::Trust,
            nodes: 4,
            faults: FaultPlan::NONE,
            ..Self::from_seed(seed)
        }
    }
}

impl Plan {
    fn draw(dice: &mut StdRng) -> Self {
        let parts = dice.random_range(0..3);
        let restore = Restore::ALL.choose(dice).copied().filter(|_| parts != 0);
        let moving = Move::ALL.choose(dice).copied().filter(|_| parts != 1);
        Self {
            restore,
            moving,
            restores_first: dice.random_bool(0.5),
            is_tiered: dice.random_ratio(1, 4),
            is_rough: true,
        }
    }

    /// The site that restores.
    fn restoring(self) -> Site {
        let stays = self.restores_first || self.moving.is_none_or(Move::returns);
        if stays { A } else { B }
    }

    /// Most clusters are as small as their mishaps allow, because each node costs time.
    fn shape(self, site: Site, dice: &mut StdRng) -> Shape {
        let restore = self.restore.filter(|_| site == self.restoring());
        let moving = self.moving.filter(|_| site == A);
        let mut by_chance = || self.is_rough && site != SPARE && dice.random_ratio(1, 6);
        let has_two = restore == Some(Restore::OtherBucket) || moving == Some(Move::BelowMinIsr) || by_chance();
        let is_apart = restore == Some(Restore::BlankBrokers) || moving == Some(Move::BlankSource) || by_chance();
        Shape {
            first_broker: 1 + i32::from(is_apart),
            replicas: 1 + i16::from(has_two),
            has_grown: false,
        }
    }
}

/// Runs a random plan.
pub(crate) fn chaos(world: &mut World) -> Outcome {
    let plan = Plan::draw(&mut world.dice);
    follow(world, plan)
}

pub(super) fn follow(world: &mut World, plan: Plan) -> Outcome {
    world.trusting.plan = plan;
    let count = match plan.restore {
        Some(Restore::Trial | Restore::OtherBucket) => 3,
        _ => 1 + usize::from(plan.moving.is_some()),
    };
    play(world, count, |sites| {
        let plan = sites.worlds[A].trusting.plan;
        for (site, world) in sites.worlds.iter_mut().enumerate() {
            world.trusting.plan = plan;
            world.trusting.shape = plan.shape(site, &mut world.dice);
            world.hosts.values_mut().for_each(|host| host.start_at = None);
        }
        let outcome = Story { sites, plan, home: A }.tell();
        // The ledger has judged the responses.
        sites.journal.lock().unjudged.clear();
        outcome.map_err(|Violation { id, why }| Violation::new(id, format!("{plan:?} at {} ms: {why}", sites.now_ms())))
    })
}

impl Story<'_, '_> {
    fn tell(&mut self) -> Outcome {
        let plan = self.plan;
        self.boot(A);
        self.calm(A)?;
        self.furnish()?;
        self.world(A).judge_points_from_now();
        self.work()?;
        if let Some(mishap) = plan.restore.filter(|_| plan.restores_first) {
            self.restore_beside(mishap)?;
        }
        if let Some(mishap) = plan.moving {
            self.move_beside(mishap)?;
        }
        if let Some(mishap) = plan.restore.filter(|_| !plan.restores_first) {
            self.restore_beside(mishap)?;
        }
        self.await_point()
    }

    pub(super) fn world(&mut self, site: Site) -> &mut World {
        &mut *self.sites.worlds[site]
    }

    pub(super) fn one_in(&mut self, cases: u64) -> bool {
        self.sites.draw(0..cases) == 0
    }

    /// Runs until `done` is true, but at most for `ms`. Returns whether it is.
    pub(super) fn within(&mut self, ms: u64, done: impl Fn(&Sites<'_>) -> bool) -> Outcome<bool> {
        let until = self.sites.now_ms() + ms;
        while !done(self.sites) && self.sites.now_ms() < until {
            self.sites.run_for(20)?;
        }
        Ok(done(self.sites))
    }
}
