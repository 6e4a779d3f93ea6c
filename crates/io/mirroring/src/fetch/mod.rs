//! Copies the records of the mirrored partitions that this broker leads.
//!
//! `routes` gives each partition to the `link` with its source's leader. The link fetches in a session, and appends.
//! `upkeep` does what needs the controller: new leader epochs, and deletions. `audits` decides on gaps.

mod audits;
mod fetching;
mod led;
mod link;
mod restored;
mod routes;
mod truncation;
mod unserved;
mod upkeep;

pub(super) use fetching::{Fetching, run};
pub(super) use truncation::{find_cuts, truncate};
