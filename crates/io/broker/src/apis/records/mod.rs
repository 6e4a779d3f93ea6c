//! APIs of records and offsets: produce, fetch, delete, and look up offsets.
//!
//! `fetch_session_cache` holds the clients' fetch sessions (KIP-227). `producer_ids` holds this broker's block of
//! producer ids.

pub(super) mod check_threads;
pub(super) mod current_leader;
pub(super) mod delete_records;
mod departure_notice;
pub(super) mod describe_producers;
pub(super) mod fetch;
#[cfg(test)]
mod fetch_deferred_tests;
#[cfg(test)]
mod fetch_memory_tests;
mod fetch_reader;
mod fetch_response;
mod fetch_session;
pub(super) mod fetch_session_cache;
#[cfg(test)]
mod fetch_watch_tests;
pub(super) mod list_offsets;
pub(super) mod offset_for_leader_epoch;
pub(super) mod produce;
mod produce_checks;
mod produce_delay;
pub(super) mod produce_dry_run;
mod produce_failure;
mod produce_in_transaction;
mod produce_outcome;
mod produce_policy;
pub(super) mod producer_ids;
#[cfg(test)]
mod read_committed_tests;
pub(super) mod schemas;
#[cfg(test)]
mod settling_tests;
#[cfg(test)]
mod stranded_tests;
