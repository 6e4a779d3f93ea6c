//! Computes a partition's state after a change record that the controller has built but not yet replayed.

use crate::image::PartitionRegistration;
use crate::proto::MetadataRecord;
use crate::proto::metadata_record::Record;

/// The state that the partition will have after `record` is replayed.
pub(super) fn after(partition: &PartitionRegistration, record: Option<&MetadataRecord>) -> PartitionRegistration {
    let mut after = partition.clone();
    if let Some(Record::PartitionChange(change)) = record.and_then(|record| record.record.as_ref()) {
        // The change was built from this same state, so applying it can't fail.
        let _fits = after.apply(change);
    }
    after
}
