//! Counts what happens to records, for metrics.

use std::ops::AddAssign;

/// Numbers of records, by what happened to them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Totals {
    /// Handed to a member.
    pub acquired: u64,
    /// Accepted by a member.
    pub accepted: u64,
    /// Released by a member, or at the end of its session.
    pub released: u64,
    /// Rejected by a member.
    pub rejected: u64,
    /// Renewed by a member.
    pub renewed: u64,
    /// Returned because the lock ran out.
    pub expired: u64,
    /// Given up at the delivery limit.
    pub over_limit: u64,
    /// Removed from the log before they were finished.
    pub deleted: u64,
}

impl AddAssign for Totals {
    fn add_assign(&mut self, other: Self) {
        self.acquired += other.acquired;
        self.accepted += other.accepted;
        self.released += other.released;
        self.rejected += other.rejected;
        self.renewed += other.renewed;
        self.expired += other.expired;
        self.over_limit += other.over_limit;
        self.deleted += other.deleted;
    }
}
