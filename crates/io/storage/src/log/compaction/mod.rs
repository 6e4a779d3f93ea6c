//! Compaction of a log: the plan, the pass, and the replacement of segments.

pub(crate) mod cleaned_group;
pub(crate) mod cleaner_progress;
pub(crate) mod cleaning;
pub(crate) mod cleaning_plan;
