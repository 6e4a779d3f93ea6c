//! Arbitrary bytes as a file of the journal.

#![no_main]

use libfuzzer_sys::fuzz_target;

// The module is shared with the tests of `journal`, and this target uses only a part of it.
#[allow(dead_code)]
#[path = "../../../crates/logic/journal/tests/fuzz/any_file.rs"]
mod any_file;

fuzz_target!(|input: &[u8]| {
    any_file::read(input);
});
