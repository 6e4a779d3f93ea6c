//! Runs all measurements of one system on new nodes. The measurements of startup, idle nodes and restarts are defined
//! here, and those under load in the module `loads`.

use std::path::Path;
use std::time::Duration;

use anyhow::ensure;

use super::loads::Loaded;
use super::meter::{Meter, REST_WITHIN, wait, wait_for_rest};
use super::nodes::{Nodes, Programs, READY_WITHIN, System};
use super::processes::{cpu_seconds, private_bytes, rss_bytes};
use super::results::Results;

/// The number of nodes in all measurements except `start-one`. It is also the replication factor.
pub(super) const NODES: usize = 3;
pub(super) const MB: f64 = 1e6;
/// The number of partitions of a topic.
pub(super) const PARTITIONS: &str = "12";
/// The time that idle nodes get to settle before they are measured.
const IDLE_AFTER: Duration = Duration::from_secs(10);
/// The duration of the measurement of idle nodes.
const IDLE_FOR: Duration = Duration::from_secs(15);
/// The number of partitions in a large cluster.
pub(super) const MANY: u64 = 3_000;
/// The number of 1 KiB records that are produced before all nodes are killed. With three replicas they need 5 GB.
const KILLED_WITH: u64 = 1_630_000;
/// The time between the kill and the restart of a node.
const GONE_FOR: Duration = Duration::from_secs(2);
/// Records per second while a node is killed and restarted.
pub(super) const LOAD: &str = "2000";

/// The settings of a session.
#[derive(Debug)]
pub(super) struct Session<'a> {
    pub(super) programs: &'a Programs,
    pub(super) system: System,
    pub(super) folder: &'a Path,
    /// The names of the measurements to run.
    pub(super) wanted: &'a [&'static str],
    /// The factor for the number of records and the duration.
    pub(super) scale: f64,
}

impl Session<'_> {
    /// Runs all measurements.
    pub(super) fn run(&self, results: &mut Results) -> anyhow::Result<()> {
        if self.wants("start-one") {
            let mut one = Nodes::prepare(self.programs, self.system, &self.folder.join("one"), 1)?;
            self.served_after("start-one", one.start(0)?, results);
            one.wipe()?;
        }
        self.secured(results)?;
        self.transactions(results)?;
        self.queues(results)?;
        if self.wanted.iter().all(|name| has_own_nodes(name)) {
            return Ok(());
        }
        let mut nodes = Nodes::prepare(self.programs, self.system, &self.folder.join("three"), NODES)?;
        let seconds = nodes.start(0)?;
        if self.wants("start-three") {
            results.add(self.system, "start-three", "cpu", cpu_seconds(&nodes.pids())?);
            self.served_after("start-three", seconds, results);
        }
        if self.wants("idle") {
            self.idle("idle", &nodes, results)?;
        }
        self.loaded(&nodes).run(results)?;
        self.restarts(&mut nodes, results)?;
        self.loaded(&nodes).create_topics(results)?;
        self.many(&mut nodes, results)?;
        nodes.wipe()
    }

    /// Measures restarts after kills.
    fn restarts(&self, nodes: &mut Nodes, results: &mut Results) -> anyhow::Result<()> {
        if self.wants("restart-one") {
            let loaded = self.loaded(nodes);
            loaded.create("restart-one", PARTITIONS)?;
            let arguments = format!("bench latency --topic bench-restart-one --rate {LOAD} --duration 1h");
            let mut load = loaded.command(&arguments).spawn()?;
            wait(GONE_FOR);
            let measured = nodes.restart_killed(1, GONE_FOR);
            let ended = load.try_wait()?;
            load.kill()?;
            load.wait()?;
            self.served_after("restart-one", measured?, results);
            ensure!(ended.is_none(), "the load generator ended too early: {ended:?}");
            self.loaded(nodes).delete("restart-one")?;
        }
        if self.wants("restart-all") {
            let loaded = self.loaded(nodes);
            loaded.create("restart-all", PARTITIONS)?;
            loaded.write("bench-restart-all", 1024, KILLED_WITH, "none", 10)?;
            wait_for_rest(&nodes.pids(), REST_WITHIN)?;
            let seconds = nodes.restart_all_killed()?;
            self.served_after("restart-all", seconds, results);
            self.loaded(nodes).delete("restart-all")?;
        }
        Ok(())
    }

    /// Measures a cluster with many partitions: how long it takes to become idle after they are created, and how long
    /// it takes to restart.
    fn many(&self, nodes: &mut Nodes, results: &mut Results) -> anyhow::Result<()> {
        if self.wants("many") {
            let partitions = self.scaled(MANY);
            // Wait until the files of earlier topics are deleted, because that work would be measured as load.
            nodes.wait_for_deletions()?;
            self.loaded(nodes).create("many", &partitions)?;
            let rest = wait_for_rest(&nodes.pids(), READY_WITHIN)?;
            results.add(self.system, "many", "rest", rest);
            self.say("many", &format!("{rest:.1} s"));
            let partitions = nodes.first_view()?.partitions;
            nodes.stop()?;
            let seconds = nodes.start(partitions)?;
            self.served_after("many", seconds, results);
            wait(self.scaled_time(IDLE_AFTER));
            let rss = largest(rss_bytes, &nodes.pids())?;
            results.add(self.system, "many", "rss", rss);
            self.say("many", &format!("{rss:.0} MB"));
            self.loaded(nodes).delete("many")?;
        }
        Ok(())
    }

    pub(super) fn loaded<'a>(&'a self, nodes: &'a Nodes) -> Loaded<'a> {
        Loaded { session: self, nodes }
    }

    fn served_after(&self, name: &'static str, seconds: f64, results: &mut Results) {
        results.add(self.system, name, "seconds", seconds);
        self.say(name, &format!("{seconds:.2} s"));
    }

    pub(super) fn wants(&self, name: &str) -> bool {
        self.wanted.contains(&name)
    }

    pub(super) fn say(&self, measurement: &str, text: &str) {
        eprintln!("{:>12}  {measurement:<14} {text}", self.system.name());
    }

    pub(super) fn scaled(&self, count: u64) -> String {
        ((count as f64 * self.scale).ceil() as u64).max(1).to_string()
    }

    fn scaled_time(&self, time: Duration) -> Duration {
        time.mul_f64(self.scale)
    }

    pub(super) fn seconds(&self, seconds: u64) -> String {
        format!("{}s", self.scaled_time(Duration::from_secs(seconds)).as_secs_f64())
    }

    pub(super) fn idle(&self, name: &'static str, nodes: &Nodes, results: &mut Results) -> anyhow::Result<()> {
        wait(self.scaled_time(IDLE_AFTER));
        let pids = nodes.pids();
        let meter = Meter::start(&pids)?;
        wait(self.scaled_time(IDLE_FOR));
        let cost = meter.finish()?;
        let percent = 100.0 * cost.broker_cpu / cost.seconds / pids.len() as f64;
        let (private, rss) = (largest(private_bytes, &pids)?, largest(rss_bytes, &pids)?);
        results.add(self.system, name, "private", private);
        results.add(self.system, name, "rss", rss);
        results.add(self.system, name, "cpu", percent);
        results.add_others(name, cost.others);
        self.say(
            name,
            &format!("{private:.1} MB private, {rss:.0} MB RSS, {percent:.2} % of a core"),
        );
        Ok(())
    }
}

/// Whether the measurement runs on other nodes than the three that most measurements share.
pub(super) fn has_own_nodes(name: &str) -> bool {
    name == "start-one" || ["tls-", "txn-", "queue-"].iter().any(|start| name.starts_with(start))
}

/// The largest memory of the processes, in MB.
fn largest(bytes_of: fn(u32) -> anyhow::Result<f64>, pids: &[u32]) -> anyhow::Result<f64> {
    let sizes = pids.iter().map(|pid| bytes_of(*pid));
    Ok(sizes
        .collect::<anyhow::Result<Vec<_>>>()?
        .into_iter()
        .fold(0.0, f64::max)
        / MB)
}
