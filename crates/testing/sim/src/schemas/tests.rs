//! Runs with the schema registry, and the search for its deliberate bugs.

use bugs::Bug;

use super::chaos;
use crate::tests::{assert_found, run_one_seed_twice, run_seeds};
use crate::world::Scenario;

#[test]
fn one_schemas_seed() {
    run_one_seed_twice(Scenario::with_schemas);
}

#[test]
fn schemas_seeds() {
    let reports = run_seeds(Scenario::with_schemas, 9, "one_schemas_seed");
    for kind in ["kill", "isolation", "hard delete", "refused import"] {
        assert!(reports.iter().any(|it| it.faults.contains_key(kind)), "no {kind}");
    }
    assert!(reports.iter().all(|it| it.compacted > 0 && it.consumed > 0));
}

#[test]
fn deliberate_bugs_of_the_schema_registry_are_found() {
    for (bug, promise) in [
        (Bug::SchemaIdFromLiveSchemas, "SCH-1"),
        (Bug::SchemaAnsweredBeforeCommit, "SCH-2"),
        (Bug::SchemaMissIsCached, "SCH-2"),
    ] {
        assert_found(bug, &[promise], 1, Scenario::with_schemas, chaos);
    }
}
