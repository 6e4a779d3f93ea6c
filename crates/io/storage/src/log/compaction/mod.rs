//! Log compaction: planning which segments to compact, rewriting them, and replacing the old segments with the result.

pub(crate) mod cleaned_group;
pub(crate) mod cleaner_progress;
pub(crate) mod cleaning;
pub(crate) mod cleaning_plan;
pub(crate) mod erasure;
pub(crate) mod removal_horizon;
pub(crate) mod tombstone_expiry;
