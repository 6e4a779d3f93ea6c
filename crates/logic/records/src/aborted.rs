//! Tells which fetched batches belong to aborted transactions, as a `read_committed` consumer does.

use std::collections::BTreeSet;

use crate::{Batch, BatchError};

/// The aborted transactions of one partition in one Fetch response.
#[derive(Debug, Default)]
pub struct AbortedFilter {
    /// The transactions that haven't begun yet.
    coming: BTreeSet<(i64, i64)>,
    /// The producers whose current transaction is aborted.
    aborting: BTreeSet<i64>,
}

impl AbortedFilter {
    /// Takes the first offset and the producer id of each transaction.
    pub fn new(aborted: &[(i64, i64)]) -> Self {
        Self {
            coming: aborted.iter().copied().collect(),
            aborting: BTreeSet::new(),
        }
    }

    /// Whether the batch has aborted records. Pass all batches in ascending order, because a producer's abort marker
    /// ends its aborted transaction, and its next one may commit. Fails only for a marker that can't be read.
    pub fn is_aborted(&mut self, batch: &Batch) -> Result<bool, BatchError> {
        let header = &batch.header;
        while let Some(&(first_offset, producer)) = self.coming.first()
            && first_offset <= header.last_offset().0
        {
            self.coming.pop_first();
            self.aborting.insert(producer);
        }
        if header.record_count > 0 && batch.end_transaction_marker()?.is_some_and(|marker| !marker.committed) {
            self.aborting.remove(&header.producer_id.0);
        }
        Ok(!header.is_control() && header.is_transactional() && self.aborting.contains(&header.producer_id.0))
    }
}
