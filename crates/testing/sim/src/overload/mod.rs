//! A cluster whose disks, links or processors are too slow for its load (promises LOAD and DISK).
//!
//! `disks` and `links` give them a finite speed, `backfill` is the load, and `course` checks the cluster meanwhile.

mod backfill;
mod course;
mod disks;
mod links;
#[cfg(test)]
mod refill_tests;
#[cfg(test)]
mod tests;

pub(crate) use course::{SETTINGS, chaos};
pub(crate) use links::Links;
