//! The end of one log: how much of it is durable, and which batches wait for a commit.
//!
//! ```text
//! | durable | bypassed, and the log's sync runs | committed | being committed | waiting |
//!           ^ durable end                                                               ^ log end
//! ```
//! Committed batches count only once the durable end has reached them (JOURNAL-1). A replay couldn't append them before that.

use std::ops::Range;

use types::Offset;

/// The batches that a commit has taken from a [`Tail`].
#[derive(Debug)]
pub struct Taken {
    /// Their offsets.
    pub offsets: Range<Offset>,
    /// Their bytes.
    pub batches: Vec<u8>,
    fences: u64,
}

/// The end of one log.
#[derive(Debug, Default)]
pub struct Tail {
    durable_end: Offset,
    log_end: Offset,
    /// The newest committed offsets that have no gap between them.
    committed: Range<Offset>,
    waiting: Vec<u8>,
    waiting_from: Offset,
    /// Records below this offset become durable only by a sync of the log.
    bypassed_end: Offset,
    /// That sync hasn't begun yet. So it will cover later appends, too.
    is_bypassing: bool,
    bypasses_next: bool,
    fences: u64,
}

impl Tail {
    /// The tail of a log that was just opened or truncated. No entry of the journal continues `durable_end`.
    pub fn restart(&mut self, durable_end: Offset, log_end: Offset) {
        (self.durable_end, self.log_end) = (durable_end, log_end);
        self.on_fence();
    }

    /// The offset below which records survive a power cut.
    #[must_use]
    pub fn durable_end(&self) -> Offset {
        self.durable_end
    }

    /// The size of the batches that wait for a commit.
    #[must_use]
    pub fn waiting_bytes(&self) -> usize {
        self.waiting.len()
    }

    /// Whether the log must begin a sync of its own.
    #[must_use]
    pub fn is_bypassing(&self) -> bool {
        self.is_bypassing
    }

    /// Whether commits alone make the whole log durable.
    #[must_use]
    pub fn is_journaled(&self) -> bool {
        self.durable_end >= self.bypassed_end
    }

    /// Whether the journal gets an append, if fewer than `most_bytes` may wait.
    #[must_use]
    pub fn takes(&self, base_offset: Offset, bytes: usize, most_bytes: usize) -> bool {
        !self.is_bypassing
            && !self.bypasses_next
            && base_offset == self.log_end
            && self.waiting.len() + bytes < most_bytes
    }

    /// Adds a batch that the segment has got.
    pub fn on_append(&mut self, offsets: Range<Offset>, batch: &[u8], most_bytes: usize) {
        let is_taken = self.takes(offsets.start, batch.len(), most_bytes);
        (self.log_end, self.bypasses_next) = (offsets.end, false);
        if !is_taken {
            return self.bypass();
        }
        if self.waiting.is_empty() {
            self.waiting_from = offsets.start;
        }
        self.waiting.extend_from_slice(batch);
    }

    /// Makes the next append bypass the journal. The log's files have changed in a way that a replay wouldn't repeat.
    pub fn bypass_next(&mut self) {
        self.bypasses_next = true;
    }

    /// Leaves all records that aren't durable to a sync of the log.
    pub fn bypass(&mut self) {
        (self.waiting, self.bypassed_end) = (Vec::new(), self.log_end);
        self.is_bypassing = self.durable_end < self.log_end;
    }

    /// Takes the waiting batches for a commit.
    pub fn take(&mut self) -> Option<Taken> {
        (!self.waiting.is_empty()).then(|| Taken {
            offsets: self.waiting_from..self.log_end,
            batches: std::mem::take(&mut self.waiting),
            fences: self.fences,
        })
    }

    /// Notes that a group with these batches is durable.
    pub fn on_committed(&mut self, taken: &Taken) {
        if taken.fences != self.fences {
            return;
        }
        if taken.offsets.start != self.committed.end {
            self.committed.start = taken.offsets.start;
        }
        self.committed.end = taken.offsets.end;
        self.count_committed();
    }

    /// Notes that a sync of the whole log begins.
    pub fn on_sync_begun(&mut self) {
        self.is_bypassing = false;
    }

    /// Notes that the log's own files are durable below `synced_end`.
    pub fn on_synced(&mut self, synced_end: Offset) {
        self.durable_end = self.durable_end.max(synced_end);
        if synced_end >= self.log_end {
            (self.waiting, self.is_bypassing) = (Vec::new(), false);
        }
        self.count_committed();
    }

    /// Notes that the log's entries are about to be fenced, also those of a running commit.
    pub fn on_fence(&mut self) {
        (self.fences, self.committed) = (self.fences + 1, Range::default());
        self.bypass();
    }

    fn count_committed(&mut self) {
        if self.durable_end >= self.committed.start || bugs::is_planted(bugs::Bug::AckPastBypass) {
            self.durable_end = self.durable_end.max(self.committed.end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn append(tail: &mut Tail, from: i64, bytes: usize) {
        tail.on_append(Offset(from)..Offset(from + 1), &vec![0; bytes], 100);
    }

    fn commit(tail: &mut Tail) -> Offset {
        let taken = tail.take().unwrap();
        tail.on_committed(&taken);
        tail.durable_end()
    }

    #[test]
    fn a_commit_behind_a_bypass_counts_when_the_sync_has_ended() {
        let mut tail = Tail::default();
        append(&mut tail, 0, 10);
        assert_eq!(commit(&mut tail), Offset(1));
        append(&mut tail, 1, 100);
        append(&mut tail, 2, 10);
        assert!(tail.is_bypassing() && tail.take().is_none());
        tail.on_sync_begun();
        append(&mut tail, 3, 10);
        assert_eq!((commit(&mut tail), tail.is_journaled()), (Offset(1), false));
        tail.on_synced(Offset(3));
        assert_eq!((tail.durable_end(), tail.is_journaled()), (Offset(4), true));
    }

    #[test]
    fn a_commit_that_a_truncation_has_overtaken_does_not_count() {
        let mut tail = Tail::default();
        append(&mut tail, 0, 10);
        let taken = tail.take().unwrap();
        tail.restart(Offset(0), Offset(0));
        append(&mut tail, 0, 10);
        tail.on_committed(&taken);
        assert_eq!((tail.durable_end(), commit(&mut tail)), (Offset(0), Offset(1)));
    }

    #[test]
    fn a_batch_behind_a_gap_or_a_change_of_files_bypasses_the_journal() {
        let (mut gap, mut changed) = (Tail::default(), Tail::default());
        append(&mut gap, 5, 10);
        changed.bypass_next();
        append(&mut changed, 0, 10);
        assert!(gap.is_bypassing() && changed.is_bypassing());
    }
}
