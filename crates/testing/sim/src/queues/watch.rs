//! Adds the cluster's committed records to the ledger, each time the invariants are checked.

use coordinator::share_state::{RecordKey, ShareSnapshotValue, ShareUpdateValue};
use records::{Record, Tail, batches};
use types::Offset;

use super::course::LETTERS;
use super::ledger::{Queue, Stored};
use crate::features::Feature;
use crate::view::{NodeView, SHARE_STATE_TOPIC, event_partitions, partitions_of};
use crate::world::World;

impl World {
    pub(crate) fn watch_queue(&mut self, views: &[NodeView]) {
        let Some(image) = self.invariants.newest().cloned() else {
            return;
        };
        let queue = &mut *self.queue.lock();
        for id in event_partitions(&image) {
            queue.ends.insert(id.partition.0, self.invariants.committed().end(id));
            let deletions = queue.deletions.iter().filter(|(it, _)| it.0 == id.partition.0);
            if let Some(below) = deletions.map(|((_, below), _)| *below).max() {
                self.invariants.allow_deletion(id, below);
            }
        }
        // A leader whose disk has failed may have raised its high watermark unseen, but not beyond all other logs.
        let may_be_unseen = self.hosts.values().any(|host| host.ailing || host.disk.is_stopped());
        let committed_at_most = |topic: &str, before: Offset| {
            let ids = partitions_of(&image, topic);
            let replicas = views
                .iter()
                .flat_map(|view| ids.iter().filter_map(|id| view.replicas.get(id)));
            let ends = replicas.map(|it| if may_be_unseen { it.log_end } else { it.high_watermark });
            ends.fold(before, Offset::max)
        };
        queue.letters_end = committed_at_most(LETTERS, queue.letters_end);
        let before = queue.state_ends.keys().next_back().copied().unwrap_or_default();
        queue
            .state_ends
            .insert(committed_at_most(SHARE_STATE_TOPIC, before), self.now_ms);
        for id in partitions_of(&image, SHARE_STATE_TOPIC) {
            let committed = self.invariants.committed();
            // A restore gives up the snapshots after its point.
            queue.stored_end = queue.stored_end.min(committed.end(id));
            let batches = committed
                .bytes_from(id, queue.stored_end)
                .flat_map(|it| batches(it, Tail::Whole));
            for record in batches.flatten().flat_map(|batch| batch.records()).flatten().flatten() {
                queue.has_missed_states |= record.offset > queue.stored_end;
                queue.stored_end = record.offset.next();
                match decode(&record, self.now_ms, queue) {
                    Some(stored) => queue.stored.push(stored),
                    // The state of a deleted topic ends with a tombstone.
                    None if record.value.is_none() && self.scenario.has(Feature::Undo) => {}
                    None => self.history.odd("FAULT", format!("{SHARE_STATE_TOPIC} has {record:?}")),
                }
            }
            // The coordinator deletes the records that a snapshot has replaced.
            self.invariants.allow_deletion(id, Offset(i64::MAX));
        }
    }
}

/// Decodes a snapshot or an update.
fn decode(record: &Record, seen_ms: u64, queue: &Queue) -> Option<Stored> {
    let value = record.value.as_deref()?;
    let (key, state_epoch, leader_epoch, start_offset, batches) =
        match RecordKey::decode(record.key.as_deref()?).ok()? {
            RecordKey::Snapshot(key) => {
                let state = ShareSnapshotValue::decode(value).ok()?.state;
                (
                    key,
                    Some(state.state_epoch),
                    state.leader_epoch,
                    state.start_offset,
                    state.batches,
                )
            }
            RecordKey::Update(key) => {
                let update = ShareUpdateValue::decode(value).ok()?;
                (key, None, update.leader_epoch, update.start_offset, update.batches)
            }
            RecordKey::Unknown(_) => return None,
        };
    let uncommitted = queue.state_ends.range(..=record.offset).next_back();
    Some(Stored {
        topic_id: key.partition.topic_id,
        partition: key.partition.partition.0,
        state_epoch,
        leader_epoch,
        start_offset,
        batches,
        seen_ms,
        uncommitted_ms: uncommitted.map_or(0, |(_, ms)| *ms),
        letters_end: queue.letters_end,
    })
}
