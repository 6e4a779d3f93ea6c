//! Runs fuzz targets of `tests/fuzz` under stable Rust, from fixed seeds.

#![cfg(test)]

mod any_protobuf;
#[path = "../../../../../tests/fuzz/seeded.rs"]
mod seeded;

#[test]
fn no_protobuf_schema_causes_a_panic() {
    seeded::run(
        "protobuf_schema",
        &any_protobuf::schemas(),
        300,
        any_protobuf::read_schema,
    );
}

#[test]
fn no_protobuf_record_causes_a_panic() {
    seeded::run(
        "protobuf_record",
        &any_protobuf::records(),
        3_000,
        any_protobuf::read_record,
    );
}
