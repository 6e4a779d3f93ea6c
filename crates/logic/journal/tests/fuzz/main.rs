//! Runs fuzz targets of `tests/fuzz` under stable Rust, from fixed seeds.

#![cfg(test)]

mod any_file;
#[path = "../../../../../tests/fuzz/seeded.rs"]
mod seeded;

#[test]
fn no_file_causes_a_panic_or_an_entry_outside_it() {
    seeded::run("journal_file", &any_file::examples(), 20_000, any_file::read);
}
