//! Runs the truncations that the leader asks for on a stream.
//!
//! REPL-7: after a change of leaders, dozens of replicas may have to drop their last batch. Each needs several syncs,
//! and the stream takes no records meanwhile. One after the other, they would stop its producers for many seconds on a busy
//! disk. So they run in rounds, in which the file system merges their syncs, and one checkpoint serves all of them.
//!
//! The first truncation starts at once. After a round, the stream gets as much time as the round took, and the next
//! truncations gather. Waiting is safe: the leader sends such a replica nothing until it asks again.

use std::collections::VecDeque;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use rpc::proto::{FollowProducers, FollowRestart, FollowTruncate};
use tokio::time::{Instant, sleep_until};
use types::FollowId;

use super::super::to_leader::{Closed, ToLeaderTx};
use super::LaneTask;
use crate::partition::{Cut, Partition, PushError};

/// The most truncations in a round. Its checkpoint needs about three times the syncs of a truncation.
const ROUND: usize = 64;
/// The most truncations at a time. They leave half of the directory's pool to the syncs that producers wait for.
pub(super) const AT_ONCE: usize = 8;
/// The longest pause after a round, which matters after a stall of the disk.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// What the leader asks to remove from a log.
#[derive(Debug)]
pub(super) enum Truncation {
    End(FollowTruncate),
    Whole(FollowRestart),
    /// The producer states of what was removed. They need syncs, too.
    Producers(FollowProducers),
}

impl Truncation {
    fn follow_id(&self) -> FollowId {
        FollowId(match self {
            Self::End(answer) => answer.follow_id,
            Self::Whole(answer) => answer.follow_id,
            Self::Producers(answer) => answer.follow_id,
        })
    }

    fn run(&self, partition: &Partition) -> Result<Cut, PushError> {
        match self {
            Self::End(answer) => partition.on_truncate(answer),
            Self::Whole(answer) => partition.on_restart(answer),
            Self::Producers(answer) => partition.on_producers(answer),
        }
    }
}

/// The truncations that wait for the next round.
#[derive(Debug, Default)]
pub(super) struct Truncations {
    waiting: VecDeque<Truncation>,
    paused_until: Option<Instant>,
}

impl Truncations {
    pub(super) fn push(&mut self, truncation: Truncation) {
        self.waiting.push_back(truncation);
    }

    /// Waits until a round should begin. A full round has nothing to wait for.
    pub(super) async fn due(&self) {
        if self.waiting.is_empty() {
            pending::<()>().await;
        }
        if let Some(until) = self.paused_until
            && until > Instant::now()
            && self.waiting.len() < ROUND
        {
            sleep_until(until).await;
        }
    }
}

impl LaneTask {
    /// Runs one round, and asks the leader for the records of its partitions again.
    pub(super) async fn truncate(&mut self, tx: &ToLeaderTx) -> Result<(), Closed> {
        self.send_acks(tx).await?;
        let began = Instant::now();
        let (fetcher, mut partitions, mut jobs) = (Arc::clone(&self.fetcher), Vec::new(), Vec::new());
        while jobs.len() < ROUND
            && let Some(truncation) = self.truncations.waiting.pop_front()
        {
            // A newer request may have replaced the one that the leader has answered.
            if let Some(partition) = self.partition_of(truncation.follow_id()) {
                partitions.push(Arc::clone(&partition));
                let fetcher = &fetcher;
                jobs.push(async move {
                    fetcher.sync_backlog(&partition).await;
                    let log = Arc::clone(&partition);
                    let outcome = fetcher.on_disk(log.directory(), move || truncation.run(&log)).await;
                    (partition, outcome)
                });
            }
        }
        // The stream isn't read meanwhile, so Metadata requests must not wait for a sign of life on it (PEER-3).
        fetcher.shared.peers.on_closed(self.route.leader);
        let outcomes: Vec<_> = stream::iter(jobs).buffer_unordered(AT_ONCE).collect().await;
        fetcher.checkpoint_truncations(&partitions).await;
        fetcher.shared.peers.on_reached(self.route.leader);
        self.truncations.paused_until = Some(Instant::now() + began.elapsed().min(PAUSE_MAX));
        for (partition, outcome) in outcomes {
            if let Some(outcome) = outcome {
                self.follow_again(&partition, outcome, tx).await?;
            } else {
                let reason = "the truncation of the log hasn't ended".to_owned();
                self.back_off(partition.id(), reason, tx).await?;
            }
        }
        Ok(())
    }
}
