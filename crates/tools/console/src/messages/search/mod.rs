//! The search field: its language, and the test of a record. A filter is data, and its cost is linear in the record.

mod filter;
mod language;

pub(super) use filter::{Filter, Part};
