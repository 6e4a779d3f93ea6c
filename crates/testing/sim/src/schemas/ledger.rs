//! What the registry has answered. Schemas and subjects are numbers, and each subject gets only one schema.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::fabric::NodeId;
use crate::invariants::Violation;

pub(crate) type SharedLedger = Arc<Mutex<Ledger>>;

/// After a possible loss of schemas, the registry skips at least this many ids.
const SKIPPED_IDS: i32 = 10_000;

/// What the users do.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    #[default]
    Everything,
    /// They delete the highest id, and take no new one.
    Forgetting,
    /// They look up every registration that must still exist.
    Audit,
    /// They register one schema for the values of the producers' topics.
    Topics,
    /// They do nothing, because the clients use another cluster.
    Idle,
}

/// A registration that was answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Registration {
    pub(super) id: i32,
    pub(super) subject: u64,
    pub(super) schema: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    pub(super) phase: Phase,
    /// The processes that have users, by node and life.
    pub(super) attended: BTreeSet<(NodeId, u64)>,
    pub(crate) audited: BTreeSet<NodeId>,
    /// The registrations that no user has begun to delete, in the order of their answers.
    pub(super) kept: Vec<Registration>,
    /// The registrations without a confirmed hard delete.
    pub(super) undeleted: BTreeSet<Registration>,
    pub(super) registrations: usize,
    pub(super) lookups: usize,
    /// The result of [`Phase::Topics`].
    pub(crate) id_of_topics: Option<i32>,
    /// Counts for the run's report.
    pub(super) events: BTreeMap<&'static str, u64>,
    pub(super) violation: Option<Violation>,
    schemas_by_id: BTreeMap<i32, u64>,
    last_number: u64,
}

impl Ledger {
    pub(crate) fn begin(&mut self, phase: Phase) {
        self.phase = phase;
        self.audited.clear();
    }

    /// The users move to another cluster, which must give the same answers.
    pub(crate) fn move_to(&mut self, other: &mut Self) {
        std::mem::swap(self, other);
        std::mem::swap(&mut self.attended, &mut other.attended);
    }

    pub(super) fn new_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    pub(super) fn highest_id(&self) -> i32 {
        self.schemas_by_id.keys().next_back().copied().unwrap_or(0)
    }

    /// Whether the id is among those that the registry has skipped after a restore (SCH-1).
    pub(super) fn is_skipped(&self, id: i32) -> bool {
        let below = self
            .schemas_by_id
            .range(..=id)
            .next_back()
            .map_or(0, |(below, _)| *below);
        self.schemas_by_id
            .range(id..)
            .next()
            .is_some_and(|(above, _)| above - below >= SKIPPED_IDS)
    }

    /// A registration that may still have the highest id.
    pub(super) fn highest(&self) -> Option<Registration> {
        self.undeleted.last().copied().filter(|it| it.id == self.highest_id())
    }

    pub(super) fn on_registered(&mut self, node: NodeId, registration: Registration) {
        self.on_named(node, registration.id, registration.schema);
        self.kept.push(registration);
        self.undeleted.insert(registration);
        self.registrations += 1;
    }

    /// SCH-1: all answers that have an id agree on its schema.
    pub(super) fn on_named(&mut self, node: NodeId, id: i32, schema: u64) {
        let first = *self.schemas_by_id.entry(id).or_insert(schema);
        if first != schema {
            self.fail(
                "SCH-1",
                format!("id {id} named schema {first}, and names schema {schema} on node {node}"),
            );
        }
    }

    /// SCH-2: a look-up that began after the registration's answer finds it, unless its deletion has begun.
    pub(super) fn on_lookup(
        &mut self,
        node: NodeId,
        registration: Registration,
        is_found: bool,
        way: impl std::fmt::Debug,
    ) {
        self.lookups += 1;
        if !is_found && self.kept.contains(&registration) {
            self.fail("SCH-2", format!("node {node} doesn't find {registration:?} ({way:?})"));
        }
    }

    pub(super) fn count(&mut self, event: &'static str) {
        *self.events.entry(event).or_default() += 1;
    }

    pub(super) fn fail(&mut self, promise: &'static str, why: String) {
        self.violation.get_or_insert(Violation::new(promise, why));
    }
}
