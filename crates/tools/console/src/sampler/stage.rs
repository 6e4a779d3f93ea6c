//! When a stage polls, and how it publishes what it has learned.

use std::sync::Arc;
use std::time::Duration;

use admin::connection::Connection;
use http_server::Room;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::groups::GroupsSample;
use super::handle::Outage;
use super::snapshot::Snapshot;
use crate::problem::{Answer, Problem};

/// The shortest pause between two polls.
pub(super) const PAUSE_MIN: Duration = Duration::from_millis(250);
/// The longest pause between two polls.
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// A pause is this many times as long as the poll, so the console keeps a broker busy for a twentieth of the time.
const PAUSE_FACTOR: u32 = 20;
/// The pause after a denied request. Each one is an entry in the cluster's audit log.
const DENIED_PAUSE: Duration = Duration::from_secs(30);
/// A visit lasts this long after its last page or event stream, so that it survives the way to the next page.
const LINGER: Duration = Duration::from_secs(5);

/// The wall clock, in milliseconds since 1970.
pub(crate) fn now_ms() -> i64 {
    chrono::Utc::now().timestamp_millis()
}

/// What the stages and the visitors of one sampler share.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) connection: Connection,
    /// Counts the samples.
    pub(super) room: Room,
    /// Notifies only when `round` changes.
    pub(super) demand: watch::Sender<Demand>,
    pub(super) state: watch::Sender<State>,
}

/// Whether anybody wants samples.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Demand {
    /// Counts the visits.
    pub(super) visit: u64,
    /// Grows with each visit and each change to the cluster. A new round ends all pauses.
    pub(super) round: u64,
    /// The number of open event streams and waiting pages.
    pub(super) watchers: usize,
    /// When the last watcher left.
    pub(super) left_at: Option<Instant>,
}

/// What the stages have learned.
#[derive(Debug, Default)]
pub(super) struct State {
    /// The visit to which `snapshot` belongs.
    pub(super) visit: u64,
    /// The last round for which Metadata was answered or has failed.
    pub(super) round: u64,
    pub(super) snapshot: Option<Arc<Snapshot>>,
    pub(super) outage: Option<Outage>,
}

impl Demand {
    /// Whether a visit is going on.
    pub(super) fn is_visited(&self) -> bool {
        self.watchers > 0 || self.left_at.is_some_and(|at| at.elapsed() < LINGER)
    }
}

/// The durations of the last three polls.
#[derive(Debug, Default)]
pub(super) struct Pace([Duration; 3]);

impl Pace {
    /// Adds a poll.
    pub(super) fn add(&mut self, work: Duration) {
        let [_, second, third] = self.0;
        self.0 = [second, third, work];
    }

    /// The pause before the next poll. The quickest poll counts, so that one hiccup doesn't freeze the pages.
    pub(super) fn pause(&self) -> Duration {
        let work = self.0.into_iter().min().unwrap_or_default();
        work.saturating_mul(PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX)
    }

    /// The duration of the slowest poll.
    pub(super) fn slowest(&self) -> Duration {
        self.0.into_iter().max().unwrap_or_default()
    }
}

/// One polling task's access to the sampler.
#[derive(Debug)]
pub(crate) struct Stage {
    shared: Arc<Shared>,
    demand: watch::Receiver<Demand>,
    pause_min: Duration,
    pace: Pace,
    /// The demand at the start of the current poll.
    serving: Demand,
    started: Instant,
    work: Option<Duration>,
    is_denied: bool,
}

impl Stage {
    /// Creates a stage that pauses for at least `pause_min`.
    pub(super) fn new(shared: &Arc<Shared>, pause_min: Duration) -> Self {
        Self {
            shared: Arc::clone(shared),
            demand: shared.demand.subscribe(),
            pause_min,
            pace: Pace::default(),
            serving: Demand::default(),
            started: Instant::now(),
            work: Some(Duration::ZERO),
            is_denied: false,
        }
    }

    /// The cluster's address, with the principal's credentials.
    pub(crate) fn connection(&self) -> &Connection {
        &self.shared.connection
    }

    /// The room of all the sampler's stages.
    pub(super) fn room(&self) -> &Room {
        &self.shared.room
    }

    /// The newest snapshot.
    pub(crate) fn snapshot(&self) -> Option<Arc<Snapshot>> {
        self.shared.state.borrow().snapshot.clone()
    }

    /// Sets the time of this poll that counts for the pause. Time spent waiting for a dead broker shouldn't count.
    pub(crate) fn worked(&mut self, work: Duration) {
        self.work = Some(work);
    }

    /// Lengthens the next pause if the problem is a missing ACL.
    pub(super) fn back_off_if_denied(&mut self, problem: Option<&Problem>) {
        self.is_denied |= matches!(problem, Some(Problem::Denied(_)));
    }

    /// The pause before the current poll.
    pub(super) fn pause(&self) -> Duration {
        self.pace.pause().max(self.pause_min)
    }

    /// Pauses, and then waits for a visitor and for the Metadata of the current round.
    pub(crate) async fn next(&mut self) -> Arc<Snapshot> {
        self.rest().await;
        let mut states = self.shared.state.subscribe();
        loop {
            let round = self.visited().await.round;
            let current = {
                let state = states.borrow_and_update();
                let is_current = state.round >= round && state.outage.is_none();
                state.snapshot.clone().filter(|_| is_current)
            };
            match current {
                Some(snapshot) => return snapshot,
                // `shared` holds the sender, so this can't fail.
                None => drop(states.changed().await),
            }
        }
    }

    /// Waits for the end of the pause, or for a new round.
    pub(super) async fn rest(&mut self) {
        self.pace.add(self.work.take().unwrap_or(self.started.elapsed()));
        let is_denied = std::mem::take(&mut self.is_denied);
        let (round, pause) = (self.serving.round, if is_denied { DENIED_PAUSE } else { self.pause() });
        let _ = timeout(pause, self.demand.wait_for(|demand| demand.round != round)).await;
    }

    /// Waits for a visitor, and starts a poll (SAMPLER-1).
    pub(super) async fn visited(&mut self) -> Demand {
        if let Ok(demand) = self.demand.wait_for(Demand::is_visited).await {
            if demand.visit != self.serving.visit {
                // The first polls of a visit follow each other quickly, because a rate needs two samples.
                self.pace = Pace::default();
            }
            self.serving = *demand;
        }
        self.started = Instant::now();
        self.serving
    }

    /// Changes the state, and wakes the event streams.
    pub(super) fn update(&self, change: impl FnOnce(&mut State)) {
        self.shared.state.send_modify(change);
    }

    /// Changes the snapshot, unless this poll began in an earlier visit (SAMPLER-2).
    pub(super) fn publish(&self, change: impl FnOnce(&mut Snapshot)) {
        self.update(|state| {
            if let Some(snapshot) = state.snapshot.as_mut().filter(|_| state.visit == self.serving.visit) {
                change(Arc::make_mut(snapshot));
            }
        });
    }

    /// Like [`Self::publish`], for the parts from which the cluster's description is made.
    pub(super) fn publish_health(&self, change: impl FnOnce(&mut Snapshot)) {
        self.publish(|snapshot| {
            change(snapshot);
            snapshot.description = Arc::default();
        });
    }

    /// Replaces the sample of the groups.
    pub(crate) fn publish_groups(&self, groups: Answer<Arc<GroupsSample>>) {
        self.publish(|snapshot| snapshot.groups = Some(groups));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pause_after(polls_ms: &[u64]) -> u128 {
        let mut pace = Pace::default();
        for poll in polls_ms {
            pace.add(Duration::from_millis(*poll));
        }
        pace.pause().as_millis()
    }

    #[test]
    fn the_pause_is_twenty_polls_within_its_limits() {
        assert_eq!(pause_after(&[1, 1, 1]), 250);
        assert_eq!(pause_after(&[1, 100, 100, 100]), 2_000);
        assert_eq!(pause_after(&[9_000, 9_000, 9_000]), 60_000);
    }

    #[test]
    fn one_slow_poll_does_not_lengthen_the_pause() {
        assert_eq!(pause_after(&[2, 2, 5_000]), 250);
        assert_eq!(pause_after(&[5_000]), 250);
    }
}
