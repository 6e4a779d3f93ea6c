//! The steps around each wipe. All rounds use one topic, so each restore must also keep what the earlier ones had.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use history::restore::RestoreEvent;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use terminal::cluster_state::ClusterState;
use terminal::progress::Progress;
use terminal::stop_signal::StopSignal;

use super::content;
use super::load::{Load, survivor, survivor_partition};
use super::nodes::Nodes;
use super::notes::{Notes, now_ms};
use super::verdict::Verdict;
use super::writer::Writer;
use crate::chaos_args::ChaosArgs;
use crate::plan::{OFFSETS_TOPIC, Plan, TRANSACTION_STATE_TOPIC};
use crate::probe::until;
use crate::run::EndConditions;

/// The pause between two looks into the bucket.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// A run with wipes.
pub(crate) struct Rounds<'a> {
    pub(crate) plan: Plan,
    pub(crate) nodes: Nodes,
    pub(crate) state: ClusterState,
    pub(crate) chaos: &'a ChaosArgs,
    pub(crate) enough: EndConditions,
    pub(crate) stop: &'a StopSignal,
}

impl Rounds<'_> {
    /// Wipes until an end condition is met, or a restore fails its checks. The nodes' files are kept after a failure.
    pub(crate) fn run(
        mut self,
        replication_factor: Option<i16>,
        out: &Path,
        progress: &mut Progress,
    ) -> Result<Verdict> {
        // One more for the survivor.
        self.plan.partitions += 1;
        let (plan, notes) = (&self.plan, Arc::new(Notes::create(out)?));
        let factor = replication_factor.or_else(|| i16::try_from(self.nodes.count().min(3)).ok());
        self.wait_until_whole(&[])?;
        self.state
            .create_topic(&plan.topic, plan.partitions, factor, &plan.topic_configs)?;
        let seed = self.chaos.seed.unwrap_or_else(|| rand::random::<u64>() >> 32);
        progress.say(&format!("run {:x}, seed {seed}; files in {}", plan.run, out.display()));
        let (began, mut random) = (Instant::now(), SmallRng::seed_from_u64(seed));
        for number in 1..=self.enough.faults.unwrap_or(u32::MAX) {
            let result = self.round(&notes, random.random(), |text| {
                progress.say(&format!("wipe {number}: {text}"))
            });
            if self.stop.requested() {
                break;
            }
            if let Err(error) = self.nodes.ensure_none_exited().and(result) {
                notes.record(RestoreEvent::Stalled(format!("wipe {number}: {error:#}")));
            }
            if !notes.verdict().passed || self.enough.duration.is_some_and(|duration| began.elapsed() >= duration) {
                break;
            }
        }
        let verdict = notes.verdict();
        self.nodes.finish(verdict.passed, progress);
        notes.finish().map(|()| verdict)
    }

    /// `phase`, from 0 to 1, places the kill between two points.
    fn round(&self, notes: &Arc<Notes>, phase: f64, mut say: impl FnMut(&str)) -> Result<()> {
        let (plan, within, stopped) = (&self.plan, self.chaos.whole_within, || self.stop.requested());
        say("writing until the bucket has a new restore point …");
        self.wait_until_whole(&[&plan.topic])?;
        let load = Load::start(plan, notes)?;
        let mut survivor = until(within, stopped, || Writer::transactional(plan, notes, survivor(plan)))?;
        let write = |survivor: &Writer<'_>| {
            survivor
                .send(survivor_partition(plan))
                .and_then(|()| survivor.flush(within))
        };
        survivor.begin()?;
        write(&survivor)?;
        until(within, stopped, || load.ensure_all_work())?;
        self.wait_for_point()?;
        self.pause(self.nodes.point_interval.mul_f64(phase))?;
        write(&survivor)?;

        let killed_ms = self.nodes.kill()?;
        load.finish()?;
        let point_ms = self.nodes.newest_point()?;
        self.nodes.wipe()?;
        notes.record(RestoreEvent::Wiped { killed_ms, point_ms });
        say("all nodes are killed, and their disks are deleted; restoring …");
        self.nodes.restart(within, stopped)?;
        self.wait_until_whole(&[&plan.topic, OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC])?;
        notes.record(RestoreEvent::InSync);

        // The survivor's second record is usually lost, and then its commit must fail. The history has the outcome.
        let _ = survivor.commit();
        notes.record(content::read(plan, within, stopped)?);
        Ok(())
    }

    /// Lets the clients work for `--every`, and until a point has some of their work.
    fn wait_for_point(&self) -> Result<()> {
        let since = now_ms();
        self.pause(self.chaos.every)?;
        let look = || {
            self.pause(LOOK_INTERVAL)?;
            ensure!(
                self.nodes.newest_point()? > since,
                "the newest one is older than the load"
            );
            Ok(())
        };
        let within = self.chaos.whole_within.saturating_add(self.nodes.point_interval);
        until(within, || self.stop.requested(), look).context("no new restore point")
    }

    fn wait_until_whole(&self, topics: &[&str]) -> Result<()> {
        self.state
            .wait_until_whole(topics, self.nodes.count(), self.chaos.whole_within, || {
                self.stop.requested()
            })
    }

    fn pause(&self, time: Duration) -> Result<()> {
        let began = Instant::now();
        while let Some(left) = time.checked_sub(began.elapsed()) {
            ensure!(!self.stop.requested(), "the run was stopped");
            self.stop.wait(left.min(LOOK_INTERVAL));
        }
        Ok(())
    }
}
