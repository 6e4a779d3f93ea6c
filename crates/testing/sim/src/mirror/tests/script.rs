//! The steps of the scripted tests. All checks of the random runs apply to them, too.

use metadata::proto::mirror_call::Call;
use metadata::proto::{MirrorSeverity, NoArguments};
use types::{ErrorCode, Offset};

use crate::dialer::Site;
use crate::fabric::NodeId;
use crate::mirror::actor::Producer;
use crate::mirror::operator::{Operator, REFRESH_MS};
use crate::mirror::sites::{A, B, FOR_LONG_MS, Outcome, Sites};
use crate::run::run_with;
use crate::tests::{calm, number, start_log};
use crate::transactions::Place::{self, Input};
use crate::world::{Scenario, Workload, World};

const PAUSE: Call = Call::Pause(NoArguments {});
pub(super) const RESUME: Call = Call::Resume(NoArguments {});
/// Long enough for every periodic task of a mirror to run a few times.
pub(super) const ROUNDS_MS: u64 = 5 * REFRESH_MS;

/// Runs a script with this many clusters.
macro_rules! script {
    ($count:literal, $story:expr) => {
        super::script::run(|world| crate::mirror::sites::play(world, $count, $story))
    };
}
pub(super) use script;

pub(super) fn without_faults(seed: u64) -> Scenario {
    Scenario {
        workload: Workload::Mirror,
        ..calm(seed)
    }
}

pub(super) fn run(middle: fn(&mut World) -> Outcome) {
    start_log();
    let report = run_with(without_faults(number("KLAMM_SIM_SEED").unwrap_or(1)), 60, middle);
    if let Some(violation) = report.violation {
        panic!("breaks {}: {}\n{}", violation.id, violation.why, report.tail.join("\n"));
    }
}

impl Sites<'_> {
    /// B follows A, whose first partition has three batches of ten records.
    pub(super) fn begin(&mut self, configs: &[(&'static str, &str)]) -> Outcome<Operator> {
        self.create_topic(A, Input, configs)?;
        self.write(A, Input, 3)?;
        let operator = self.mirror(A, B)?;
        self.expect(B, 0..30).map(|()| operator)
    }

    pub(super) fn mirror(&mut self, source: Site, site: Site) -> Outcome<Operator> {
        self.recover(site)?;
        let mut operator = Operator::create(self, source, site)?;
        operator.start(self).map(|()| operator)
    }

    pub(super) fn producer(&mut self, site: Site, id: Option<&'static str>) -> Outcome<Producer> {
        self.perform(site, |mut actor| async move { actor.init(id, 600_000).await.unwrap() })
    }

    /// Sends ten records, and returns their first offset.
    pub(super) fn send(
        &mut self,
        site: Site,
        place: Place,
        producer: &mut Producer,
    ) -> Outcome<Result<i64, ErrorCode>> {
        let mut moved = producer.clone();
        let (sent, moved) = self.perform(site, |mut actor| async move {
            (actor.send(&mut moved, place, 10).await, moved)
        })?;
        *producer = moved;
        Ok(sent.map(|offset| offset.0))
    }

    /// A new producer writes batches of ten records.
    pub(super) fn write(&mut self, site: Site, place: Place, batches: usize) -> Outcome {
        let mut producer = self.producer(site, None)?;
        for _ in 0..batches {
            self.send(site, place, &mut producer)?.unwrap();
        }
        Ok(())
    }

    pub(super) fn delete(&mut self, site: Site, below: i64) -> Outcome<Result<(), ErrorCode>> {
        self.perform(site, |mut actor| async move {
            actor.delete_records(Input, Offset(below)).await
        })
    }

    /// Waits until every running broker has committed exactly these offsets of the first partition.
    pub(super) fn expect(&mut self, site: Site, offsets: std::ops::Range<i64>) -> Outcome {
        self.wait("LIVE", &format!("site {site} has {offsets:?}"), |sites| {
            let hosts = sites.worlds[site].hosts.values();
            let running = hosts.filter(|host| host.has_broker && host.start_at.is_none_or(|at| at < FOR_LONG_MS));
            let replicas = sites.replicas(site, Input).filter(|it| it.high_watermark == it.log_end);
            replicas.filter(|it| (it.log_start.0..it.log_end.0) == offsets).count() == running.count()
        })
    }

    /// Kills the first partition's leader until `World::end_chaos`, and waits for the next one.
    pub(super) fn depose(&mut self, site: Site) -> Outcome<NodeId> {
        self.recover(site)?;
        let old = self.worlds[site].leader_of(0).unwrap();
        self.worlds[site].kill(old, FOR_LONG_MS)?;
        self.wait("LIVE", "there is another leader", |sites| {
            sites.replicas(site, Input).any(|it| it.is_leader && it.node != old)
        })?;
        Ok(old)
    }

    /// Only A's answers to Fetch are lost.
    pub(super) fn lose_fetches(&self) {
        self.tamper(Some((A, |(key, _), response| (key != 1).then_some(response))));
    }

    pub(super) fn restart(&mut self, site: Site) -> Outcome {
        self.lose(site)?;
        self.run_for(50)?;
        self.bring_back(site)
    }
}

impl Operator {
    /// Waits until the first partition is FAILED, with these words in the reason.
    pub(super) fn see_failure(&mut self, sites: &mut Sites<'_>, words: &str) -> Outcome {
        let seen = self.see(sites, "MIR-9", Input, |it| {
            it.problem
                .iter()
                .any(|it| it.severity() == MirrorSeverity::Blocking && it.text.contains(words))
        });
        seen.map(drop)
    }

    /// Pauses, and waits until every broker knows it.
    pub(super) fn pause(&mut self, sites: &mut Sites<'_>) -> Outcome {
        self.insist(sites, &PAUSE)?;
        self.see(sites, "LIVE", Input, |it| !it.is_following).map(drop)
    }
}
