//! Counts the entries that this controller has committed, for metrics.

use std::time::Duration;

use metadata::proto::MetadataRecord;
use metadata::proto::metadata_record::Record;

/// Totals since the process started. They grow only while this node is the active controller.
#[derive(Debug, Clone, Copy, Default)]
pub struct WriteTotals {
    /// Committed Raft entries.
    pub entries: u64,
    /// Metadata records in these entries.
    pub records: u64,
    /// The total time that committing these entries took.
    pub commit_time: Duration,
    /// Elections that put a partition into the recovering state (KIP-704).
    pub unclean_elections: u64,
}

impl WriteTotals {
    pub(crate) fn add(&mut self, entry: &[MetadataRecord], took: Duration) {
        self.entries += 1;
        self.records += entry.len() as u64;
        self.commit_time += took;
        for record in entry {
            if let Some(Record::PartitionChange(change)) = &record.record {
                self.unclean_elections += u64::from(change.recovering == Some(true));
            }
        }
    }
}
