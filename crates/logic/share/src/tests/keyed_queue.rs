//! A share-partition with the order, over a log with keys.

use std::collections::BTreeMap;

use types::Offset;

use super::queue::{Queue, RULES, request};
use crate::{AckType, AcquireMode, ShareRules};

pub(super) const ORDERED: ShareRules = ShareRules {
    is_ordered: true,
    ..RULES
};

pub(super) struct KeyedQueue {
    pub(super) queue: Queue,
    pub(super) keys: BTreeMap<Offset, Option<u64>>,
    pub(super) end: Offset,
    pub(super) sessions: usize,
}

impl KeyedQueue {
    /// The log has a character for each offset: a key, `-` for a record without a key, or `.` for no record.
    pub(super) fn new(rules: ShareRules, log: &str) -> Self {
        let records = (0..).map(Offset).zip(log.bytes()).filter(|(_, key)| *key != b'.');
        Self {
            queue: Queue::new(rules, 0, 0),
            keys: records
                .map(|(offset, key)| (offset, (key != b'-').then_some(key.into())))
                .collect(),
            end: Offset(log.len() as i64),
            sessions: 1,
        }
    }

    pub(super) fn poll(&mut self, member: &str, max_records: i64) -> Vec<i64> {
        let (share, member) = (&mut self.queue.share, member.into());
        share.on_read(&(Offset::ZERO..self.end), self.keys.clone(), self.queue.now);
        let heads = share.heads(
            &request(&member, AcquireMode::BatchOptimized, max_records),
            self.sessions,
        );
        assert_eq!(
            !heads.is_empty(),
            share.has_heads() && share.share_left(&member, self.sessions) > 0
        );
        let (present, absent): (Vec<_>, Vec<_>) = heads.iter().partition(|head| self.keys.contains_key(head));
        for head in absent {
            share.on_absent(&(head..head.next()));
        }
        let acquired = share.acquire_heads(&member, &present, self.queue.now);
        assert_eq!(share.violated_invariant(), None);
        acquired
            .iter()
            .flat_map(|range| range.offsets.start.0..range.offsets.end.0)
            .collect()
    }

    /// Acknowledges a record, and stores the change.
    pub(super) fn ack(&mut self, member: &str, offset: i64, kind: AckType) {
        self.queue.ack(member, offset..offset + 1, kind);
    }

    /// Another leader takes over, whose epoch begins at `end`.
    pub(super) fn fail_over(&mut self, end: Offset) {
        let earlier_lock_ms = self.queue.share.longest_lock_ms();
        self.queue.reload();
        self.queue.share.resume_delays(self.queue.now);
        self.queue.share.begin_handover(end, earlier_lock_ms, self.queue.now);
    }
}
