//! How long the metadata log's disk takes.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A finished write describes the disk for this time.
const RECENT: Duration = Duration::from_secs(3);
/// A vote that took longer has met a stall, which says nothing about the next sync.
const EXPECTED_MAX: Duration = Duration::from_secs(6);

/// A finished write with its syncs.
#[derive(Debug, Clone, Copy)]
pub(in crate::raft) struct Written {
    pub(in crate::raft) ended: Instant,
    took: Duration,
}

impl Written {
    /// The time that another node may need for such a write.
    pub(in crate::raft) fn expected_of_others(&self) -> Duration {
        self.took.min(EXPECTED_MAX)
    }
}

/// Times one write after the other.
#[derive(Debug, Default)]
pub(super) struct Stopwatch {
    began: Option<Instant>,
    last: Option<Written>,
}

impl Stopwatch {
    pub(super) fn start(&mut self) {
        self.began = Some(Instant::now());
    }

    pub(super) fn stop(&mut self) {
        if let Some(began) = self.began.take() {
            self.last = Some(Written {
                ended: Instant::now(),
                took: began.elapsed(),
            });
        }
    }
}

/// The times of the votes, and of the writer's batches that need a sync.
#[derive(Debug, Default)]
pub(in crate::raft) struct DiskTimes {
    pub(super) votes: Mutex<Stopwatch>,
    pub(super) batches: Mutex<Stopwatch>,
}

impl DiskTimes {
    /// openraft handles no message meanwhile.
    pub(in crate::raft) fn is_writing_vote(&self) -> bool {
        self.votes.lock().began.is_some()
    }

    pub(in crate::raft) fn last_vote(&self) -> Option<Written> {
        self.votes.lock().last
    }

    /// The age of the current write, or the time of a recent one if that is longer.
    pub(in crate::raft) fn write_time(&self) -> Duration {
        let batches = self.batches.lock();
        let recent = batches.last.filter(|last| last.ended.elapsed() < RECENT);
        let current = batches.began.map(|began| began.elapsed());
        current.max(recent.map(|last| last.took)).unwrap_or_default()
    }
}
