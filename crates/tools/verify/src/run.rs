//! Drives one run of `klamm verify`: creates the topic, runs clients and faults, stops them, and collects the results.

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use admin::connection::Connection;
use admin::words::thousands;
use anyhow::{Context as _, Result, bail};
use history::{Event, ReaderKind};
use terminal::cluster_state::ClusterState;
use terminal::progress::Progress;
use terminal::stop_signal::StopSignal;

use super::administrator::Administering;
use super::chaos::{Injecting, Injector};
use super::consumers::Consumers;
use super::final_reader::{note_ends, read_back};
use super::group_members::{GroupMembers, note_committed};
use super::history_file::HISTORY_FILE;
use super::mirror::{Mirror, Side, Stage};
use super::plan::Plan;
use super::probe::{Probe, failure};
use super::producers::Producers;
use super::queue::{QueueSetup, QueueWorkload};
use super::recorder::{Counters, Recorded, Recorder, Recording};
use super::rest::Rest;
use super::transactions::{self, Workload};

/// The time limit for consumers and groups to reach the end of the partitions. It starts when the last record was
/// sent and all replicas are in sync.
const CATCH_UP_WITHIN: Duration = Duration::from_secs(90);
/// The pause between two checks of whether the run should end, or whether the consumers have caught up.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// The conditions that end a run. The run ends as soon as one is met.
#[derive(Debug, Clone, Copy)]
pub(super) struct EndConditions {
    pub(super) duration: Option<Duration>,
    pub(super) records: Option<u64>,
    /// The run ends after this number of injected faults.
    pub(super) faults: Option<u32>,
}

impl EndConditions {
    /// The end of a stage, which is a third of a run with a mirror. Records and faults count from the run's start.
    fn of(self, stage: Stage) -> Self {
        let thirds_left: u32 = match stage {
            Stage::Source => 2,
            Stage::Split => 1,
            Stage::New => 0,
        };
        Self {
            duration: self.duration.map(|all| all / 3),
            records: self.records.map(|all| all - all / 3 * u64::from(thirds_left)),
            faults: self.faults.map(|all| all - all / 3 * thirds_left),
        }
    }
}

/// The settings and connections of a run.
pub(super) struct Run<'a> {
    pub(super) plan: &'a Plan,
    pub(super) seed: u64,
    pub(super) replication_factor: Option<i16>,
    pub(super) enough: EndConditions,
    pub(super) whole_within: Duration,
    pub(super) state: ClusterState,
    /// A connection that may administer the cluster.
    pub(super) admin: Connection,
    /// The further checks at the end, if the run has them.
    pub(super) rest: Option<Rest>,
    /// The second cluster, on which the run ends.
    pub(super) mirror: Option<&'a Mirror<'a>>,
    pub(super) out: &'a Path,
    pub(super) stop: &'a StopSignal,
}

impl Run<'_> {
    /// Runs the clients until an end condition is met. `injector` prepares the faults of a cluster, if any, from a seed.
    pub(super) fn run(
        &self,
        progress: &mut Progress,
        injector: impl Fn(&Recorder, Side, u64) -> Result<Option<Injector>>,
    ) -> Result<Recorded> {
        let plan = self.plan;
        let (recorder, recording) = Recorder::start(&self.out.join(HISTORY_FILE), plan)?;
        recorder.record(self.begin());
        if let Some(queue) = &plan.queue {
            queue.configure(&mut Probe::new(self.admin.clone())?)?;
            let configs = QueueSetup::letter_configs(plan);
            self.state
                .create_topic(&queue.letters, 1, self.replication_factor, &configs)?;
        }
        self.state.create_topic(
            &plan.topic,
            plan.partitions,
            self.replication_factor,
            &plan.topic_configs,
        )?;
        if plan.transactions {
            self.state.create_topic(
                &plan.transactions_topic(),
                transactions::PARTITIONS,
                self.replication_factor,
                &plan.topic_configs,
            )?;
        }
        let brokers = self.state.brokers()?.len();
        let stopped = || self.stop.requested();
        plan.wait_until_whole(&self.state, &[], brokers, self.whole_within, stopped)
            .with_context(|| format!("topic {} was created, but its replicas aren't in sync", plan.topic))?;
        let consumers = Consumers::start(plan, &recorder)?;
        let members = GroupMembers::start(plan, &recorder, plan.consumers)?;
        let producers = Producers::start(plan, &recorder, self.seed)?;
        let workload = plan
            .transactions
            .then(|| Workload::start(plan, &recorder, self.seed))
            .transpose()?;
        let queue = plan.queue.as_ref();
        let queue = queue
            .map(|setup| QueueWorkload::start(plan, setup, &recorder, self.seed))
            .transpose()?;
        let administrator = plan.administrator.then(|| self.administer(&recorder)).transpose()?;
        let mut next_fault = 0;
        let mut run_until = |progress: &mut Progress, enough: EndConditions, sides: &[Side]| {
            let mut injectors = Vec::new();
            for (number, side) in (u64::from(next_fault) * 2..).zip(sides) {
                injectors.extend(injector(&recorder, *side, self.seed ^ (number << 32))?);
            }
            let numbers = next_fault..enough.faults.unwrap_or(u32::MAX);
            let chaos = (!injectors.is_empty())
                .then(|| Injecting::start(injectors, numbers))
                .transpose()?;
            let has_ended = || {
                chaos.as_ref().is_some_and(Injecting::is_finished)
                    || administrator.as_ref().is_some_and(Administering::is_finished)
            };
            self.watch(progress, enough, &recorder.counters, &recording, has_ended, &producers);
            next_fault = chaos.map_or(Ok(0), Injecting::finish)?;
            anyhow::Ok(())
        };
        match self.mirror {
            None => run_until(progress, self.enough, &[Side::ONLY])?,
            Some(mirror) => {
                for stage in [Stage::Source, Stage::Split, Stage::New] {
                    if let Err(error) = mirror.enter(stage, &recorder, progress) {
                        // The clients are on two clusters, so neither log can be checked against the history.
                        recorder.record(failure("during the move", &error));
                        recording.finish()?;
                        bail!("FAILED: the move to the new cluster: {error:#}");
                    }
                    run_until(progress, self.enough.of(stage), &stage.sides())?;
                }
            }
        }
        let (plan, state) = self
            .mirror
            .map_or((plan, &self.state), |mirror| (&mirror.new.plan, &mirror.new.state));

        progress.say("waiting for the last acknowledgements and until all replicas are in sync …");
        if let Some(administrator) = administrator {
            progress.say(&format!(
                "the administrator has made {} changes",
                administrator.finish()?
            ));
        }
        if let Some(workload) = &workload {
            workload.wind_down();
        }
        producers.finish()?;
        let never = || false;
        if let Err(error) = plan.wait_until_whole(state, &[], brokers, self.whole_within, never) {
            let what = format!("at the end: {error:#}");
            recorder.record(Event::Stalled { what });
        }
        progress.say("reading all records back …");
        members.settle();
        if let Some(workload) = workload {
            workload.finish(plan, &recorder)?;
        }
        let ends = Self::read_back(plan, &recorder, &consumers, &members)?;
        if let Some(queue) = queue {
            queue.finish(&ends, &mut Probe::new(self.admin.clone())?, &recorder)?;
        }
        consumers.finish(&recorder)?;
        members.finish(&recorder)?;
        if let Some(rest) = &self.rest {
            progress.say("waiting until the replicas are equal and the cluster has no problems …");
            let mut topics = plan.lasting_topics();
            topics.extend(plan.administrator.then(|| plan.administered_topic()));
            if let Err(error) = rest.wait(&topics, self.whole_within) {
                recorder.record(failure("at the end", &error));
            }
        }
        if let Some(Err(error)) = self.mirror.map(Mirror::compare) {
            recorder.record(failure("at the end", &error));
        }
        recording.finish()
    }

    fn administer(&self, recorder: &Recorder) -> Result<Administering> {
        let replicas = (self.state.brokers()?, self.replication_factor.unwrap_or(1));
        Administering::start(
            self.plan,
            recorder,
            self.admin.clone(),
            self.seed,
            replicas,
            self.whole_within,
        )
    }

    fn begin(&self) -> Event {
        let plan = self.plan;
        let mut readers = vec![ReaderKind::Assigned; usize::from(plan.consumers)];
        for group in 0..plan.groups {
            readers.extend(vec![ReaderKind::Member { group }; usize::from(plan.members)]);
        }
        readers.push(ReaderKind::Final);
        Event::Begin {
            run: plan.run,
            partitions: plan.partitions,
            producers: plan.producers,
            groups: plan.groups,
            readers,
        }
    }

    /// Waits until a condition of [`EndConditions`] is met, a stop signal comes, or a thread has failed.
    fn watch(
        &self,
        progress: &mut Progress,
        enough: EndConditions,
        counters: &Counters,
        recording: &Recording,
        has_ended: impl Fn() -> bool,
        producers: &Producers,
    ) {
        let began = Instant::now();
        loop {
            let done = Self::done(enough, began.elapsed(), counters);
            let acked = counters.acked.load(Ordering::Relaxed);
            progress.show(done, acked, |rate| {
                format!(
                    "{} acknowledged ({rate:.0}/s), {} failed, {} read, {} faults",
                    thousands(acked),
                    counters.failed.load(Ordering::Relaxed),
                    thousands(counters.read.load(Ordering::Relaxed)),
                    counters.faults.load(Ordering::Relaxed),
                )
            });
            if done >= 1.0 || self.stop.requested() || has_ended() {
                return;
            }
            if recording.is_finished() || producers.any_ended() {
                // A thread has failed. Its error is returned later, when the thread is joined.
                return;
            }
            self.stop.wait(CHECK_INTERVAL);
        }
    }

    /// The completed fraction of the run, from 0 to 1.
    fn done(enough: EndConditions, elapsed: Duration, counters: &Counters) -> f64 {
        let part = |now: f64, all: f64| if all > 0.0 { now / all } else { 1.0 };
        let by_time = enough
            .duration
            .map(|duration| part(elapsed.as_secs_f64(), duration.as_secs_f64()));
        let acked = counters.acked.load(Ordering::Relaxed) as f64;
        let by_records = enough.records.map(|records| part(acked, records as f64));
        // The run ends when this fraction reaches 1. Cap the share of injected faults at 99 %, because the run must go
        // on until the injector has finished the last fault.
        let faults = counters.faults.load(Ordering::Relaxed) as f64;
        let by_faults = enough.faults.map(|all| part(faults, f64::from(all)).min(0.99));
        [by_time, by_records, by_faults]
            .into_iter()
            .flatten()
            .fold(0.0, f64::max)
    }

    /// Reads all records, and waits for the consumers and groups. Returns the ends of the partitions, if they are known.
    fn read_back(plan: &Plan, recorder: &Recorder, consumers: &Consumers, members: &GroupMembers) -> Result<Vec<u64>> {
        let final_reader = plan.consumers + plan.groups * plan.members;
        let ends = match note_ends(plan, recorder) {
            Ok(ends) => ends,
            Err(error) => {
                let what = format!("at the end: {error:#}");
                recorder.record(Event::Stalled { what });
                return Ok(Vec::new());
            }
        };
        read_back(plan, recorder, final_reader, &ends)?;
        let deadline = Instant::now() + CATCH_UP_WITHIN;
        loop {
            let behind = consumers.behind(&ends).or_else(|| members.behind(&ends));
            let Some(behind) = behind else { break };
            if Instant::now() > deadline {
                let what = format!(
                    "{} s after the last record was sent, {behind}",
                    CATCH_UP_WITHIN.as_secs()
                );
                recorder.record(Event::Stalled { what });
                break;
            }
            std::thread::park_timeout(CHECK_INTERVAL);
        }
        note_committed(plan, recorder)?;
        Ok(ends)
    }
}

/// Refuses a plan with more consumers and group members than a `u16` can number.
pub(super) fn check_plan(plan: &Plan) -> Result<()> {
    let readers = u32::from(plan.consumers) + u32::from(plan.groups) * u32::from(plan.members) + 1;
    if readers > u32::from(u16::MAX) {
        bail!("the run needs {readers} consumers, including group members, but at most 65535 are supported");
    }
    Ok(())
}
