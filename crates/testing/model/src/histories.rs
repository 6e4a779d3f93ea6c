//! The scenarios of several elections, faults and deletions. Their searches are prompt, and visit every reachable state.

use crate::moves::Step;
use crate::scenario::{Scenario, Variant};
use crate::world::Budget;

/// The steps that commit one record on every replica.
const COMMITTED: [Step; 3] = [Step::Append(0), Step::CatchUp(1), Step::CatchUp(2)];

/// A search of a synced topic with `min.insync.replicas=2`, from an empty log.
fn synced(name: &'static str, budget: Budget) -> Scenario {
    Scenario {
        name,
        min_isr: 2,
        flush: true,
        variant: Variant {
            is_prompt: true,
            has_checkpoints: false,
        },
        script: Vec::new(),
        budget,
        depth: usize::MAX,
    }
}

impl Scenario {
    fn after(self, script: &[Step]) -> Self {
        let script = script.to_vec();
        Self { script, ..self }
    }

    fn with_min_isr(self, min_isr: usize) -> Self {
        Self { min_isr, ..self }
    }

    fn unsynced(self) -> Self {
        Self { flush: false, ..self }
    }

    fn with_checkpoints(mut self) -> Self {
        self.variant.has_checkpoints = true;
        self
    }
}

/// The budget of one blackout, with these appends and fencings.
fn cut(appends: u8, fences: u8) -> Budget {
    Budget {
        appends,
        fences,
        blackouts: 1,
        ..Budget::default()
    }
}

/// The short searches. Most begin in the middle of a history.
#[must_use]
pub fn histories() -> Vec<Scenario> {
    let deposed = [Step::Fence(2, false), Step::Append(0), Step::Fence(0, false)];
    let elections = Budget {
        elections: 1,
        power_cuts: 1,
        blackouts: 0,
        ..cut(2, 1)
    };
    let deletion = Budget {
        deletions: 1,
        fences: 3,
        ..Budget::default()
    };
    vec![
        synced("records are deleted", deletion).after(&COMMITTED),
        synced("a stale log after a blackout", cut(1, 1)).after(&deposed),
        synced(
            "a log expires",
            Budget {
                expiries: 1,
                ..cut(1, 0)
            },
        )
        .after(&deposed[1..])
        .with_min_isr(1),
        synced(
            "a blackout after a deletion",
            Budget {
                deletions: 1,
                ..cut(0, 1)
            },
        )
        .after(&COMMITTED),
        synced(
            "a new disk",
            Budget {
                new_disks: 1,
                ..cut(1, 0)
            },
        )
        .after(&COMMITTED),
        synced(
            "two new disks",
            Budget {
                new_disks: 2,
                ..cut(0, 0)
            },
        )
        .after(&COMMITTED)
        .with_checkpoints(),
        synced(
            "two blackouts",
            Budget {
                blackouts: 2,
                ..cut(1, 0)
            },
        ),
        synced("a preferred election", elections).with_checkpoints(),
        synced(
            "syncing stops",
            Budget {
                switches: 1,
                ..cut(1, 0)
            },
        ),
        synced(
            "syncing starts",
            Budget {
                switches: 1,
                ..cut(1, 0)
            },
        )
        .unsynced(),
        synced("an unsynced topic", Budget { syncs: 1, ..cut(2, 1) }).unsynced(),
    ]
}

/// The searches of several minutes. All begin with an empty log.
#[must_use]
pub fn long_histories() -> Vec<Scenario> {
    vec![
        synced("any fencings", cut(1, Budget::ANY)),
        synced("two records", cut(2, 3)),
        synced(
            "expired logs",
            Budget {
                expiries: 1,
                ..cut(2, 1)
            },
        )
        .with_min_isr(1),
        synced(
            "deletions",
            Budget {
                deletions: 1,
                ..cut(2, 1)
            },
        ),
        synced(
            "new disks",
            Budget {
                new_disks: 1,
                ..cut(2, 1)
            },
        ),
        synced(
            "changed settings",
            Budget {
                switches: 2,
                ..cut(1, 1)
            },
        ),
        synced("unsynced records", Budget { syncs: 2, ..cut(2, 2) }).unsynced(),
    ]
}
