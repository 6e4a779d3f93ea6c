//! Lets a test show that an operation doesn't wait for a partition's locks.

use super::Partition;

/// Takes both locks of `partition`, and holds them until the result is dropped.
#[must_use]
pub fn hold_locks(partition: &Partition) -> impl Sized {
    (partition.writer.lock(), partition.lock())
}
