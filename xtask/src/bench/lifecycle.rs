//! The measurements of starts, idle nodes, restarts and many partitions. Each run has new nodes.

use std::time::Duration;

use anyhow::ensure;

use super::latency::FIXED_RATE;
use super::loaded::{PARTITIONS, number};
use super::meter::{Meter, wait, wait_for_rest};
use super::nodes::{Nodes, READY_WITHIN};
use super::processes::{cpu_seconds, private_bytes, rss_bytes};
use super::results::{Figures, OTHERS};
use super::session::{MB, NODES, Session};

/// The time that idle nodes get to settle before they are measured.
const IDLE_AFTER: Duration = Duration::from_secs(6);
/// The duration of the measurement of idle nodes' CPU.
const IDLE_FOR: Duration = Duration::from_secs(15);
/// Nodes have finished their work when they have been idle for this time.
const REST_FOR: Duration = Duration::from_secs(1);
/// The longest wait for that before all nodes are killed.
const REST_WITHIN: Duration = Duration::from_secs(30);
/// The number of partitions in a large cluster.
const MANY: u64 = 3_000;
/// The number of 1 KiB records that are produced before all nodes are killed. With three replicas they need 5 GB.
const KILLED_WITH: u64 = 1_630_000;
/// The time between the kill and the restart of a node.
const GONE_FOR: Duration = Duration::from_secs(2);

pub(super) fn starts(session: &Session<'_>) -> anyhow::Result<()> {
    for (name, count) in [("start-one", 1), ("start-three", NODES)] {
        session.repeat(name, || {
            let mut nodes = session.prepare(session.programs, name, count)?;
            let mut figures = vec![("seconds", nodes.start(0)?), ("cpu", cpu_seconds(&nodes.pids())?)];
            figures.extend(session.idle_memory(&nodes)?);
            nodes.wipe().map(|()| figures)
        })?;
    }
    session.on_new_nodes("idle", |nodes| session.idle(nodes))
}

pub(super) fn restarts(session: &Session<'_>) -> anyhow::Result<()> {
    session.on_new_nodes("restart-one", |nodes| {
        let loaded = session.loaded(nodes);
        let topic = loaded.create(PARTITIONS, "")?;
        // Returns when all replicas are in sync.
        loaded.write(&topic, 1, "")?;
        let mut load = loaded
            .command(&format!("bench {FIXED_RATE} --topic {topic} --duration 1h"))
            .spawn()?;
        wait(GONE_FOR);
        let seconds = nodes.restart_killed(1, GONE_FOR);
        let ended = load.try_wait()?;
        load.kill()?;
        load.wait()?;
        ensure!(ended.is_none(), "the load generator ended too early: {ended:?}");
        Ok(vec![("seconds", seconds?)])
    })?;
    session.on_new_nodes("restart-all", |nodes| {
        let loaded = session.loaded(nodes);
        loaded.write(&loaded.create(PARTITIONS, "")?, KILLED_WITH, "")?;
        wait_for_rest(&nodes.pids(), REST_FOR, REST_WITHIN.mul_f64(session.scale))?;
        Ok(vec![("seconds", nodes.restart_all_killed()?)])
    })
}

pub(super) fn partitions(session: &Session<'_>) -> anyhow::Result<()> {
    for (name, partitions) in [("topics", 1_000), ("topics-3000", MANY), ("topics-10000", 10_000)] {
        session.on_new_nodes(name, |nodes| {
            let loaded = session.loaded(nodes);
            loaded.warm_up_nodes()?;
            let create = || loaded.bench(&format!("topics --partitions {}", session.scaled(partitions)));
            loaded.measured(create, |result, cost| {
                vec![
                    ("seconds", number(result, "acknowledgedSeconds")),
                    ("cpu", cost.broker_cpu),
                    ("rss", cost.rss / MB),
                ]
            })
        })?;
    }
    session.on_new_nodes("many", |nodes| {
        session.loaded(nodes).create(session.scaled(MANY), "")?;
        let rest = wait_for_rest(&nodes.pids(), REST_FOR, READY_WITHIN.mul_f64(session.scale))?;
        let partitions = nodes.first_view()?.partitions;
        nodes.stop()?;
        let mut figures = vec![("rest", rest), ("seconds", nodes.start(partitions)?)];
        figures.extend(session.idle_memory(nodes)?);
        Ok(figures)
    })
}

impl Session<'_> {
    pub(super) fn on_new_nodes(
        &self,
        name: &str,
        run: impl Fn(&mut Nodes) -> anyhow::Result<Figures>,
    ) -> anyhow::Result<()> {
        self.repeat(name, || {
            let mut nodes = self.start(name)?;
            let figures = run(&mut nodes)?;
            nodes.wipe().map(|()| figures)
        })
    }

    pub(super) fn idle(&self, nodes: &Nodes) -> anyhow::Result<Figures> {
        let mut figures = self.idle_memory(nodes)?;
        let meter = Meter::start(&nodes.pids())?;
        wait(IDLE_FOR.mul_f64(self.scale));
        let cost = meter.finish()?;
        let percent = 100.0 * cost.broker_cpu / cost.seconds / NODES as f64;
        figures.extend([("cpu", percent), (OTHERS, cost.others)]);
        Ok(figures)
    }

    fn idle_memory(&self, nodes: &Nodes) -> anyhow::Result<Figures> {
        wait(IDLE_AFTER.mul_f64(self.scale));
        let pids = nodes.pids();
        Ok(vec![
            ("private", largest(private_bytes, &pids)?),
            ("rss", largest(rss_bytes, &pids)?),
        ])
    }
}

/// The largest memory of the processes, in MB.
fn largest(bytes_of: fn(u32) -> anyhow::Result<f64>, pids: &[u32]) -> anyhow::Result<f64> {
    pids.iter()
        .try_fold(0.0, |most, pid| Ok(f64::max(most, bytes_of(*pid)? / MB)))
}
