//! Arbitrary certificates as the chain of a client or a server.

#![no_main]

use libfuzzer_sys::fuzz_target;

#[allow(dead_code)]
#[path = "../../../crates/io/tls/tests/fuzz/any_chain.rs"]
mod any_chain;

fuzz_target!(|input: &[u8]| {
    any_chain::read(input);
});
