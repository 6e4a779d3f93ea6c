//! Runs fuzz targets of `tests/fuzz` under stable Rust, from fixed seeds.

#![cfg(test)]

mod any_token;
#[path = "../../../../../tests/fuzz/seeded.rs"]
mod seeded;

#[test]
fn no_token_causes_a_panic() {
    seeded::run("oauth_token", &any_token::examples(), 3_000, any_token::read);
}
