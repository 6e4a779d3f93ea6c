//! Checks the last stable offset of every replica (TXN-5). It advances past a transaction only when the transaction's
//! marker is below the replica's high watermark. A leader's last stable offset never decreases within a leader epoch.

use std::collections::BTreeMap;
use std::ops::Range;

use records::BatchHeader;
use types::{LeaderEpoch, Offset, ProducerId};

use super::Violation;
use crate::fabric::NodeId;
use crate::view::ReplicaView;

/// The transactions in the committed part of one log.
#[derive(Debug, Default, Clone)]
pub(super) struct StableOffsets {
    /// The batches of the transactions without a marker.
    open: BTreeMap<ProducerId, Vec<Range<Offset>>>,
    /// The batches of the ended transactions, by the offset of their marker.
    ended: BTreeMap<Offset, Vec<Range<Offset>>>,
    led: BTreeMap<(NodeId, LeaderEpoch), Offset>,
}

impl StableOffsets {
    /// Updates the open and ended transactions with the next committed batch.
    pub(super) fn on_batch(&mut self, header: &BatchHeader) {
        if header.is_control() {
            let batches = self.open.remove(&header.producer_id);
            self.ended.extend(batches.map(|batches| (header.base_offset, batches)));
        } else if header.is_transactional() {
            let batches = self.open.entry(header.producer_id).or_default();
            batches.push(header.base_offset..header.next_offset());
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
        let ended_later = self.ended.range(replica.high_watermark..).map(|(_, batches)| batches);
        let undecided = ended_later.chain(self.open.values()).flatten();
        // As in Kafka, deleted records don't hold the last stable offset back.
        let kept = undecided.filter(|batch| batch.end > replica.log_start);
        if let Some(first) = kept
            .map(|batch| batch.start.max(replica.log_start))
            .find(|first| *first < stable)
        {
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
