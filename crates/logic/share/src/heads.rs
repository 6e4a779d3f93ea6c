//! Hands out the records of a group that keeps the order of each key. Only a key's *head* is delivered: its first
//! unfinished record. A client that has released one record can't be made to drop a second one of the same key.
//!
//! - ORD-1: a record is delivered only when all earlier records of its key are finished, and that is stored.
//! - ORD-3: while the window has room, a key that is held, delayed or failing stops no other key. The window counts
//!   unfinished records (unlike SHR-6), and bounds the memory and the stored ranges.

use std::ops::Range;
use std::sync::Arc;

use types::{Offset, TimestampMs};

use crate::acquire::{AcquireRequest, AcquiredRange};
use crate::key_order::Unfinished;
use crate::range::{Durability, State};
use crate::share_partition::SharePartition;

impl SharePartition {
    /// Whether it was loaded with the order. [`Self::heads`] and [`Self::acquire_heads`] then replace [`Self::wanted`]
    /// and [`Self::acquire`].
    #[must_use]
    pub fn is_ordered(&self) -> bool {
        self.rules.is_ordered
    }

    /// The next offset for [`Self::on_read`]. `None` if the window is full, or if a write or the handover must end first.
    #[must_use]
    pub fn unread(&self) -> Option<Offset> {
        let mut next = self.order.read_end.max(self.stored_start);
        match self.handover {
            Some(handover) if handover.lacks_key => return None,
            Some(_) => {}
            None => next = next.max(self.log_start),
        }
        // A record can end before its key is read: by the dead letter that an earlier leader has left (ORD-1).
        if next < self.window.start() || count(self.order.records.len()) >= self.rules.window {
            return None;
        }
        while let Some(range) = self.window.at(next).filter(|range| range.is_finished()) {
            next = (range.durability == Durability::Stored).then_some(range.offsets.end)?;
        }
        (next >= self.log_start).then_some(next)
    }

    /// Takes the key hashes of records from [`Self::unread`] on, while the window has room. `records` must be all
    /// deliverable records of these offsets, in ascending order. The offsets between them are archived.
    pub fn on_read(
        &mut self,
        offsets: &Range<Offset>,
        records: impl IntoIterator<Item = (Offset, Option<u64>)>,
        now: TimestampMs,
    ) {
        let mut records = records.into_iter().peekable();
        while let Some(next) = self.unread().filter(|next| offsets.contains(next)) {
            while records.next_if(|(offset, _)| *offset < next).is_some() {}
            if let Some((_, key)) = records.next_if(|(offset, _)| *offset == next) {
                let record = Unfinished {
                    key,
                    read_at: now,
                    has_expired: false,
                };
                self.order.push(next, record, &self.window, &self.rules);
            } else if let Some(handover) = self.handover.as_mut().filter(|handover| next < handover.end) {
                handover.lacks_key = true;
            } else {
                self.order.read_end = records
                    .peek()
                    .map_or(offsets.end, |(offset, _)| offsets.end.min(*offset));
                self.archive_absent(&(next..self.order.read_end));
            }
        }
        self.window.tidy();
    }

    /// Archives offsets at which the log has no record any more. Their keys go on when that is stored.
    pub fn on_absent(&mut self, offsets: &Range<Offset>) {
        self.archive_absent(offsets);
        self.window.tidy();
    }

    /// Whether one of these offsets is unfinished or unread.
    #[must_use]
    pub fn needs(&self, offsets: &Range<Offset>) -> bool {
        offsets.end > self.order.read_end || self.order.first_of(offsets).is_some()
    }

    /// Whether a member that holds nothing would get a record.
    #[must_use]
    pub fn has_heads(&self) -> bool {
        self.is_lock_stored() && self.order.ready.last().max(self.order.suspects.last()) >= Some(&self.handover_end())
    }

    /// The number of records that the member holds.
    #[must_use]
    pub fn held_by(&self, member: &str) -> i64 {
        self.window.held().get(member).copied().unwrap_or(0)
    }

    /// How many more records the member may hold. Without this limit, the first member would take all keys.
    #[must_use]
    pub fn share_left(&self, member: &str, sessions: usize) -> i64 {
        count(self.order.head_count().div_ceil(sessions.max(1)).max(1)) - self.held_by(member)
    }

    /// The records that the member may acquire now, oldest first. A record that may be poison comes alone.
    #[must_use]
    pub fn heads(&self, request: &AcquireRequest<'_>, sessions: usize) -> Vec<Offset> {
        let most = request.max_records.min(self.share_left(request.member, sessions));
        let (Ok(most @ 1..), true) = (usize::try_from(most), self.is_lock_stored()) else {
            return Vec::new();
        };
        let (order, from) = (&self.order, self.handover_end());
        let mut ready = order.ready.range(from..).copied().peekable();
        // Suspects get every other delivery, in turns. If the oldest went first, failing keys could take all (ORD-3).
        if request.is_first && (!order.follows_suspect || ready.peek().is_none()) {
            let later = order.suspects.range(from.max(order.next_suspect)..);
            if let Some(suspect) = later.chain(order.suspects.range(from..)).next() {
                return vec![*suspect];
            }
        }
        ready.take(most).collect()
    }

    /// Acquires records that [`Self::heads`] has just returned: all, or some of them.
    #[must_use]
    pub fn acquire_heads(&mut self, member: &Arc<str>, heads: &[Offset], now: TimestampMs) -> Vec<AcquiredRange> {
        let mut acquired: Vec<AcquiredRange> = Vec::new();
        for &head in heads {
            self.order.follows_suspect = self.order.suspects.remove(&head);
            if self.order.follows_suspect {
                self.order.next_suspect = head.next();
            } else if !self.order.ready.remove(&head) {
                continue;
            }
            let delivery_count = self
                .window
                .at(head)
                .map_or(1, |range| range.deliveries.saturating_add(1));
            match acquired.last_mut() {
                Some(last) if (last.offsets.end, last.delivery_count) == (head, delivery_count) => {
                    last.offsets.end = head.next();
                }
                _ => acquired.push(AcquiredRange {
                    offsets: head..head.next(),
                    delivery_count,
                }),
            }
        }
        self.lock(member, &acquired, now);
        acquired
    }

    /// Whether a member holds a record that isn't a head.
    pub(crate) fn is_out_of_order(&self) -> bool {
        let held = self
            .window
            .timed()
            .filter(|range| matches!(range.state, State::Acquired { .. }));
        let mut offsets = held.flat_map(|range| range.offsets.start.0..range.offsets.end.0);
        self.is_ordered() && offsets.any(|offset| !self.order.is_head(Offset(offset)))
    }
}

pub(crate) fn count(records: usize) -> i64 {
    i64::try_from(records).unwrap_or(i64::MAX)
}
