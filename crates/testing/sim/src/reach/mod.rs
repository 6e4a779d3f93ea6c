//! A cluster on separate hosts, whose network has one lasting fault (promise REACH).
//!
//! `paths` has the faults that the network carries out. `mishaps` draws them, and `course` checks the cluster while they
//! last.

mod course;
mod mishaps;
mod paths;
#[cfg(test)]
mod tests;

pub(crate) use course::{SETTINGS, VOTERS, chaos, create, image, live};
pub(crate) use paths::Paths;
