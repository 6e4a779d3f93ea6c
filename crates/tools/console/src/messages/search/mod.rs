//! The search field: its language, and the test of a record. A filter is data, and its cost is linear in the record.
//!
//! `language` parses a `filter`, which joins `term`s. A `needle` finds a term's text. `meaning` says how a search was
//! understood, and `unread` counts what it can't look into.

mod filter;
mod language;
mod meaning;
mod needle;
mod term;
#[cfg(test)]
mod tests;
mod unread;

pub(super) use filter::Filter;
pub(super) use language::place_of;
pub(super) use term::{Part, Place};
pub(super) use unread::{Survey, Unread};
