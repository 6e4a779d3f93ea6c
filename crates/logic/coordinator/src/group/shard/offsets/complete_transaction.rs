//! Applies the marker that ends a transaction to the producer's pending offsets, whatever the state of their groups.

use types::{ErrorCode, ProducerId};

use crate::CoordinatorResponse;
use crate::group::shard::GroupShard;

/// The response to a request that writes a transaction marker. It is sent after the marker is replayed and committed
/// (KAFKA-17507).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompleteTransactionResponse(pub Result<(), ErrorCode>);

impl CoordinatorResponse for CompleteTransactionResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self(Err(error))
    }
}

impl GroupShard {
    /// Commits or drops the offsets that the producer wrote in its open transaction.
    pub(in crate::group::shard) fn complete_transaction(&mut self, producer: ProducerId, committed: bool) {
        let mut group_ids = Vec::new();
        for (group_id, partition, offset) in self.pending_offsets.complete(producer, committed) {
            if let Some(offset) = offset {
                self.set_offset(group_id.clone(), partition, offset);
            }
            group_ids.push(group_id);
        }
        group_ids.dedup();
        for group_id in group_ids {
            self.remove_if_unused(&group_id);
        }
    }
}
