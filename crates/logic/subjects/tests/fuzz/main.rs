//! Runs fuzz targets of `tests/fuzz` under stable Rust, from fixed seeds.

#![cfg(test)]

mod any_input;
#[path = "../../../../../tests/fuzz/seeded.rs"]
mod seeded;

#[test]
fn no_record_causes_a_panic() {
    seeded::run("registry_records", &[any_input::LOG.into()], 100, any_input::records);
}

#[test]
fn no_request_causes_a_panic() {
    let examples: Vec<_> = any_input::REQUESTS.lines().map(Vec::from).collect();
    seeded::run("registry_requests", &examples, 3_000, any_input::requests);
}
