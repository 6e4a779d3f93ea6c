//! Runs fuzz targets of `tests/fuzz` under stable Rust, from fixed seeds.

#![cfg(test)]

mod any_greeting;
mod any_login;
mod any_message;
#[path = "../../../../../tests/fuzz/seeded.rs"]
mod seeded;
mod stranger;

#[test]
fn no_greeting_causes_a_panic() {
    seeded::run("greeting", &any_greeting::examples(), 1_000, any_greeting::read);
}

#[test]
fn no_login_causes_a_panic() {
    seeded::run("sasl_login", &any_login::examples(), 2_000, any_login::read);
}

#[test]
fn no_sasl_message_causes_a_panic() {
    seeded::run("sasl_message", &any_message::examples(), 2_000, any_message::read);
}
