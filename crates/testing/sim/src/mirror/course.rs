//! The phases of a simulation with a mirror. B follows A. Then the clients move to B as planned, or A is lost. In that case
//! B takes over, A returns and follows B, and the clients move back. At the end, `copy-back` returns the newest records.

use super::crew::{Crew, EARLY, LATE};
use super::operator::Operator;
use super::sites::{A, B, Outcome, Sites, play};
use crate::dialer::Site;
use crate::invariants::Violation;
use crate::transactions::Place;
use crate::world::{Scenario, Workload, World};

/// The brokers' settings. Runs are short, so segments roll, expire and are compacted early.
pub(crate) const SETTINGS: &str = "offsets.topic.num.partitions=1\n\
    transaction.state.log.num.partitions=1\n\
    log.roll.ms=700\n\
    log.retention.check.interval.ms=500\n";
pub(crate) const COMPACTED: [(&str, &str); 3] = [
    ("cleanup.policy", "compact"),
    ("segment.ms", "300"),
    ("flush.ms", "300"),
];

/// The clients of the site that takes writes.
struct Load {
    early: Crew,
    others: [Crew; 3],
}

impl Scenario {
    /// The scenario for this seed, with two clusters and a mirror.
    #[must_use]
    pub fn with_mirror(seed: u64) -> Self {
        Self {
            workload: Workload::Mirror,
            partitions: 2,
            chaos_ms: 2_000,
            churn: false,
            ..Self::from_seed(seed)
        }
    }
}

/// `middle` is the whole run, because it decides how many clusters there are.
pub(crate) fn live(world: &mut World, middle: fn(&mut World) -> Result<(), Violation>) -> Result<(), Violation> {
    middle(world)
}

/// Runs all phases, each with random faults.
pub(crate) fn chaos(world: &mut World) -> Result<(), Violation> {
    play(world, 2, |sites| {
        sites.watch.has_retention = sites.draw(0..3) == 0;
        let retention = if sites.watch.has_retention { "1500" } else { "-1" };
        sites.create_topic(A, Place::Input, &[("retention.ms", retention)])?;
        sites.create_topic(A, Place::Table, &COMPACTED)?;
        sites.recover(B)?;
        let load = start_load(sites, A)?;
        let head_start = sites.draw(0..1_500);
        sites.run_for(head_start)?;
        sites.storm(500);
        let mut forth = Operator::create(sites, A, B)?;
        forth.start(sites)?;
        if sites.draw(0..2) == 0 {
            return move_clients(sites, forth, load);
        }
        let load = fail_over(sites, forth, load)?;
        sites.bring_back(A)?;
        let mut back = Operator::create(sites, B, A)?;
        sites.storm(1_000);
        back.start_with_truncation(sites)?;
        sites.recover(A)?;
        move_clients(sites, back, load)
    })
}

fn start_load(sites: &mut Sites<'_>, site: Site) -> Outcome<Load> {
    let load = Load {
        early: sites.consumer(site, EARLY),
        others: [sites.producers(site), sites.consumer(site, LATE), sites.deleter(site)],
    };
    wait_for_writes(sites, site).map(|()| load)
}

pub(crate) fn wait_for_writes(sites: &mut Sites<'_>, site: Site) -> Outcome {
    sites.journal.lock().acked.retain(|key, _| key.0 != site);
    let has_transactions = sites.has_transactions();
    let commits = sites.journal.lock().counts.commits;
    sites.wait(
        "LIVE",
        "every partition takes writes, and a transaction commits",
        |sites| {
            let journal = sites.journal.lock();
            (journal.counts.commits > commits || !has_transactions)
                && Place::ALL
                    .iter()
                    .all(|place| journal.acked.contains_key(&(site, *place)))
        },
    )
}

/// Mirrors under faults. Halfway, the group `EARLY` moves. Returns the clients of the following site.
fn follow(sites: &mut Sites<'_>, site: Site, early: Crew) -> Outcome<[Crew; 2]> {
    let (ms, auditor) = (sites.worlds[A].scenario.chaos_ms, sites.auditor(site));
    sites.storm(ms);
    sites.run_for(ms / 2)?;
    drop(early);
    let moved = sites.consumer(site, EARLY);
    sites.run_for(ms / 2)?;
    Ok([auditor, moved])
}

/// A planned stop under load, the final checks, and the way back.
fn move_clients(sites: &mut Sites<'_>, mut operator: Operator, load: Load) -> Outcome {
    let site = operator.site;
    let readers = follow(sites, site, load.early)?;
    let producers = sites.producers(site);
    let (storm_ms, load_ms) = (sites.draw(0..3_000), sites.draw(0..800));
    sites.storm(storm_ms);
    sites.run_for(100)?;
    operator.stop(sites, load.others, load_ms)?;
    let late = sites.consumer(site, LATE);
    wait_for_writes(sites, site)?;
    drop((readers, producers, late));
    for site in [A, B] {
        sites.recover(site)?;
        sites.read_all(site)?;
        sites.worlds[site].invariants.compare_whole_logs();
    }
    operator.check_late_records(sites)?;
    operator.copy_back(sites)
}

/// A is cut off, takes more writes, and dies. Returns the clients of B.
fn fail_over(sites: &mut Sites<'_>, mut operator: Operator, load: Load) -> Outcome<Load> {
    let readers = follow(sites, B, load.early)?;
    sites.silence(A);
    let tail_ms = sites.draw(0..600);
    sites.run_for(tail_ms)?;
    drop(load.others);
    sites.lose(A)?;
    sites.storm(800);
    operator.force(sites)?;
    drop(readers);
    start_load(sites, B)
}
