//! Apache Avro, with the texts and verdicts of Avro for Java. `tests/schemas/avro` compares the two.
//!
//! The crate `apache-avro` doesn't fit a registry. Its texts and some verdicts differ from Java's, its rules for names
//! and its limits are global, and its decoder allocates for each value.

mod compatibility;
mod decimal;
mod defaults;
mod example;
mod from_json;
mod java_json;
mod logical;
mod parser;
mod printer;
mod reader;
mod schema;
mod to_json;
mod types;

pub(crate) use self::schema::Avro;
