//! A replica's turns for the old records of a refill, a reassignment or a restore (`repair_turns`).

use std::sync::Arc;

use super::partition::Partition;
use crate::repair_turns::{RepairTurn, RepairTurns, Urgency};

impl Partition {
    pub(crate) fn repair_turns(&self) -> &Arc<RepairTurns> {
        &self.shared.directories[self.directory()].repairs
    }

    /// Queues an append of old records.
    pub(crate) fn ask_for_repair_turn(&self, bytes: usize) -> RepairTurn {
        let (image, min_isr) = (self.shared.image.load(), self.settings.load().min_insync_replicas);
        let urgency = match image.partition(self.id) {
            Some(it) if it.isr.len() < min_isr.effective(it.replicas.len().saturating_sub(it.adding.len())) => {
                Urgency::BelowMinIsr
            }
            _ => Urgency::Ordinary,
        };
        self.repair_turns().ask(bytes as u64, urgency)
    }

    /// Waits until the disk takes an append of restored records. Pass the result to [`Self::sync_in_turn`] afterwards.
    pub async fn repair_turn(&self, bytes: usize) -> RepairTurn {
        let turn = self.ask_for_repair_turn(bytes);
        turn.begun().await;
        self.leader_disk_ready(bytes).await;
        turn
    }

    /// Keeps the turn until the log's records are durable.
    pub fn sync_in_turn(&self, turn: RepairTurn) {
        let due = self.lock().sync_due();
        self.request_flush_in(Some(&Arc::new(turn)), due);
    }
}
