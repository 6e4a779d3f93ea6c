//! Tests of Protobuf through [`crate::parse`].

mod changes;
mod limits;
mod records;
mod support;
mod texts;
