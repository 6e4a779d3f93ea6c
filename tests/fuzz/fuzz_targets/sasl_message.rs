//! Arbitrary bytes as a message of PLAIN, SCRAM or OAUTHBEARER.

#![no_main]

use libfuzzer_sys::fuzz_target;

#[allow(dead_code)]
#[path = "../../../crates/io/login/tests/fuzz/any_message.rs"]
mod any_message;

fuzz_target!(|input: &[u8]| {
    any_message::read(input);
});
