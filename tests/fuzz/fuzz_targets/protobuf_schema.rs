//! Arbitrary bytes as a Protobuf schema, in a text or a descriptor.

#![no_main]

use libfuzzer_sys::fuzz_target;

#[allow(dead_code, reason = "other targets and the seeded tests use the rest")]
#[path = "../../../crates/logic/schema/tests/fuzz/any_protobuf.rs"]
mod any_protobuf;

fuzz_target!(|input: &[u8]| {
    any_protobuf::read_schema(input);
});
