//! Arbitrary bytes as all that a client sends to a listener with SASL.

#![no_main]

use libfuzzer_sys::fuzz_target;

#[allow(dead_code)]
#[path = "../../../crates/io/login/tests/fuzz/any_login.rs"]
mod any_login;
#[allow(dead_code)]
#[path = "../../../crates/io/login/tests/fuzz/stranger.rs"]
mod stranger;

fuzz_target!(|input: &[u8]| {
    any_login::read(input);
});
