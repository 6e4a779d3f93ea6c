//! Runs with the audit trail, and the search for its deliberate bug.

use bugs::Bug;

use super::chaos;
use crate::tests::{assert_found, run_one_seed_twice, run_seeds};
use crate::world::Scenario;

#[test]
fn one_audit_seed() {
    run_one_seed_twice(Scenario::with_audit);
}

#[test]
fn audit_seeds() {
    let reports = run_seeds(Scenario::with_audit, 4, "one_audit_seed");
    for kind in ["kill", "audit gap"] {
        assert!(reports.iter().any(|it| it.faults.get(kind) > Some(&0)), "no {kind}");
    }
    assert!(reports.iter().all(|it| it.acked > 10));
}

#[test]
fn the_deliberate_bug_of_the_audit_trail_is_found() {
    assert_found(
        Bug::AuditWriterIgnoresLog,
        &["AUDITING-2"],
        1,
        Scenario::with_audit,
        chaos,
    );
}
