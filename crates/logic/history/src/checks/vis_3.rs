//! No reader receives a record at or above the offset where the log ends after the test run (VIS-3).

use crate::state::{Partition, Seen};
use crate::violations::{Property, Violations};

/// Finds records that a reader received at or above the partition's final log end offset.
pub(crate) fn check(number: usize, partition: &Partition, violations: &mut Violations) {
    let Some(end) = partition.end else { return };
    for offset in end..partition.seen_end().max(end) {
        if partition.seen(offset) != Seen::Nothing {
            violations.add(Property::Vis3, || {
                format!(
                    "partition {number}, offset {offset}: {:?} was read, but the log ends at {end}",
                    partition.seen(offset)
                )
            });
        }
    }
}
