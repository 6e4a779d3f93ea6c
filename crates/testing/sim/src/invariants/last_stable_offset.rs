//! Checks the last stable offset of every replica (TXN-5). It advances past a transaction only when the transaction's
//! marker is below the replica's high watermark. A leader's last stable offset never decreases within a leader epoch.

use std::collections::BTreeMap;

use records::BatchHeader;
use types::{LeaderEpoch, Offset, ProducerId};

use super::Violation;
use crate::fabric::NodeId;
use crate::view::ReplicaView;

/// The transactions in the committed part of one log.
#[derive(Debug, Default)]
pub(super) struct StableOffsets {
    /// First offsets of the transactions without a marker.
    open: BTreeMap<ProducerId, Offset>,
    /// First offsets of the ended transactions, by the offset of their marker.
    ended: BTreeMap<Offset, Offset>,
    led: BTreeMap<(NodeId, LeaderEpoch), Offset>,
}

impl StableOffsets {
    /// Updates the open and ended transactions with the next committed batch.
    pub(super) fn on_batch(&mut self, header: &BatchHeader) {
        if header.is_control() {
            let first = self.open.remove(&header.producer_id);
            self.ended.extend(first.map(|first| (header.base_offset, first)));
        } else if header.is_transactional() {
            self.open.entry(header.producer_id).or_insert(header.base_offset);
        }
    }

    /// Checks a replica's last stable offset. `on_batch` must have seen all the replica's committed batches.
    pub(super) fn check(&mut self, replica: &ReplicaView) -> Result<(), Violation> {
        let stable = replica.last_stable_offset;
        let broken = |what: String| {
            Err(Violation::new(
                "TXN-5",
                format!("the last stable offset {what}: {replica:?}"),
            ))
        };
        let ended_later = self.ended.range(replica.high_watermark..).map(|(_, first)| first);
        if let Some(first) = ended_later.chain(self.open.values()).find(|first| **first < stable) {
            return broken(format!("has passed the undecided transaction at {first}"));
        }
        if replica.is_leader
            && let Some(before) = self.led.insert((replica.node, replica.leader_epoch), stable)
            && before > stable
        {
            return broken(format!("went back from {before}"));
        }
        Ok(())
    }
}
