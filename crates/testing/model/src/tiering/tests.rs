//! The complete search, with and without deliberate bugs.

use bugs::Bug;

use super::{TierBudget, TierStep, TierWorld};
use crate::{Outcome, explore};

const SMALL: TierBudget = TierBudget {
    appends: 3,
    uploads: 2,
    deletions: 1,
    elections: 2,
};

fn search(budget: TierBudget) -> Outcome<TierStep> {
    let outcome = explore(TierWorld::new(budget).unwrap(), 100, 20_000_000);
    println!("{outcome:?}");
    outcome
}

#[test]
fn tiered_records_survive_every_order_of_uploads_and_elections() {
    assert!(search(SMALL).complete);
}

#[test]
#[ignore = "long: the release check runs it"]
fn tiered_records_survive_more_elections() {
    assert!(search(TierBudget { elections: 3, ..SMALL }).complete);
}

#[test]
fn deliberate_bugs_of_the_tier_are_found() {
    for (bug, promise) in [
        (Bug::TierDropsAboveMark, "TIER-1"),
        (Bug::TierLeadsWithoutPrefix, "TIER-2"),
        (Bug::TierMarkNotFenced, "TIER-2"),
    ] {
        bugs::plant(Some(bug));
        let found = search(SMALL).violation.map(|(violation, _)| violation.id);
        assert_eq!(found, Some(promise), "{bug:?}");
    }
}
