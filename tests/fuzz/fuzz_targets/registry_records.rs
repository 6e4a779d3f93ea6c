//! Arbitrary bytes as the schema registry's records.

#![no_main]

use libfuzzer_sys::fuzz_target;

#[allow(dead_code, reason = "other targets and the seeded tests use the rest")]
#[path = "../../../crates/logic/subjects/tests/fuzz/any_input.rs"]
mod any_input;

fuzz_target!(|input: &[u8]| {
    any_input::records(input);
});
