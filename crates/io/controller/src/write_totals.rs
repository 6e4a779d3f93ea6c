//! Counts the entries that this controller has committed, for metrics.

use std::time::Duration;

use metadata::control::{ChangeKind, ChangeReport};
use metadata::proto::MetadataRecord;

/// Totals since the process started. They grow only while this node is the active controller.
#[derive(Debug, Clone, Copy, Default)]
pub struct WriteTotals {
    /// Committed Raft entries.
    pub entries: u64,
    /// Metadata records in these entries.
    pub records: u64,
    /// The total time that committing these entries took.
    pub commit_time: Duration,
    /// Elections whose leader may lack acknowledged records.
    pub unclean_elections: u64,
}

impl WriteTotals {
    pub(crate) fn add(&mut self, entry: &[MetadataRecord], took: Duration) {
        self.entries += 1;
        self.records += entry.len() as u64;
        self.commit_time += took;
    }

    pub(crate) fn add_elections(&mut self, reports: &[ChangeReport]) {
        let unclean = reports
            .iter()
            .filter(|report| report.kind == ChangeKind::UncleanElection);
        self.unclean_elections += unclean.map(|report| report.partitions as u64).sum::<u64>();
    }
}
