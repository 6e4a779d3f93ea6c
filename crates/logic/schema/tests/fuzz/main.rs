//! Runs fuzz targets of `tests/fuzz` under stable Rust, from fixed seeds.

#![cfg(test)]

mod any_avro;
mod any_json;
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

#[test]
fn no_avro_schema_causes_a_panic() {
    seeded::run("avro_schema", &any_avro::schemas(), 1_000, any_avro::read_schema);
}

#[test]
fn no_avro_record_causes_a_panic() {
    seeded::run("avro_record", &any_avro::records(), 3_000, any_avro::read_record);
}

#[test]
fn no_json_schema_causes_a_panic() {
    seeded::run("json_schema", &any_json::schemas(), 300, any_json::read_schema);
}

#[test]
fn no_json_record_causes_a_panic() {
    seeded::run("json_record", &any_json::records(), 3_000, any_json::read_record);
}
