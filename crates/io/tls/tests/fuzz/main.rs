//! Runs fuzz targets of `tests/fuzz` under stable Rust, from fixed seeds.

#![cfg(test)]

mod any_chain;
#[path = "../../../../../tests/fuzz/seeded.rs"]
mod seeded;

#[test]
fn no_certificate_causes_a_panic() {
    seeded::run("certificate_chain", &any_chain::examples(), 1_000, any_chain::read);
}
