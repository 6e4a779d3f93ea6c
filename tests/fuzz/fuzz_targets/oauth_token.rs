//! Arbitrary bytes as an OAuth token, signed or not.

#![no_main]

use libfuzzer_sys::fuzz_target;

#[allow(dead_code)]
#[path = "../../../crates/io/oauth/tests/fuzz/any_token.rs"]
mod any_token;

fuzz_target!(|input: &[u8]| {
    any_token::read(input);
});
