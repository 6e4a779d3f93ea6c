//! Decides which records of the shard's log are obsolete (SST-4).
//!
//! A round notes the log's end as its mark. The shard then writes a new snapshot of every state that depends on a record
//! below the mark. When the last of these snapshots is committed, the records below the mark may be deleted.

use types::{Offset, TimestampMs};

/// A round begins after this many records, whatever the time. A new coordinator replays them in some milliseconds.
const RECORDS_PER_ROUND: usize = 20_000;
/// Each state allows this many more records before a round, so that rounds write at most a fifth of the log.
const RECORDS_PER_STATE: usize = 4;

/// The rounds of one shard.
#[derive(Debug, Default)]
pub(super) struct Pruning {
    /// The records that were replayed since the last round, without the snapshots of that round.
    new_records: usize,
    /// When a round is due for the new records.
    due_at: Option<TimestampMs>,
    round: Option<Round>,
    /// The mark of a finished round, and the offset of the last record that it waits for.
    finished: Option<(Offset, Offset)>,
}

#[derive(Debug)]
struct Round {
    mark: Offset,
    /// The number of states that still depend on a record below the mark.
    behind: usize,
}

impl Pruning {
    /// Whether the present round waits for a snapshot of the state that begins at this offset.
    pub(super) fn waits_for(&self, first_needed: Offset) -> bool {
        self.round.as_ref().is_some_and(|round| first_needed < round.mark)
    }

    /// Whether a round waits for any snapshots.
    pub(super) fn is_running(&self) -> bool {
        self.round.is_some()
    }

    /// Notes the record at `offset`. If it replaces or deletes a state, `replaced` is where that state began.
    pub(super) fn on_record(&mut self, offset: Offset, replaced: Option<Offset>) {
        match &mut self.round {
            Some(round) if replaced.is_some_and(|first_needed| first_needed < round.mark) => {
                round.behind -= 1;
                self.finish_if_complete(offset);
            }
            _ => self.new_records += 1,
        }
    }

    /// Makes sure that a round follows within `interval_ms`, because records are being written.
    pub(super) fn schedule(&mut self, now: TimestampMs, interval_ms: i64) {
        self.due_at.get_or_insert(now.plus_ms(interval_ms));
    }

    /// When the shard must next write snapshots, or begin a round. `states` is the number of its states.
    pub(super) fn next_deadline(&self, states: usize) -> Option<TimestampMs> {
        if self.is_running() || self.new_records >= RECORDS_PER_ROUND + RECORDS_PER_STATE * states {
            Some(TimestampMs(0))
        } else {
            self.due_at
        }
    }

    /// Begins a round if one is due. `last_offset` is the offset of the log's last record.
    pub(super) fn begin_if_due(&mut self, now: TimestampMs, last_offset: Option<Offset>, states: usize) {
        if self.is_running() || self.next_deadline(states).is_none_or(|at| at > now) {
            return;
        }
        (self.new_records, self.due_at) = (0, None);
        if let Some(last_offset) = last_offset {
            self.round = Some(Round {
                mark: last_offset.next(),
                behind: states,
            });
            self.finish_if_complete(last_offset);
        }
    }

    /// Returns the mark of a finished round once, when its snapshots are below the high watermark.
    pub(super) fn take_mark(&mut self, high_watermark: Offset) -> Option<Offset> {
        let finished = self.finished.take_if(|(_, last)| *last < high_watermark);
        finished.map(|(mark, _)| mark)
    }

    fn finish_if_complete(&mut self, last_offset: Offset) {
        if let Some(round) = self.round.take_if(|round| round.behind == 0) {
            self.finished = Some((round.mark, last_offset));
        }
    }
}
