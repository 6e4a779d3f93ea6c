//! The last stable offset (LSO), below which every transaction is committed or aborted (KIP-98).
//!
//! LSO-1: the LSO doesn't advance past a transaction's first offset until the high watermark has passed the
//! transaction's marker. Until then a failover may lose the marker.
//!
//! LSO-2: a producer snapshot doesn't list ended transactions, so it can't show which markers are uncommitted. A
//! snapshot taken at an offset above the high watermark is therefore loaded only if no marker was ever written for any
//! of its producers.

use std::collections::VecDeque;

use types::Offset;

use crate::producer_state::{CompletedTransaction, ProducerEntry, ProducerStates};

/// Whether the LSO can be derived from the producer snapshot at `offset` and the batches after it (LSO-2).
#[must_use]
pub fn is_snapshot_usable(entries: &[ProducerEntry], offset: Offset, high_watermark: Offset) -> bool {
    if bugs::is_planted(bugs::Bug::SnapshotAboveHighWatermark) {
        return true;
    }
    offset <= high_watermark || entries.iter().all(|entry| entry.coordinator_epoch < 0)
}

/// Ended transactions whose markers may not be committed yet. Both the leader and the followers track them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct UnreplicatedTransactions {
    /// The first offset and the marker offset of each transaction. The queue is sorted by both. A transaction whose
    /// offset range is inside another transaction's range is left out, because it can't affect the LSO.
    spans: VecDeque<(Offset, Offset)>,
}

impl UnreplicatedTransactions {
    /// Adds the transaction that a newly appended marker has ended.
    pub fn on_marker(&mut self, ended: &CompletedTransaction) {
        while self.spans.back().is_some_and(|(first, _)| *first >= ended.first_offset) {
            self.spans.pop_back();
        }
        self.spans.push_back((ended.first_offset, ended.last_offset));
    }

    /// Forgets the transactions whose markers are now committed.
    pub fn on_high_watermark(&mut self, high_watermark: Offset) {
        while self.spans.front().is_some_and(|(_, marker)| *marker < high_watermark) {
            self.spans.pop_front();
        }
    }

    /// Computes the LSO, which is an exclusive bound like the high watermark. If retention has deleted the start of an
    /// open transaction, the LSO is the log start offset.
    #[must_use]
    pub fn last_stable_offset(
        &self,
        producers: &ProducerStates,
        log_start_offset: Offset,
        high_watermark: Offset,
    ) -> Offset {
        if bugs::is_planted(bugs::Bug::StableAtHighWatermark) {
            return high_watermark;
        }
        let committed = self.spans.partition_point(|(_, marker)| *marker < high_watermark);
        let ended = self.spans.get(committed).map_or(high_watermark, |(first, _)| *first);
        let open = producers.first_undecided_offset().unwrap_or(high_watermark);
        ended.min(open).max(log_start_offset).min(high_watermark)
    }
}
