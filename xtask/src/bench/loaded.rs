//! Runs a load on running nodes: its topic, its warm-up, and the measurement of its cost.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::memory::WarmMemory;
use super::meter::{Cost, Meter, wait_for_rest};
use super::nodes::Nodes;
use super::results::{COMPILING, Figures, OTHERS};
use super::session::Session;

/// The number of partitions of most topics.
pub(super) const PARTITIONS: u64 = 12;
/// The options of a topic that waits for no sync, as with Kafka's defaults.
pub(super) const UNSYNCED: &str = "--config flush.messages=9223372036854775807";
/// The free memory for a load that writes little.
pub(super) const LITTLE_MEMORY: u64 = 256 << 20;
/// The time limit for creating or deleting topics. Apache Kafka sometimes needs more than 10 s under load.
const ANSWER_WITHIN_MS: &str = "120000";
/// Nodes are warm when compiling takes less than this share of their CPU time.
const WARM_BELOW: f64 = 0.05;
/// New nodes get this multiple of a measurement's warm-up.
const NEW_NODES_WARM_UPS: u32 = 6;
/// A run begins when the machine has been idle for the first time, or after the second.
const REST_FOR: Duration = Duration::from_millis(200);
const REST_WITHIN: Duration = Duration::from_millis(500);

/// A benchmark session together with its running nodes.
pub(super) struct Loaded<'a> {
    pub(super) session: &'a Session<'a>,
    pub(super) nodes: &'a Nodes,
}

impl Loaded<'_> {
    /// Warms up new nodes with many small requests. A JVM compiles a method after thousands of calls, which a load of
    /// large batches doesn't reach for minutes.
    pub(super) fn warm_up_nodes(&self) -> anyhow::Result<()> {
        let duration = self.session.seconds(2.0);
        let loads = [
            format!("produce --prepared --batch-size 4KB --connections 4 --count 100000 --duration {duration}"),
            format!("end-to-end --warm-up 0s --duration {duration}"),
            format!(
                "consume -X max.partition.fetch.bytes=4096 --count {}",
                self.session.scaled(20_000)
            ),
        ];
        self.on_topic(PARTITIONS, |topic| {
            let pass = || {
                loads
                    .iter()
                    .map(|load| self.bench(&format!("{load} --topic {topic}")))
                    .collect()
            };
            self.warm_up(NEW_NODES_WARM_UPS, || self.measured(pass, |_, _| Vec::new()))
        })
    }

    /// Repeats `pass` until the nodes are warm, or for `times` the session's warm-up. Klamm compiles nothing, so it gets
    /// one pass.
    pub(super) fn warm_up(&self, times: u32, pass: impl Fn() -> anyhow::Result<Figures>) -> anyhow::Result<()> {
        let deadline = Instant::now() + self.session.warm_up * times;
        loop {
            let figures = pass()?;
            self.session.show("(warm-up)", &figures);
            let is_compiling = figures
                .iter()
                .any(|(key, share)| *key == COMPILING && *share >= WARM_BELOW);
            if !is_compiling || Instant::now() > deadline {
                return Ok(());
            }
        }
    }

    /// Warms up with `run`, then repeats it as the measurement `name`. A run needs `memory_bytes` of free memory.
    pub(super) fn repeat_warm(
        &self,
        name: &str,
        memory_bytes: u64,
        run: impl Fn() -> anyhow::Result<Figures>,
    ) -> anyhow::Result<()> {
        self.warm_up(1, &run)?;
        let _memory = WarmMemory::prepare(self.session.scaled(memory_bytes))?;
        self.session.repeat(name, run)
    }

    /// Runs a load when earlier work has ended. `figures` gets its result and its cost.
    pub(super) fn measured(
        &self,
        load: impl FnOnce() -> anyhow::Result<Value>,
        figures: impl FnOnce(&Value, &Cost) -> Figures,
    ) -> anyhow::Result<Figures> {
        let pids = self.nodes.pids();
        rustix::fs::sync();
        wait_for_rest(&pids, REST_FOR, REST_WITHIN)?;
        let meter = Meter::start(&pids)?;
        let result = load();
        let cost = meter.finish()?;
        let mut figures = figures(&result?, &cost);
        figures.extend([(COMPILING, cost.compiling), (OTHERS, cost.others)]);
        Ok(figures)
    }

    /// Runs `work` with a new topic, which is deleted afterwards.
    pub(super) fn on_topic<T>(
        &self,
        partitions: u64,
        work: impl FnOnce(&str) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        self.on_topic_with(partitions, "", work)
    }

    /// The same with these options of `klamm topic create`.
    pub(super) fn on_topic_with<T>(
        &self,
        partitions: u64,
        options: &str,
        work: impl FnOnce(&str) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let topic = self.create(partitions, options)?;
        let outcome = work(&topic);
        let deleted = self.delete(&topic);
        outcome.and_then(|outcome| deleted.map(|()| outcome))
    }

    /// Creates a topic with these options of `klamm topic create`, and returns its name.
    pub(super) fn create(&self, partitions: u64, options: &str) -> anyhow::Result<String> {
        let topic = format!("bench-{}", self.session.began.elapsed().as_millis());
        self.klamm(&format!("topic create {topic} --partitions {partitions} {options}"))?;
        Ok(topic)
    }

    /// Deletes a topic, and waits until its files are gone.
    pub(super) fn delete(&self, topic: &str) -> anyhow::Result<()> {
        self.klamm(&format!("topic delete {topic} --purge"))?;
        self.nodes.wait_for_deletion(topic)
    }

    /// Writes the scaled `count` of records with these options of `klamm bench produce`.
    pub(super) fn write(&self, topic: &str, count: u64, options: &str) -> anyhow::Result<Value> {
        let count = self.session.scaled(count);
        self.bench(&format!("produce --topic {topic} --count {count} {options}"))
    }

    pub(super) fn bench(&self, arguments: &str) -> anyhow::Result<Value> {
        self.klamm(&format!("bench {arguments}"))
    }

    pub(super) fn klamm(&self, arguments: &str) -> anyhow::Result<Value> {
        json_of(&mut self.command(arguments)).with_context(|| format!("`klamm {arguments}` failed"))
    }

    /// Builds a `klamm` command that connects to these nodes, with its output hidden. `arguments` is split at spaces.
    pub(super) fn command(&self, arguments: &str) -> Command {
        let mut command = self.nodes.programs.klamm_command();
        command
            .args(arguments.split_whitespace())
            .args(["--output", "json", "--timeout", ANSWER_WITHIN_MS])
            .args(["-b", &self.nodes.bootstrap()])
            .envs(
                self.nodes
                    .command_config
                    .iter()
                    .map(|file| ("KLAMM_COMMAND_CONFIG", file)),
            )
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        command
    }
}

/// Runs a command that prints JSON.
pub(super) fn json_of(command: &mut Command) -> anyhow::Result<Value> {
    let output = command.stdout(Stdio::piped()).stderr(Stdio::piped()).output();
    let output = output.with_context(|| format!("can't start {}", command.get_program().display()))?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr).trim_end()
    );
    Ok(serde_json::from_slice(&output.stdout)?)
}

pub(super) fn number(result: &Value, key: &str) -> f64 {
    result[key].as_f64().unwrap_or(f64::NAN)
}
