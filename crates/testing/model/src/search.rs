//! Breadth-first search that visits each state once.
//!
//! States are compared by a 64-bit hash. A collision would hide a state. With a few million states, about one run in a
//! million has a collision.

use std::collections::HashSet;
use std::hash::BuildHasherDefault;

use crate::checks::Violation;
use crate::fingerprint::AlreadyHashed;
use crate::moves::Step;
use crate::world::World;

/// A state of a model.
pub trait Searchable: Sized {
    /// An event.
    type Step: Copy;

    /// All steps that are possible in this state.
    fn steps(&self) -> Vec<Self::Step>;

    /// The state after a step. It may be `None` when the step changes nothing.
    ///
    /// # Errors
    /// The step breaks a rule.
    fn after(&self, step: Self::Step) -> Result<Option<Self>, Violation>;

    /// States with equal hashes count as the same state.
    fn fingerprint(&self) -> u64;
}

impl Searchable for World {
    type Step = Step;

    fn steps(&self) -> Vec<Step> {
        self.steps()
    }

    fn after(&self, step: Step) -> Result<Option<Self>, Violation> {
        self.after(step)
    }

    fn fingerprint(&self) -> u64 {
        self.fingerprint()
    }
}

/// The result of a search.
#[derive(Debug)]
pub struct Outcome<S = Step> {
    /// The number of distinct states that were visited.
    pub states: usize,
    /// The number of steps taken, including those that led to known states.
    pub steps: usize,
    /// The depth up to which all states were visited.
    pub depth: usize,
    /// Whether the search visited every reachable state before it hit a limit.
    pub complete: bool,
    /// The first violation, with the steps that lead to it.
    pub violation: Option<(Violation, Vec<S>)>,
}

/// Tries every order of steps from `start`, up to `depth` steps, and stops after `max_states` states.
#[must_use]
pub fn explore<W: Searchable>(start: W, depth: usize, max_states: usize) -> Outcome<W::Step> {
    let mut outcome = Outcome {
        states: 1,
        steps: 0,
        depth: 0,
        complete: false,
        violation: None,
    };
    let mut seen: HashSet<u64, BuildHasherDefault<AlreadyHashed>> = HashSet::default();
    seen.insert(start.fingerprint());
    // The previous state and step of each later state, to reconstruct the steps that lead to a violation.
    let mut origins: Vec<(usize, W::Step)> = Vec::new();
    let mut frontier = vec![(0_usize, start)];
    while outcome.depth < depth {
        let mut next = Vec::new();
        for (at, world) in frontier {
            for step in world.steps() {
                outcome.steps += 1;
                match world.after(step) {
                    Err(violation) => {
                        let mut way = way_to(&origins, at);
                        way.push(step);
                        outcome.violation = Some((violation, way));
                        return outcome;
                    }
                    Ok(Some(after)) if seen.insert(after.fingerprint()) => {
                        next.push((origins.len() + 1, after));
                        origins.push((at, step));
                        outcome.states += 1;
                    }
                    Ok(_) => {}
                }
            }
            if outcome.states > max_states {
                return outcome;
            }
        }
        outcome.depth += 1;
        frontier = next;
        if frontier.is_empty() {
            outcome.complete = true;
            return outcome;
        }
    }
    outcome
}

fn way_to<S: Copy>(origins: &[(usize, S)], mut at: usize) -> Vec<S> {
    let mut way = Vec::new();
    while at > 0 {
        let (from, step) = origins[at - 1];
        way.push(step);
        at = from;
    }
    way.reverse();
    way
}
