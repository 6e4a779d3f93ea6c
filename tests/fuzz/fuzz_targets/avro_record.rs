//! Arbitrary bytes as an Avro record.

#![no_main]

use libfuzzer_sys::fuzz_target;

#[allow(dead_code, reason = "other targets and the seeded tests use the rest")]
#[path = "../../../crates/logic/schema/tests/fuzz/any_avro.rs"]
mod any_avro;

fuzz_target!(|input: &[u8]| {
    any_avro::read_record(input);
});
