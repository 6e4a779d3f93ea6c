//! The administrator's thread and its state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use admin::connection::Connection;
use admin::groups::TopicPartition;
use anyhow::{Context as _, Result, anyhow};
use history::Event;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use types::Uuid;

use super::changes::Change;
use super::expected_log::{ExpectedLog, Serials};
use crate::plan::Plan;
use crate::probe::{Probe, failure, until};
use crate::recorder::Recorder;

/// The pause after a round. It lets the injector see the topic with all replicas in sync.
const PAUSE: Duration = Duration::from_millis(200);
/// A step may meet a fault, so it gets this much more time than the cluster's recovery.
const LONGEST_FAULT: Duration = Duration::from_secs(90);

/// A handle to the administrator's thread.
#[derive(Debug)]
pub(crate) struct Administering {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<usize>,
}

/// The administrator, and what it expects of its topic.
#[derive(Debug)]
pub(super) struct Administrator {
    pub(super) probe: Probe,
    pub(super) random: StdRng,
    /// The name of the topic, and of a group that commits offsets for it.
    pub(super) name: String,
    pub(super) topic_configs: Vec<(String, String)>,
    pub(super) replication_factor: i16,
    pub(super) brokers: Vec<i32>,
    /// The id of each topic that had this name. The last one exists.
    pub(super) ids: Vec<Uuid>,
    pub(super) logs: BTreeMap<i32, ExpectedLog>,
    pub(super) serials: Serials,
    pub(super) committed: BTreeMap<TopicPartition, i64>,
    within: Duration,
}

impl Administering {
    /// Starts the thread. `connection` must be allowed to administer the cluster.
    pub(crate) fn start(
        plan: &Plan,
        recorder: &Recorder,
        connection: Connection,
        seed: u64,
        (brokers, replication_factor): (Vec<i32>, i16),
        whole_within: Duration,
    ) -> Result<Self> {
        let mut administrator = Administrator {
            probe: Probe::new(connection)?,
            random: StdRng::seed_from_u64(seed),
            name: plan.administered_topic(),
            topic_configs: plan.topic_configs.clone(),
            replication_factor,
            brokers,
            ids: Vec::new(),
            logs: BTreeMap::new(),
            serials: Serials::default(),
            committed: BTreeMap::new(),
            within: whole_within.saturating_add(LONGEST_FAULT),
        };
        let stop = Arc::<AtomicBool>::default();
        let (own, recorder) = (Arc::clone(&stop), recorder.clone());
        let work = move || {
            let mut changes = 0;
            let note = |words| {
                changes += 1;
                let text = format!("the administrator {words}");
                recorder.record(Event::Note { text });
            };
            if let Err(error) = administrator.run(&own, note) {
                recorder.record(failure(&format!("the administrator of {}", administrator.name), &error));
            }
            changes
        };
        let thread = std::thread::Builder::new()
            .name("administrator".to_owned())
            .spawn(work)?;
        Ok(Self { stop, thread })
    }

    /// Whether the thread has ended, which it does by itself only after a failed check.
    pub(crate) fn is_finished(&self) -> bool {
        self.thread.is_finished()
    }

    /// Lets the round end, and returns the number of changes.
    pub(crate) fn finish(self) -> Result<usize> {
        self.stop.store(true, Ordering::Relaxed);
        self.thread
            .join()
            .map_err(|_| anyhow!("the administrator's thread panicked"))
    }
}

impl Administrator {
    fn run(&mut self, stop: &AtomicBool, mut note: impl FnMut(String)) -> Result<()> {
        self.create().context("creating the topic")?;
        let mut changes = Vec::new();
        while !stop.load(Ordering::Relaxed) {
            if changes.is_empty() {
                changes = Change::ROUND.to_vec();
                changes.shuffle(&mut self.random);
            }
            let index = self.random.random_range(0..i32::try_from(self.logs.len())?.max(1));
            let place = (self.name.clone(), index);
            self.write(&place).context("writing")?;
            if let Some(change) = changes.pop() {
                let done = self
                    .change(change, &place)
                    .with_context(|| format!("{change:?} in partition {index}"))?;
                done.into_iter().for_each(&mut note);
                self.check()
                    .with_context(|| format!("after {change:?} in partition {index}"))?;
            }
            std::thread::park_timeout(PAUSE);
        }
        self.check().context("at the end")
    }

    /// Repeats `attempt` until it succeeds. Every step is written so that it can be repeated after an unknown outcome.
    pub(super) fn persist<T>(&mut self, mut attempt: impl FnMut(&mut Self) -> Result<T>) -> Result<T> {
        until(self.within, || false, || attempt(self))
    }

    /// The partitions that the topic has.
    pub(super) fn partitions(&self) -> BTreeSet<i32> {
        self.logs.keys().copied().collect()
    }
}
