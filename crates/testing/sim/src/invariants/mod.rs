//! The checks of the cluster's guarantees, one in each file. They run throughout a simulation.

mod answers;
mod checker;
mod claims;
mod committed;
mod committed_offsets;
mod compacted;
mod deletions;
mod high_watermark;
mod last_stable_offset;
mod leader;
mod levels;
mod metadata;
mod oracle;
mod ownership;

pub(crate) use checker::Invariants;
pub use checker::Violation;
pub(crate) use committed::CommittedLog;
