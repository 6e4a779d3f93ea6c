//! Each feature of the README once, on three real nodes. `crates/testing/cluster` has the thorough tests.

#![allow(clippy::unwrap_used, reason = "a failed step fails the test")]

mod operations;
mod records;
mod recovery;
mod site;
