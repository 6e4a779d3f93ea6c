//! The controller's decisions about the leader, the ISR and the replicas of existing partitions.

pub(crate) mod alter_partition;
pub(crate) mod alter_partition_reassignments;
pub(crate) mod change_report;
pub(crate) mod elect_last_known;
pub(crate) mod elect_leaders;
pub(crate) mod eligibility;
pub(crate) mod log_comparison;
pub(crate) mod min_isr_change;
pub(crate) mod partition_change;
pub(crate) mod rebalance_leaders;
mod release_5_order;
pub(super) mod store_deletions;
pub(super) mod tier_mark;
