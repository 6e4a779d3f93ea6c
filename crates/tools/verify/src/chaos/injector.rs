//! The thread that injects faults. After each fault, the thread waits until all replicas are in sync, and then pauses
//! before the next fault.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, bail};
use history::Event;
use terminal::cluster_state::ClusterState;
use terminal::duration::deadline_in;

use super::damage::{Damaged, inflict};
use super::fault::{Action, Damage, Fault, FaultKind, Roles};
use super::host_faults::await_writes;
use super::nodes::Nodes;
use super::repair::wait_for_repair;
use super::schedule::Schedule;
use crate::group_members::note_committed;
use crate::mirror::Side;
use crate::plan::{OFFSETS_TOPIC, Plan};
use crate::probe::{Probe, Violation, failure};
use crate::queue::STATE_TOPIC;
use crate::recorder::Recorder;
use crate::replica_files::ReplicaFiles;
use crate::transactions::Placement;

/// How often a waiting injector checks the stop flag.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// The settings of the injector.
pub(crate) struct Injector {
    pub(crate) nodes: Box<dyn Nodes>,
    /// Whether the run has started the nodes. If not, the user's commands or Docker Compose inject the faults.
    pub(crate) is_test_cluster: bool,
    pub(crate) schedule: Schedule,
    pub(crate) state: ClusterState,
    pub(crate) probe: Probe,
    /// The nodes' files. Empty unless the run has started the nodes.
    pub(crate) files: ReplicaFiles,
    pub(crate) plan: Plan,
    pub(crate) recorder: Recorder,
    /// The pause between the cluster's recovery and the next fault.
    pub(crate) every: Duration,
    pub(crate) whole_within: Duration,
    pub(crate) side: Side,
}

/// A handle to the running thread that injects faults.
#[derive(Debug)]
pub(crate) struct Injecting {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<Result<u32>>,
}

impl Injecting {
    /// Starts the thread, which injects the faults with these `numbers`. The injectors, one for each cluster, take turns.
    pub(crate) fn start(injectors: Vec<Injector>, numbers: Range<u32>) -> Result<Self> {
        let stop = Arc::<AtomicBool>::default();
        let own = Arc::clone(&stop);
        let thread = std::thread::Builder::new()
            .name("chaos".to_owned())
            .spawn(move || take_turns(injectors, numbers, &own))?;
        Ok(Self { stop, thread })
    }

    /// Whether the injector thread has exited, either because all faults are done or because a fault has failed.
    pub(crate) fn is_finished(&self) -> bool {
        self.thread.is_finished()
    }

    /// Stops the injector. A running fault is undone first. Returns the next unused number of a fault. An error means
    /// that the run is invalid.
    pub(crate) fn finish(self) -> Result<u32> {
        self.stop.store(true, Ordering::Relaxed);
        self.thread
            .join()
            .map_err(|_| anyhow!("the thread that injects faults panicked"))?
    }
}

fn take_turns(mut injectors: Vec<Injector>, numbers: Range<u32>, stop: &AtomicBool) -> Result<u32> {
    let clusters = u32::try_from(injectors.len())?.max(1);
    for number in numbers.clone() {
        let injector = injectors.get_mut((number % clusters) as usize);
        let Some(injector) = injector.filter(|injector| !wait(injector.every, stop)) else {
            return Ok(number);
        };
        if !injector.run_fault(number, number / clusters, stop)? {
            return Ok(number + 1);
        }
    }
    Ok(numbers.end)
}

impl Injector {
    /// Injects one fault, and waits for the recovery. Returns whether another fault may follow.
    fn run_fault(&mut self, number: u32, round: u32, stop: &AtomicBool) -> Result<bool> {
        let placement = if self.side.has_producers {
            Placement::of(&self.plan, &self.state)
        } else {
            Placement::default()
        };
        let partition = self.schedule.partition(self.plan.partitions);
        let Some(mut fault) = self.draw(partition, placement.coordinator(round)) else {
            return Ok(false);
        };
        fault.name.insert_str(0, self.side.prefix);
        let damaged = match self.inject(number, &fault, partition, placement, stop) {
            Ok(damaged) => damaged,
            Err(error) => {
                let what = format!("fault {number} ({}) couldn't be injected: {error:#}", fault.name);
                if !self.is_test_cluster {
                    bail!(
                        "the run is invalid, and says nothing about the cluster: {what}\n\
                         correct the command, start any node that is down, and delete the topics {}*",
                        self.plan.topic
                    );
                }
                self.recorder.record(Event::Stalled { what });
                return Ok(false);
            }
        };
        let is_repaired = damaged.is_none_or(|damaged| self.is_repaired(number, &damaged, stop));
        let (plan, recorder) = (self.plan.clone(), self.recorder.clone());
        Ok(std::thread::scope(|scope| {
            // A former coordinator may not know of its successor yet (GRP-1). The thread keeps the recovery time exact.
            if self.side.has_groups {
                scope.spawn(move || note_offsets(&plan, &recorder));
            }
            is_repaired && self.has_recovered(number, &fault, stop)
        }))
    }

    fn draw(&mut self, partition: u32, transaction_coordinator: Option<i32>) -> Option<Fault> {
        let mut group = self.plan.group(self.schedule.group(self.plan.groups));
        if let Some(queue) = self.plan.queue.as_ref().filter(|_| partition.is_multiple_of(2)) {
            group.clone_from(&queue.group);
        }
        let roles = Roles {
            nodes: self.nodes.ids(),
            leader: self.state.leader(&self.plan.topic, partition).ok(),
            controller: self.state.active_controller().ok(),
            coordinator: transaction_coordinator.or(self.state.coordinator(&group).ok()),
            metadata_disks: self.nodes.metadata_disks(),
        };
        self.schedule.next(&roles)
    }

    /// Runs the fault's actions at their planned times. Once `stop` is set or an action has failed, only the actions
    /// that undo the fault are run. Returns the damage to files, if any.
    fn inject(
        &mut self,
        number: u32,
        fault: &Fault,
        partition: u32,
        mut placement: Placement,
        stop: &AtomicBool,
    ) -> Result<Option<Damaged>> {
        self.recorder.record(Event::FaultBegan {
            fault: number,
            name: fault.name.clone(),
            kinds: fault.kinds.iter().copied().map(FaultKind::name).collect(),
            nodes: fault.nodes.clone(),
        });
        let mut began = Instant::now();
        let (mut outcome, mut damaged) = (Ok(()), None);
        let mut has_skipped = false;
        for step in &fault.steps {
            let early = wait(step.at.saturating_sub(began.elapsed()), stop);
            let undoes = step.action.undoes();
            if !undoes && (early || outcome.is_err()) {
                has_skipped = true;
                continue;
            }
            if !step.at.is_zero() {
                // After the first step, leaders and coordinators may have moved, so treat them as unknown. Looking them
                // up again could block on a frozen node and delay this step.
                placement = Placement::default();
            }
            if self.plan.transactions && matches!(step.action, Action::Kill | Action::PowerOff) {
                self.recorder.record(placement.kill_of(step.node));
            }
            let acted = if let Action::Damage(damage) = step.action {
                self.damage(damage, step.node, partition).map(|done| damaged = done)
            } else if step.action == Action::AwaitWrites {
                self.check_writes(number, fault, stop);
                Ok(())
            } else {
                self.nodes.act(step.action, step.node)
            };
            match acted {
                // Ignore a failed undo step after a stop request, because the step that it undoes may have been
                // skipped.
                Err(_) if early && undoes && (has_skipped || self.is_test_cluster) => {}
                Err(error) if outcome.is_ok() => outcome = Err(error),
                Ok(()) | Err(_) => {}
            }
            if matches!(step.action, Action::Copy) {
                // Copying a node's data can take many seconds. Shift the later steps, so that the node still runs for
                // its planned time before it is stopped again.
                began = Instant::now().checked_sub(step.at).unwrap_or(began);
            }
        }
        self.recorder.record(Event::FaultEnded { fault: number });
        outcome.map(|()| damaged)
    }

    /// Records a stall if writes don't resume while the fault lasts.
    fn check_writes(&mut self, number: u32, fault: &Fault, stop: &AtomicBool) {
        let asked = || stop.load(Ordering::Relaxed);
        // During the other faults, the probe's broker may be the one that is cut off.
        let probe = fault.kinds.contains(&FaultKind::Slow).then_some(&mut self.probe);
        if let Err(error) = await_writes(&self.recorder.counters, probe, asked)
            && !asked()
        {
            self.recorder
                .record(failure(&format!("during fault {number} ({})", fault.name), &error));
        }
    }

    /// Damages a replica on the node, and notes the file in the history. The node may lead `partition`.
    fn damage(&self, damage: Damage, node: i32, partition: u32) -> Result<Option<Damaged>> {
        let aim = (self.plan.topic.clone(), i32::try_from(partition)?);
        let damaged = inflict(damage, &self.files, node, &aim, &self.plan.lasting_topics())?;
        let text = damaged.as_ref().map_or_else(
            || format!("node {node} has no such file yet"),
            |damaged| damaged.words.clone(),
        );
        self.recorder.record(Event::Note { text });
        Ok(damaged)
    }

    /// Waits for the repair, so that the next fault can't damage the last good copy.
    fn is_repaired(&mut self, number: u32, damaged: &Damaged, stop: &AtomicBool) -> bool {
        let mut ended = None;
        let give_up = || {
            ended = self.nodes.ended_by_itself();
            ended.is_some() || stop.load(Ordering::Relaxed)
        };
        let Err(error) = wait_for_repair(&mut self.probe, &self.files, damaged, self.whole_within, give_up) else {
            return true;
        };
        let when = format!("after fault {number} ({})", damaged.words);
        if let Some(what) = ended {
            let what = format!("{when}: {what}");
            self.recorder.record(Event::Stalled { what });
        } else if error.is::<Violation>() || !stop.load(Ordering::Relaxed) {
            // After a request to stop, the end of the run waits for the repair.
            self.recorder.record(failure(&when, &error));
        }
        false
    }

    fn has_recovered(&mut self, number: u32, fault: &Fault, stop: &AtomicBool) -> bool {
        if let Some(what) = self.nodes.ended_by_itself() {
            self.recorder.record(Event::Stalled { what });
            return false;
        }
        let brokers = self.nodes.ids().len();
        let asked = || stop.load(Ordering::Relaxed);
        let administered = self.plan.administrator.then(|| self.plan.administered_topic());
        let share_state = self.plan.queue.as_ref().map(|_| STATE_TOPIC);
        let more: Vec<&str> = [OFFSETS_TOPIC]
            .into_iter()
            .chain(administered.as_deref())
            .chain(share_state)
            .collect();
        match self
            .plan
            .wait_until_whole(&self.state, &more, brokers, self.whole_within, asked)
        {
            Ok(()) => self.recorder.record(Event::Whole { fault: number }),
            // The injector was asked to stop while it waited for the replicas to get in sync. That isn't a failure,
            // because `klamm verify` waits for them again before it ends.
            Err(_) if asked() => return true,
            Err(error) => {
                let what = format!("after fault {number} ({}): {error:#}", fault.name);
                self.recorder.record(Event::Stalled { what });
                return false;
            }
        }
        if self.side.has_groups {
            note_offsets(&self.plan, &self.recorder);
        }
        self.clients_make_progress(number, fault, stop)
    }

    /// Waits until every client has made progress since the cluster recovered. If a client is still idle after
    /// `whole_within`, records `Event::Stalled` and returns false.
    fn clients_make_progress(&self, number: u32, fault: &Fault, stop: &AtomicBool) -> bool {
        let before = self.recorder.counters.progress();
        let deadline = deadline_in(self.whole_within);
        while let Some(idle) = self.recorder.counters.idle_since(&before) {
            if wait(CHECK_INTERVAL, stop) {
                // The injector was asked to stop. The final checks of `klamm verify` still find any stuck client.
                return true;
            }
            if deadline.is_some_and(|deadline| Instant::now() > deadline) {
                let within = self.whole_within.as_secs();
                let what = format!(
                    "after fault {number} ({}) all replicas were in sync, but {idle} for {within} s",
                    fault.name
                );
                self.recorder.record(Event::Stalled { what });
                return false;
            }
        }
        true
    }
}

fn note_offsets(plan: &Plan, recorder: &Recorder) {
    if let Err(error) = note_committed(plan, recorder) {
        let text = format!("reading the committed offsets failed: {error:#}");
        recorder.record(Event::Note { text });
    }
}

/// Sleeps for `time`. Returns true at once if `stop` is set during the wait.
fn wait(time: Duration, stop: &AtomicBool) -> bool {
    let until = deadline_in(time);
    loop {
        if stop.load(Ordering::Relaxed) {
            return true;
        }
        let left = until.map_or(Duration::MAX, |until| until.saturating_duration_since(Instant::now()));
        if left.is_zero() {
            return false;
        }
        std::thread::park_timeout(left.min(CHECK_INTERVAL));
    }
}
