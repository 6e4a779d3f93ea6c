//! Tells the end of an aborted transaction from a producer's records. After a forced stop, the source aborts the
//! transactions that were open, and its log grows although no consumer gets a new record.

use std::collections::BTreeSet;

use records::Batch;
use types::ProducerId;

/// Follows the source's batches beyond a stop.
#[derive(Debug, Default)]
pub struct OnlyAborts {
    open: BTreeSet<ProducerId>,
}

impl OnlyAborts {
    /// Notes the next batch. Returns false if it gives a record to `read_committed` consumers. A commit marker does, because
    /// the stop has aborted its transaction here.
    pub fn note(&mut self, batch: &Batch) -> bool {
        let header = &batch.header;
        if header.is_control() {
            self.open.remove(&header.producer_id);
            batch
                .end_transaction_marker()
                .is_ok_and(|marker| marker.is_none_or(|marker| !marker.committed))
        } else {
            self.open.insert(header.producer_id);
            header.is_transactional()
        }
    }

    /// Whether every batch so far has got its marker.
    #[must_use]
    pub fn is_decided(&self) -> bool {
        self.open.is_empty()
    }
}
