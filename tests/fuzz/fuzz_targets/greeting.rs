//! Arbitrary bytes as another node's greeting.

#![no_main]

use libfuzzer_sys::fuzz_target;

#[allow(dead_code)]
#[path = "../../../crates/io/login/tests/fuzz/any_greeting.rs"]
mod any_greeting;
#[allow(dead_code)]
#[path = "../../../crates/io/login/tests/fuzz/stranger.rs"]
mod stranger;

fuzz_target!(|input: &[u8]| {
    any_greeting::read(input);
});
