//! The states where searches begin, and the steps that they allow.

use crate::checks::Violation;
use crate::moves::Step;
use crate::node::Settings;
use crate::world::{Budget, World};

/// The initial state of a search, and how many appends and faults the search may add.
#[derive(Debug, Clone)]
pub struct Scenario {
    /// The scenario's name in test output.
    pub name: &'static str,
    /// `min.insync.replicas`.
    pub min_isr: usize,
    /// Whether the topic syncs records before it acknowledges them.
    pub flush: bool,
    /// How fine the steps are.
    pub variant: Variant,
    /// The steps that lead to the initial state.
    pub script: Vec<Step>,
    /// The steps that the search allows.
    pub budget: Budget,
    /// The maximum number of steps that the tests' search takes from the initial state.
    pub depth: usize,
}

/// What a search leaves out, to reach longer histories.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Variant {
    /// No message is late, and a follower catches up in one step. Such a search ends only when it has seen every state.
    pub is_prompt: bool,
    /// A node that stops has just checkpointed its high watermark. Otherwise it never has.
    pub has_checkpoints: bool,
}

const PLENTY: Budget = Budget {
    appends: 100,
    kills: 100,
    power_cuts: 100,
    fences: 100,
    breaks: 100,
    ticks: 100,
    resends: 100,
    cuts: 100,
    elections: 100,
    blackouts: 100,
    new_disks: 100,
    syncs: 100,
    switches: 100,
    expiries: 100,
    deletions: 100,
};

impl Scenario {
    /// The state after the script.
    ///
    /// # Errors
    /// The script violates a checked property, or one of its steps isn't possible.
    pub fn begin(&self) -> Result<World, Violation> {
        let settings = Settings {
            min_isr: self.min_isr,
            flush: self.flush,
            is_always_synced: self.flush && self.budget.switches == 0,
            variant: self.variant,
        };
        let mut world = World::new(settings, PLENTY)?;
        if self.variant.is_prompt {
            world.flight = std::sync::Arc::default();
        }
        for step in &self.script {
            world = world
                .after(*step)?
                .ok_or_else(|| Violation::new("MODEL", format!("{}: {step:?} can't happen", self.name)))?;
        }
        world.budget = self.budget;
        Ok(world)
    }
}

/// The steps that make node 0 the leader, and nodes 1 and 2 its followers.
pub(crate) fn following() -> Vec<Step> {
    vec![Step::Follow(0), Step::Follow(0)]
}

/// The steps of [`following`], and then those that commit one record on every replica.
fn steady() -> Vec<Step> {
    let mut script = following();
    script.extend([
        Step::Append(0),
        Step::Push(0, 1),
        Step::Push(0, 2),
        Step::Ack(0),
        Step::Ack(0),
    ]);
    script
}

/// The steps of [`steady`], and then a second record that node 2 misses, so that node 2 leaves the ISR.
fn one_out() -> Vec<Step> {
    let mut script = steady();
    script.extend([
        Step::Append(0),
        Step::Push(0, 1),
        Step::Ack(0),
        Step::Tick(0),
        Step::Alter(0),
        Step::Learn(0),
    ]);
    script
}

/// The steps of [`steady`], and then a second record that reaches every replica. It isn't committed yet, because node
/// 2's acknowledgement is still in flight.
fn unseen_acknowledgement() -> Vec<Step> {
    let mut script = steady();
    script.extend([Step::Append(0), Step::Push(0, 1), Step::Push(0, 2), Step::Ack(0)]);
    script
}

/// The scenarios in which any message may be late.
#[must_use]
pub fn scenarios() -> Vec<Scenario> {
    let none = Budget::default();
    let of = |name, script, depth, budget| Scenario {
        name,
        min_isr: 2,
        flush: false,
        variant: Variant::default(),
        script,
        budget,
        depth,
    };
    let all_in_sync = Budget {
        appends: 1,
        kills: 1,
        fences: 1,
        ticks: 1,
        ..none
    };
    let streams_break = Budget {
        appends: 2,
        breaks: 2,
        ..none
    };
    let a_replica_joins = Budget {
        appends: 1,
        fences: 1,
        resends: 1,
        ..none
    };
    let deposed = Budget {
        appends: 1,
        kills: 1,
        elections: 1,
        ..none
    };
    let power_fails = Budget {
        appends: 1,
        power_cuts: 2,
        fences: 1,
        ..none
    };
    let power_fails_once = Budget {
        power_cuts: 1,
        ticks: 1,
        ..none
    };
    let controllers_die = Budget {
        appends: 1,
        kills: 1,
        fences: 1,
        cuts: 2,
        ..none
    };
    let more = [steady(), vec![Step::Append(0), Step::Fence(0, false)]].concat();
    vec![
        of("all in sync", steady(), 8, all_in_sync),
        of("streams break", steady(), 12, streams_break),
        of("a replica joins", one_out(), 10, a_replica_joins),
        of("a leader with more is deposed", more, 8, deposed),
        of("power fails, unsynced", steady(), 7, power_fails),
        of(
            "a follower's power fails",
            unseen_acknowledgement(),
            10,
            power_fails_once,
        ),
        of("controllers die", steady(), 7, controllers_die),
        Scenario {
            flush: true,
            ..of("power fails, synced", following(), 8, power_fails)
        },
        Scenario {
            min_isr: 1,
            ..of("one is enough", one_out(), 8, all_in_sync)
        },
    ]
}
