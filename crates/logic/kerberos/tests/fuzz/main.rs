//! Runs a fuzz target of `tests/fuzz` under stable Rust, from fixed seeds.

#![cfg(test)]

mod any_bytes;
#[path = "../../../../../tests/fuzz/seeded.rs"]
mod seeded;

#[test]
fn no_message_and_no_file_causes_a_panic() {
    let examples = any_bytes::examples();
    assert!(examples.iter().all(|example| any_bytes::read(example)));
    seeded::run("kerberos", &examples, 3_000, any_bytes::read);
}
