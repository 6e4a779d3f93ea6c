//! The replicas and leaders of partitions, and how to change them.

mod drain_plan;
mod elections;
mod factor_plan;
mod last_copies;
mod log_dirs;
mod moves;
mod placement;
mod reassign_plan;
mod reassignments;

pub use client::{leaders, replicas_of};
pub use drain_plan::{Candidate, DrainPlan, PlacedPartition, Stuck, plan_drain};
pub use elections::{Election, ElectionType, elect_leaders};
pub use factor_plan::plan_replication_factor;
pub use log_dirs::{LogDir, LogDirReplica, all_log_dirs, alter_log_dirs, describe_log_dirs, log_dirs_of};
pub use moves::{Moved, Moves, carry_out};
pub use placement::place_topics;
pub use reassign_plan::{ANY_LOG_DIR, PlannedReplicas, as_targets, parse_move, parse_place, read_plan_file};
pub use reassignments::{
    Reassignment, all_reassignments, alter_reassignments, list_reassignments, reassignments_by_place,
};
