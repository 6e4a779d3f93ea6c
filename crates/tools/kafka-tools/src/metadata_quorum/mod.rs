//! `kafka-metadata-quorum` (`MetadataQuorumCommand`).

mod command;
mod controllers;
mod describe;

pub(super) use command::{OPTIONS, run};
