//! The search for a proof of compatibility: its open goals, its assumptions and its attempts. `compare` has the steps.

use std::collections::{BTreeSet, VecDeque};

use super::changes::Change;
use super::graph::{Graph, Id, Rule, Segment, path};
use super::values::{ALL_TYPES, Types};
use super::work::{Stop, Work};
use crate::Finding;
use crate::limits::DEPTH_MAX;

const FINDINGS_MAX: usize = 20;
/// The steps for making and remembering a goal.
pub(super) const GOAL_STEPS: usize = 30;
/// The stack of one attempt inside another, in the levels of [`Work::enter`].
const ATTEMPT_LEVELS: usize = 6;

pub(super) fn compare(reader: &Graph, writer: &Graph, steps_max: usize) -> Vec<Finding> {
    let mut proof = Proof {
        graphs: [reader, writer],
        work: Work::new(steps_max),
        assumed: BTreeSet::new(),
        refuted: BTreeSet::new(),
        history: Vec::new(),
        places: Vec::new(),
        changes: Vec::new(),
    };
    let claim = Claim {
        reader: reader.root,
        writers: vec![writer.root],
        types: ALL_TYPES,
        is_reversed: false,
        is_whole: true,
    };
    if let Err(stop) = proof.prove(
        vec![Goal {
            claim,
            place: None,
            branch: None,
        }],
        FINDINGS_MAX,
    ) {
        return vec![Change::Unknown(stop).at(String::new())];
    }
    let mut findings = Vec::new();
    for (place, change) in proof.changes.iter().take(FINDINGS_MAX) {
        let outwards = std::iter::successors(*place, |at| proof.places[*at].0).take(DEPTH_MAX);
        let finding = change.at(path(&outwards.map(|at| proof.places[at].1).collect::<Vec<_>>()));
        if !findings.contains(&finding) {
            findings.push(finding);
        }
    }
    findings
}

/// Each value of `types` that fits all `writers` also fits `reader`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Claim {
    pub(super) reader: Id,
    pub(super) writers: Vec<Id>,
    pub(super) types: Types,
    /// Whether the two graphs have changed their roles, as under `not`.
    pub(super) is_reversed: bool,
    /// Whether both sides are whole schemas, and not branches or single rules.
    pub(super) is_whole: bool,
}

/// An index in [`Proof::places`], or the root.
type Place = Option<usize>;

#[derive(Clone)]
pub(super) struct Goal {
    pub(super) claim: Claim,
    pub(super) place: Place,
    /// The index of the writer's branch. The reader's branch for it is usually near.
    pub(super) branch: Option<usize>,
}

/// The goals from which another one follows.
pub(super) type Goals = Result<Vec<Goal>, Stop>;

pub(super) struct Proof<'a> {
    graphs: [&'a Graph; 2],
    pub(super) work: Work,
    /// Claims that are proved or under way. A recursive schema ends here.
    assumed: BTreeSet<Claim>,
    /// The same claims in their order. A failed attempt takes its own back.
    history: Vec<Claim>,
    /// Attempts that failed.
    refuted: BTreeSet<Vec<Claim>>,
    places: Vec<(Place, Segment<'a>)>,
    changes: Vec<(Place, Change<'a>)>,
}

impl<'a> Proof<'a> {
    fn prove(&mut self, goals: Vec<Goal>, changes_max: usize) -> Result<(), Stop> {
        let mut open = VecDeque::from(goals);
        while self.changes.len() < changes_max
            && let Some(goal) = open.pop_front()
        {
            if self.assumed.insert(goal.claim.clone()) {
                self.history.push(goal.claim.clone());
                open.extend(self.step(goal)?);
            }
        }
        Ok(())
    }

    /// Tries goals that may fail. This is the only recursion.
    pub(super) fn attempt(&mut self, goals: &[Goal]) -> Result<bool, Stop> {
        let claims: Vec<Claim> = goals.iter().map(|goal| goal.claim.clone()).collect();
        if self.refuted.contains(&claims) {
            return Ok(false);
        }
        let (known, changes) = (self.history.len(), self.changes.len());
        self.work.enter(ATTEMPT_LEVELS)?;
        self.prove(goals.to_vec(), changes + 1)?;
        self.work.leave(ATTEMPT_LEVELS);
        if self.changes.len() == changes {
            return Ok(true);
        }
        self.changes.truncate(changes);
        for claim in self.history.drain(known..) {
            self.assumed.remove(&claim);
        }
        self.refuted.insert(claims);
        Ok(false)
    }

    /// One of the ways must hold. The first one is left open if no other does, so its changes are reported.
    pub(super) fn any_way(&mut self, ways: Vec<Vec<Goal>>) -> Goals {
        for way in ways.iter().skip(1) {
            if self.attempt(way)? {
                return Ok(Vec::new());
            }
        }
        Ok(ways.into_iter().next().unwrap_or_default())
    }

    pub(super) fn report(&mut self, place: Place, change: Change<'a>) -> Goals {
        self.changes.push((place, change));
        Ok(Vec::new())
    }

    /// The reader's graph and the writer's.
    pub(super) fn sides(&self, goal: &Goal) -> (&'a Graph, &'a Graph) {
        let reader = usize::from(goal.claim.is_reversed);
        (self.graphs[reader], self.graphs[1 - reader])
    }

    /// The writer's rules.
    pub(super) fn facts(&self, goal: &Goal) -> Vec<&'a Rule> {
        goal.claim
            .writers
            .iter()
            .map(|id| &self.sides(goal).1.rules[*id])
            .collect()
    }

    pub(super) fn place(&mut self, goal: &Goal, segment: Segment<'a>) -> Place {
        self.places.push((goal.place, segment));
        Some(self.places.len() - 1)
    }

    /// A goal for the same value.
    pub(super) fn beside(&mut self, goal: &Goal, reader: Id, writers: &[Id]) -> Result<Goal, Stop> {
        self.work.spend(GOAL_STEPS + 2 * writers.len())?;
        let claim = Claim {
            reader,
            writers: writers.to_vec(),
            is_whole: false,
            ..goal.claim
        };
        Ok(Goal { claim, ..*goal })
    }

    /// A goal for an item or a property.
    pub(super) fn below(
        &mut self,
        goal: &Goal,
        segment: Segment<'a>,
        reader: Id,
        writers: &[Id],
    ) -> Result<Goal, Stop> {
        let claim = Claim {
            types: ALL_TYPES,
            is_whole: writers.len() == 1,
            ..self.beside(goal, reader, writers)?.claim
        };
        Ok(Goal {
            claim,
            place: self.place(goal, segment),
            branch: None,
        })
    }

    /// Reports one change in place of those that the goals would find.
    pub(super) fn demand(&mut self, goals: Vec<Goal>, change: Change<'a>) -> Result<(), Stop> {
        if let Some(first) = goals.first()
            && !self.attempt(&goals)?
        {
            self.changes.push((first.place, change));
        }
        Ok(())
    }
}
