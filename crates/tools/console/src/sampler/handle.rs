//! The sampler as pages and event streams see it.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use admin::cluster::events::RecentEvents;
use admin::connection::Connection;
use anyhow::anyhow;
use http_server::{HttpMemory, Purpose};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

use super::snapshot::Snapshot;
use super::stage::{Demand, PAUSE_MIN, Shared, Stage, State};
use super::topology::{Broker, Topology};
use super::{control, disks, groups, kept_events, offsets, topology};
use crate::problem::{Answer, Problem};

/// How long the first page of a visit waits for the stages after Metadata. A small cluster's page is then complete.
const GRACE: Duration = Duration::from_millis(100);
/// With more topics, those stages take longer than [`GRACE`], so the first page doesn't wait for them.
const GRACE_TOPICS_MAX: usize = 2_000;
/// How long the page of groups waits for their names.
const GROUPS_WAIT: Duration = Duration::from_millis(200);
/// The shortest time between two updates of an event stream. Each stage publishes on its own.
const UPDATE_GAP: Duration = Duration::from_millis(200);
/// The time between two updates while only figures change. Rendering takes processor time from the node's clients.
const CALM_GAP: Duration = Duration::from_secs(1);
/// A new event stream gets every sample for this long, because parts of its page are still loading.
const EAGER_TIME: Duration = Duration::from_secs(1);

/// Polls one cluster with one principal's credentials. Dropping it ends its tasks.
#[derive(Debug)]
pub(crate) struct Sampler {
    shared: Arc<Shared>,
    stages: OnceLock<JoinSet<()>>,
}

/// What is known of the cluster without asking it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Status {
    /// The cluster's id.
    pub(crate) cluster_id: Option<String>,
    /// The brokers that were alive at the last answer.
    pub(crate) brokers: Vec<Broker>,
    /// Set while no broker answers.
    pub(crate) outage: Option<Outage>,
}

/// No broker answers.
#[derive(Debug, Clone)]
pub(crate) struct Outage {
    /// The time of the last answer, or else of the first failure.
    pub(crate) since_ms: i64,
    /// Why the last attempt failed.
    pub(crate) problem: Problem,
}

/// Keeps the sampler polling while it lives.
#[derive(Debug)]
pub(crate) struct Watcher {
    shared: Arc<Shared>,
    states: watch::Receiver<State>,
    quiet_until: Instant,
    eager_until: Instant,
    seen: Outline,
}

/// The facts whose change an event stream shows at once.
#[derive(Debug, PartialEq, Eq)]
struct Outline {
    round: u64,
    has_outage: bool,
    is_complete: bool,
    topology: Option<Arc<Topology>>,
    events: Option<Arc<RecentEvents>>,
}

impl Outline {
    fn of(state: &State) -> Self {
        let snapshot = state.snapshot.as_deref();
        Self {
            round: state.round,
            has_outage: state.outage.is_some(),
            is_complete: snapshot.is_some_and(Snapshot::is_complete),
            topology: snapshot.map(|snapshot| Arc::clone(&snapshot.topology)),
            events: snapshot.and_then(|snapshot| snapshot.kept_events.clone()?.ok()?),
        }
    }
}

impl Sampler {
    /// Creates a sampler. It sends no request until it has a visitor.
    pub(crate) fn new(connection: Connection, memory: &HttpMemory) -> Self {
        let room = memory.room(Purpose::Kept);
        room.set(super::offsets::ACCOUNT_BYTES);
        Self {
            shared: Arc::new(Shared {
                connection,
                room,
                demand: watch::Sender::new(Demand::default()),
                state: watch::Sender::new(State::default()),
            }),
            stages: OnceLock::new(),
        }
    }

    /// The current snapshot. While no broker answers, it is the last one, and has an outage.
    pub(crate) async fn latest(&self) -> Answer<Arc<Snapshot>> {
        let mut watcher = self.watch();
        let round = self.shared.demand.borrow().round;
        if self.shared.state.borrow().round < round {
            let _ = watcher.states.wait_for(|state| state.round >= round).await;
            let is_ready = |it: &Snapshot| it.is_complete() || it.topics().len() > GRACE_TOPICS_MAX;
            self.wait_until(is_ready, GRACE).await;
        }
        let state = self.shared.state.borrow();
        match (&state.snapshot, &state.outage) {
            (Some(snapshot), _) => Ok(Arc::clone(snapshot)),
            (None, Some(outage)) => Err(outage.problem.clone()),
            (None, None) => Err(anyhow!("the cluster hasn't responded yet").into()),
        }
    }

    /// Like [`Self::latest`], after a short wait for the list of groups.
    pub(crate) async fn latest_with_groups(&self) -> Answer<Arc<Snapshot>> {
        self.latest().await?;
        self.wait_until(|it| it.groups.is_some(), GROUPS_WAIT).await;
        self.latest().await
    }

    /// An outage also ends the wait.
    async fn wait_until(&self, is_ready: fn(&Snapshot) -> bool, wait: Duration) {
        let mut states = self.shared.state.subscribe();
        let is_settled = |state: &State| state.outage.is_some() || state.snapshot.as_deref().is_none_or(is_ready);
        let _ = timeout(wait, states.wait_for(is_settled)).await;
    }

    /// Starts a visit, or joins the current one.
    pub(crate) fn watch(&self) -> Watcher {
        self.stages.get_or_init(|| self.spawn_stages());
        self.shared.demand.send_if_modified(|demand| {
            let is_new = !demand.is_visited();
            demand.watchers += 1;
            demand.visit += u64::from(is_new);
            demand.round += u64::from(is_new);
            is_new
        });
        Watcher::new(&self.shared)
    }

    /// Ends all pauses, because the cluster was changed. [`Self::latest`] then waits for newer Metadata.
    pub(crate) fn refresh(&self) {
        self.shared.demand.send_modify(|demand| demand.round += 1);
    }

    /// What is known of the cluster. This sends no request.
    pub(crate) fn status(&self) -> Status {
        let state = self.shared.state.borrow();
        let topology = state.snapshot.as_ref().map(|snapshot| &snapshot.topology);
        Status {
            cluster_id: topology.and_then(|topology| topology.cluster_id.clone()),
            brokers: topology.map(|topology| topology.brokers.clone()).unwrap_or_default(),
            outage: state.outage.clone(),
        }
    }

    fn spawn_stages(&self) -> JoinSet<()> {
        let stage = |pause_min| Stage::new(&self.shared, pause_min);
        let mut stages = JoinSet::new();
        stages.spawn(topology::run(stage(PAUSE_MIN)));
        stages.spawn(offsets::run(stage(PAUSE_MIN)));
        stages.spawn(groups::run(stage(PAUSE_MIN)));
        stages.spawn(disks::run(stage(disks::PAUSE_MIN)));
        stages.spawn(control::run(stage(control::PAUSE_MIN)));
        stages.spawn(kept_events::run(stage(kept_events::PAUSE_MIN)));
        stages.spawn(control::run_settings(stage(control::SETTINGS_PAUSE_MIN)));
        stages
    }
}

impl Watcher {
    /// The caller has counted it in the demand.
    fn new(shared: &Arc<Shared>) -> Self {
        let states = shared.state.subscribe();
        let seen = Outline::of(&states.borrow());
        Self {
            shared: Arc::clone(shared),
            states,
            quiet_until: Instant::now(),
            eager_until: Instant::now() + EAGER_TIME,
            seen,
        }
    }

    /// Waits until a new sample or failure is due on the screen. No sample is missed if this is cancelled.
    pub(crate) async fn changed(&mut self) {
        if self.seen.is_complete && Instant::now() >= self.eager_until {
            let mut states = self.states.clone();
            let _ = timeout(CALM_GAP, states.wait_for(|state| Outline::of(state) != self.seen)).await;
        }
        sleep_until(self.quiet_until).await;
        // `shared` holds the sender, so this can't fail.
        let _ = self.states.changed().await;
        self.seen = Outline::of(&self.states.borrow_and_update());
        self.quiet_until = Instant::now() + UPDATE_GAP;
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.shared.demand.send_if_modified(|demand| {
            demand.watchers -= 1;
            demand.left_at = Some(Instant::now());
            false
        });
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;
    use crate::sampler::fixture::{snapshot, topic};

    /// A sampler whose only server closes every connection.
    async fn disconnected() -> (Sampler, JoinSet<()>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let connection = Connection::to(listener.local_addr().unwrap().to_string(), Duration::from_secs(60));
        let mut server = JoinSet::new();
        server.spawn(async move { while listener.accept().await.is_ok() {} });
        (Sampler::new(connection, &HttpMemory::fixed(1 << 30)), server)
    }

    #[tokio::test]
    async fn a_visit_starts_with_the_first_watcher_and_ends_some_time_after_the_last() {
        let (sampler, _server) = disconnected().await;
        let demand = || *sampler.shared.demand.borrow();
        sampler.refresh();
        assert!(sampler.status().outage.is_none());
        assert!(!demand().is_visited() && sampler.stages.get().is_none());
        let watchers = [sampler.watch(), sampler.watch()];
        assert_eq!((demand().visit, demand().watchers), (1, 2));
        drop(watchers);
        assert!(demand().watchers == 0 && demand().left_at.is_some());
        let long_ago = Instant::now().checked_sub(Duration::from_secs(6));
        sampler.shared.demand.send_modify(|demand| demand.left_at = long_ago);
        assert!(!demand().is_visited());
        let _watcher = sampler.watch();
        assert_eq!(demand().visit, 2);
    }

    #[tokio::test(start_paused = true)]
    async fn figures_are_due_once_a_second_and_a_failover_at_once() {
        let sampler = Sampler::new(
            Connection::to("127.0.0.1:1".to_owned(), Duration::from_secs(60)),
            &HttpMemory::fixed(0),
        );
        sampler.stages.set(JoinSet::new()).unwrap();
        let mut complete = snapshot(&[1, 2], Vec::new()).with_ends(0, &[]).with_health(&[1], 1);
        complete.groups = Some(Err(Problem::failed("no coordinator")));
        complete.kept_events = Some(Ok(None));
        let mut watcher = sampler.watch();
        let mut delay_of = async |next: Snapshot| {
            tokio::time::sleep(EAGER_TIME).await;
            sampler
                .shared
                .state
                .send_modify(|state| state.snapshot = Some(Arc::new(next)));
            let published = Instant::now();
            watcher.changed().await;
            published.elapsed()
        };
        assert!(delay_of(complete.clone()).await < UPDATE_GAP);
        assert!(delay_of(complete.then(&[1, 2], Vec::new())).await >= CALM_GAP);
        assert!(delay_of(complete.then(&[1], Vec::new())).await < UPDATE_GAP);
    }

    #[tokio::test]
    async fn a_cluster_that_never_answered_is_a_problem() {
        let (sampler, _server) = disconnected().await;
        assert!(sampler.latest().await.is_err());
        assert!(sampler.status().outage.is_some());
    }

    #[tokio::test]
    async fn the_sample_of_an_earlier_visit_comes_only_with_an_outage() {
        let (sampler, _server) = disconnected().await;
        let old = Arc::new(snapshot(&[], vec![topic("orders", &[])]));
        let at_ms = old.at_ms;
        sampler.shared.state.send_modify(|state| state.snapshot = Some(old));
        let latest = sampler.latest().await.unwrap();
        assert!(latest.topic("orders").is_some());
        assert_eq!(latest.outage.as_ref().unwrap().since_ms, at_ms);
    }
}
