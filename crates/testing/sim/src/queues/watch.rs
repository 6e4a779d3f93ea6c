//! Adds the cluster's committed records to the ledger, each time the invariants are checked.

use std::collections::BTreeMap;

use coordinator::share_state::{RecordKey, ShareSnapshotValue, ShareUpdateValue};
use records::{Record, Tail, batches};
use types::{Offset, TopicIdPartition};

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
            queue.snapshots.split_off(&queue.stored_end);
            let batches = committed
                .bytes_from(id, queue.stored_end)
                .flat_map(|it| batches(it, Tail::Whole));
            for record in batches.flatten().flat_map(|batch| batch.records()).flatten().flatten() {
                queue.has_missed_states |= record.offset > queue.stored_end;
                queue.stored_end = record.offset.next();
                queue.note_snapshot(&record);
                match decode(&record, self.now_ms, queue) {
                    Some(stored) => queue.stored.push(stored),
                    // The state of a deleted topic ends with a tombstone.
                    None if record.value.is_none() && self.scenario.has(Feature::Undo) => {}
                    None => self.history.odd("FAULT", format!("{SHARE_STATE_TOPIC} has {record:?}")),
                }
            }
            let has_seen_all = committed.saw_everything() && !may_be_unseen && !queue.has_missed_states;
            let needed = queue.first_needed_state().filter(|_| has_seen_all);
            let mut replicas = views.iter().filter_map(|view| view.replicas.get(&id));
            if let Some(leader) = replicas.find(|it| it.is_leader && needed.is_some_and(|at| at < it.log_start)) {
                let why = format!("the last snapshot at {needed:?} of {SHARE_STATE_TOPIC} is deleted: {leader:?}");
                self.history.odd("KEEP", why);
            }
            // A snapshot and its deletion may both fall between two checks, so the invariants can't know the limit.
            self.invariants.allow_deletion(id, Offset(i64::MAX));
        }
    }
}

impl Queue {
    fn note_snapshot(&mut self, record: &Record) {
        if let Some(Ok(RecordKey::Snapshot(key))) = record.key.as_deref().map(RecordKey::decode) {
            let id = TopicIdPartition {
                topic_id: key.partition.topic_id,
                partition: key.partition.partition,
            };
            self.snapshots.insert(record.offset, (id, record.value.is_some()));
        }
    }

    /// The lowest offset of any share-partition's last snapshot. The coordinator may delete the records below it.
    fn first_needed_state(&self) -> Option<Offset> {
        let snapshots = self.snapshots.iter();
        let last = BTreeMap::from_iter(snapshots.map(|(offset, (id, has_state))| (*id, has_state.then_some(*offset))));
        last.into_values().flatten().min()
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
