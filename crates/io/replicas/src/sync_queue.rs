//! The logs of one data directory whose newest records have to become durable, until its committer takes them.
//!
//! Logs with the same delay share one deadline, that of the first. So they also share a commit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use storage::LogTail;
use tokio::sync::Notify;
use tokio::time::Instant;
use types::TopicIdPartition;

use crate::repair_turns::RepairTurn;

/// A longer `flush.ms` is shortened to this, so that few deadlines exist.
const DELAY_MAX: Duration = Duration::from_secs(5);
/// An acknowledgement that has waited this long for its sync shows a disk that is behind.
const SLOW_WAIT: Duration = Duration::from_millis(250);
/// One such wait counts for at most this long, so that a single slow sync isn't taken for a scarce disk.
const BEHIND_MAX: Duration = Duration::from_secs(1);

/// One log's request.
#[derive(Debug)]
pub(crate) struct SyncRequest {
    pub(crate) id: TopicIdPartition,
    pub(crate) tail: Arc<LogTail>,
    /// No record that it stands for is older.
    pub(crate) since: Instant,
    /// Whether an acknowledgement may wait for it.
    pub(crate) is_urgent: bool,
    /// The turns of the repairs that have written the records. They end with the request.
    pub(crate) turns: Vec<Arc<RepairTurn>>,
}

#[derive(Debug)]
struct Waiting {
    since: Instant,
    requests: Vec<SyncRequest>,
}

#[derive(Debug, Default)]
struct State {
    by_delay: BTreeMap<Duration, Waiting>,
    /// The oldest `since` of the requests that the committer has taken and not finished.
    oldest_taken: Option<Instant>,
    behind_until: Option<Instant>,
}

/// The requests of one data directory.
#[derive(Debug, Default)]
pub(crate) struct SyncQueue {
    state: Mutex<State>,
    new_deadline: Notify,
}

impl SyncQueue {
    /// Adds a request, unless the log has one that is as urgent. A repair's request is always added, and is due at once.
    pub(crate) fn push(
        &self,
        id: TopicIdPartition,
        tail: Arc<LogTail>,
        within: Duration,
        turn: Option<&Arc<RepairTurn>>,
    ) {
        let within = turn.map_or(within.min(DELAY_MAX), |_| Duration::ZERO);
        if !tail.request(within) && turn.is_none() {
            return;
        }
        let mut state = self.state.lock();
        let Waiting { since, requests } = state.by_delay.entry(within).or_insert_with(|| {
            self.new_deadline.notify_one();
            Waiting {
                since: Instant::now(),
                requests: Vec::new(),
            }
        });
        requests.push(SyncRequest {
            id,
            tail,
            since: *since,
            is_urgent: within.is_zero(),
            turns: Vec::from_iter(turn.cloned()),
        });
    }

    /// Takes the requests that are due, and returns the next deadline with them.
    pub(crate) fn take_due(&self) -> (Vec<SyncRequest>, Option<Instant>) {
        let (mut state, now, mut due) = (self.state.lock(), Instant::now(), Vec::new());
        for (_, mut waiting) in state.by_delay.extract_if(.., |delay, it| it.since + *delay <= now) {
            due.append(&mut waiting.requests);
        }
        let deadlines = state.by_delay.iter().map(|(delay, waiting)| waiting.since + *delay);
        (due, deadlines.min())
    }

    /// Waits until a request may have an earlier deadline than [`Self::take_due`] has returned.
    pub(crate) async fn changed(&self) {
        self.new_deadline.notified().await;
    }

    /// Notes the oldest request that the committer works on.
    pub(crate) fn set_oldest_taken(&self, since: Option<Instant>) {
        self.state.lock().oldest_taken = since;
    }

    /// Notes a client's wait for a sync. The next one will probably wait as long, so the disk counts as behind for that time.
    pub(crate) fn on_client_served(&self, waited: Duration) {
        if waited >= SLOW_WAIT {
            let mut state = self.state.lock();
            state.behind_until = state.behind_until.max(Some(Instant::now() + waited.min(BEHIND_MAX)));
        }
    }

    /// Whether acknowledgements have just waited long for their syncs.
    pub(crate) fn is_behind(&self) -> bool {
        self.state
            .lock()
            .behind_until
            .is_some_and(|until| Instant::now() < until)
    }

    /// The age of the oldest unfinished request.
    pub(crate) fn longest_wait(&self) -> Duration {
        let state = self.state.lock();
        let all = state.by_delay.values().map(|it| it.since).chain(state.oldest_taken);
        all.min().map_or(Duration::ZERO, |since| since.elapsed())
    }
}
