//! Arbitrary bytes as a message or a file of Kerberos.

#![no_main]

use libfuzzer_sys::fuzz_target;

#[allow(dead_code, reason = "the seeded tests use the rest")]
#[path = "../../../crates/logic/kerberos/tests/fuzz/any_bytes.rs"]
mod any_bytes;

fuzz_target!(|input: &[u8]| {
    any_bytes::read(input);
});
