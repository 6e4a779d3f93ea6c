//! Arbitrary bytes as a JSON Schema.

#![no_main]

use libfuzzer_sys::fuzz_target;

#[allow(dead_code, reason = "other targets and the seeded tests use the rest")]
#[path = "../../../crates/logic/schema/tests/fuzz/any_json.rs"]
mod any_json;

fuzz_target!(|input: &[u8]| {
    any_json::read_schema(input);
});
