//! The rules of restore points.
//!
//! ```text
//!   start_offset         journal_offset                   end_offset
//!        |---- the mark's pieces ----|-- round 7 --|-- round 9 --|
//! ```
//! - POINT-1: no coordinator decides while the offsets are taken. So each transaction that a point has as committed has
//!   all its records in it, and no group offset is ahead of its partition.
//! - POINT-2: a partition's pieces and journals in one point are ranges of one leader's log, without a gap.
//! - POINT-3: a copy never follows a loss. Once a leader lacks records that were committed at an earlier round, no point
//!   is complete and no object is deleted, until the operator accepts the loss.
//! - POINT-4: the maker of a complete point has seen each of its journals and manifests in its own bucket.
//! - POINT-5: the schema registry's topic is cut after all other partitions. A schema is committed before a record names
//!   it, so a complete point has the schemas of its records.
//! - POINT-6: a point doesn't continue journals from before a rewrite of their log. It does without outdated pieces if it
//!   can journal that log anew.
//! - POINT-7: compaction removes no record from a point in favour of one that the point lacks.

mod assembly;
mod chain;
mod journal;
mod leaders;
mod loss;
mod names;
mod snapshot;
#[cfg(test)]
mod tests;

pub use assembly::{assemble, forget_lost, led_partitions};
pub use chain::LeaderLog;
pub use journal::{JournalBuilder, JournalPlan, PlannedBlock};
pub use leaders::{
    are_all_eligible_asked, asked_brokers, is_restoring, leaders_checksum, point_maker, were_all_leaders_asked,
};
pub use loss::Kept;
pub use names::{JOURNALS, POINTS, PointName, SNAPSHOTS, SPARES, adoption_name, generation_of, kind_of, spare_name};
pub use snapshot::{kept_manifests, marked_manifests, snapshot_of};
