//! The measurements under load, on running nodes.

use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};
use serde_json::{Value, json};

use super::memory::WarmMemory;
use super::meter::{Cost, Meter, REST_WITHIN, wait_for_rest};
use super::nodes::{Nodes, System};
use super::results::Results;
use super::session::{LOAD, MANY, MB, NODES, PARTITIONS, Session, has_own_nodes};

/// The number of bytes in a decimal gigabyte, the unit used for disks and networks.
pub(super) const GB: f64 = 1e9;
/// How many records of 1 KiB and of 100 bytes are produced to warm up before the measurements. Java programs become
/// faster during their first minutes, and the nodes also have to create their first segments.
const WARM_UP: (u64, u64) = (500_000, 1_000_000);

/// A measurement with produced records.
pub(super) struct Produce {
    name: &'static str,
    size: u64,
    count: u64,
    codec: &'static str,
}

pub(super) const PRODUCE: [Produce; 4] = [
    Produce {
        name: "produce-1k",
        size: 1024,
        count: 1_000_000,
        codec: "none",
    },
    Produce {
        name: "produce-100",
        size: 100,
        count: 5_000_000,
        codec: "none",
    },
    Produce {
        name: "produce-lz4",
        size: 1024,
        count: 1_000_000,
        codec: "lz4",
    },
    Produce {
        name: "produce-zstd",
        size: 1024,
        count: 1_000_000,
        codec: "zstd",
    },
];
/// The interval between sends in fixed-rate measurements. Records are sent in small groups, as Kafka's own benchmark
/// sends them.
const TICK: &str = "2ms";
/// Kafka's default for `flush.messages`, with which acknowledgements never wait for a disk sync.
pub(super) const UNSYNCED: &str = "flush.messages=9223372036854775807";
/// The time limit for creating or deleting topics. Apache Kafka sometimes needs more than 10 s under load.
const ANSWER_WITHIN_MS: &str = "120000";
/// The number of consumed records.
const CONSUMED: u64 = 1_000_000;
/// The number of records for the measurement of disk space.
const STORED: u64 = 1_000_000;
/// The number of partitions that are created at once.
const CREATED: u64 = 1_000;
/// The number of partitions in the largest measurement.
const VERY_MANY: u64 = 10_000;
/// The number of records (1 KiB) that are read from the disk.
const COLD: u64 = 1_000_000;

/// A benchmark session together with its running nodes.
pub(super) struct Loaded<'a> {
    pub(super) session: &'a Session<'a>,
    pub(super) nodes: &'a Nodes,
}

impl Loaded<'_> {
    pub(super) fn run(&self, results: &mut Results) -> anyhow::Result<()> {
        let session = self.session;
        let unloaded = [
            "start-three",
            "idle",
            "restart-one",
            "restart-all",
            "topics",
            "topics-3000",
            "topics-10000",
            "many",
        ];
        if session
            .wanted
            .iter()
            .all(|name| unloaded.contains(name) || has_own_nodes(name))
        {
            return Ok(());
        }
        self.warm_up()?;
        for produce in &PRODUCE {
            if session.wants(produce.name) {
                self.produce(produce.name, produce, results)?;
            }
        }
        if session.wants("produce-java") && session.programs.has_kafka() {
            self.produce_java(results)?;
        }
        for (name, config) in [("latency", UNSYNCED), ("latency-synced", "flush.messages=1")] {
            if !session.wants(name) {
                continue;
            }
            if name == "latency-synced" {
                self.nodes.wait_for_deletions()?;
            }
            self.at_a_rate(name, config, results)?;
        }
        if session.wants("one-at-a-time") {
            let (duration, warm_up) = (session.seconds(10), session.seconds(3));
            let arguments = format!("latency --one-at-a-time --duration {duration} --warm-up {warm_up}");
            self.measured(
                "one-at-a-time",
                results,
                || self.bench(&arguments),
                |result, _| vec![("rate", number(result, "recordsPerSecond"))],
            )?;
        }
        if session.wants("end-to-end") {
            let (duration, warm_up) = (session.seconds(15), session.seconds(5));
            let arguments = format!("end-to-end --duration {duration} --warm-up {warm_up}");
            self.percentiles("end-to-end", &arguments, results)?;
        }
        if session.wants("consume") {
            self.consume("consume", results)?;
        }
        for (name, done) in [("fan-out", "read"), ("connections", "batches")] {
            if session.wants(name) {
                self.at_full_speed(name, done, results)?;
            }
        }
        if session.wants("catch-up") {
            self.catch_up(results)?;
        }
        if session.wants("disk") {
            self.disk(results)?;
        }
        Ok(())
    }

    pub(super) fn warm_up(&self) -> anyhow::Result<()> {
        self.session.say("warm-up", "…");
        self.on_topic("warm", |topic| {
            self.write(topic, 1024, WARM_UP.0, "none", 10)?;
            self.write(topic, 100, WARM_UP.1, "none", 10).map(drop)
        })
    }

    /// Measures how long it takes to create topics. Deleting so many partitions would disturb later measurements, so
    /// only `many` runs afterwards. `many` first waits for the deletions.
    pub(super) fn create_topics(&self, results: &mut Results) -> anyhow::Result<()> {
        for (name, partitions) in [("topics", CREATED), ("topics-3000", MANY), ("topics-10000", VERY_MANY)] {
            // Measure `VERY_MANY` partitions only for Klamm, because Apache Kafka would need many minutes to create
            // them.
            let asked = self.session.wants(name) && (partitions < VERY_MANY || self.session.system == System::Klamm);
            if asked {
                self.topics(name, partitions, results)?;
            }
        }
        Ok(())
    }

    pub(super) fn produce(&self, name: &'static str, produce: &Produce, results: &mut Results) -> anyhow::Result<()> {
        self.on_topic(name, |topic| {
            let write = || self.write(topic, produce.size, produce.count, produce.codec, 10);
            self.measured(name, results, write, |result, cost| {
                let records = number(result, "records") * produce.size as f64;
                let wire = match produce.codec {
                    "none" => Ok(records),
                    _ => self.nodes.stored(topic).map(|stored| stored.segments / NODES as f64),
                };
                let wire = wire.unwrap_or(f64::NAN);
                vec![
                    ("mb", number(result, "mbPerSecond")),
                    ("cpu", cost.broker_cpu / (wire / GB)),
                    ("client", cost.client_cpu / (records / GB)),
                    ("rss", cost.rss / MB),
                ]
            })?;
            Ok(())
        })
    }

    pub(super) fn consume(&self, name: &'static str, results: &mut Results) -> anyhow::Result<()> {
        self.on_topic("consume", |topic| {
            self.write(topic, 1024, CONSUMED, "none", 10)?;
            let read = || self.bench(&format!("consume --topic {topic}"));
            self.measured(name, results, read, |result, cost| {
                vec![
                    ("mb", number(result, "mbPerSecond")),
                    ("cpu", cost.broker_cpu / (number(result, "bytes") / GB)),
                ]
            })?;
            Ok(())
        })
    }

    fn disk(&self, results: &mut Results) -> anyhow::Result<()> {
        let system = self.session.system;
        self.on_topic("disk", |topic| {
            let result = self.write(topic, 100, STORED, "none", 50)?;
            let bytes = number(&result, "records") * 100.0 * NODES as f64;
            let by_bytes = self.nodes.stored(topic)?.allocated / bytes;
            results.add(system, "disk", "bytes", by_bytes);
            self.session.say("disk", &format!("{by_bytes:.3} × the records"));
            Ok(())
        })
    }

    /// Measures the latency of producers alone, and then while a consumer reads old data from the disk.
    fn catch_up(&self, results: &mut Results) -> anyhow::Result<()> {
        let name = "catch-up";
        let (duration, warm_up) = (self.session.seconds(15), self.session.seconds(3));
        let arguments = format!("latency --rate {LOAD} --every {TICK} --duration {duration} --warm-up {warm_up}");
        self.on_topic(name, |topic| {
            self.write(topic, 1024, COLD, "none", 10)?;
            let alone = self.settle().and_then(|_memory| self.bench(&arguments))?;
            drop(self.settle()?);
            self.nodes.forget(topic)?;
            self.measured(
                name,
                results,
                || {
                    let mut reader = self.command(&format!("bench consume --topic {topic}"));
                    let reader = reader.stdout(Stdio::piped()).spawn()?;
                    let beside = self.bench(&arguments)?;
                    let read = reader.wait_with_output()?;
                    ensure!(read.status.success(), "the consumer failed with {}", read.status);
                    let read: Value = serde_json::from_slice(&read.stdout)?;
                    Ok(json!({ "alone": alone, "beside": beside, "read": read }))
                },
                |result, _| {
                    let p99 = |run: &str| number(&result[run]["latencyMs"], "p99");
                    vec![
                        ("times", p99("beside") / p99("alone")),
                        ("p99", p99("beside")),
                        ("mb", number(&result["read"], "mbPerSecond")),
                    ]
                },
            )?;
            Ok(())
        })
    }

    fn topics(&self, name: &'static str, partitions: u64, results: &mut Results) -> anyhow::Result<()> {
        let arguments = format!("topics --partitions {}", self.session.scaled(partitions));
        self.measured(
            name,
            results,
            || self.bench(&arguments),
            |result, cost| {
                vec![
                    ("seconds", number(result, "acknowledgedSeconds")),
                    ("cpu", cost.broker_cpu),
                    ("rss", cost.rss / MB),
                ]
            },
        )?;
        Ok(())
    }

    fn percentiles(&self, name: &'static str, arguments: &str, results: &mut Results) -> anyhow::Result<Cost> {
        self.measured(
            name,
            results,
            || self.bench(arguments),
            |result, _| {
                let latency = &result["latencyMs"];
                ["p50", "p90", "p99", "p999", "max"]
                    .map(|key| (key, number(latency, key)))
                    .to_vec()
            },
        )
    }

    /// Measures the latency at a fixed rate, and the brokers' CPU time.
    pub(super) fn at_a_rate(&self, name: &'static str, config: &str, results: &mut Results) -> anyhow::Result<()> {
        let (duration, warm_up) = (self.session.seconds(20), self.session.seconds(5));
        let arguments = format!(
            "latency --rate 2000 --every {TICK} --duration {duration} --warm-up {warm_up} --topic-config {config}"
        );
        let cost = self.percentiles(name, &arguments, results)?;
        let percent = 100.0 * cost.broker_cpu / cost.seconds;
        results.add(self.session.system, name, "cpu", percent);
        Ok(())
    }

    /// Measures a load that runs as fast as possible, because some brokers couldn't keep up with a fixed rate. The main
    /// result is the brokers' CPU time per operation. `done` is the result field that counts the operations.
    fn at_full_speed(&self, name: &'static str, done: &str, results: &mut Results) -> anyhow::Result<()> {
        let arguments = format!("{name} --duration {}", self.session.seconds(15));
        self.measured(
            name,
            results,
            || self.bench(&arguments),
            |result, cost| {
                let (latency, done) = (&result["latencyMs"], number(result, done));
                let mut figures = ["p50", "p99"].map(|key| (key, number(latency, key))).to_vec();
                figures.push(("cpu", cost.broker_cpu / done * 1e6));
                figures.push(("rate", done / number(result, "seconds")));
                figures
            },
        )?;
        Ok(())
    }

    /// Waits until the brokers are idle and all written data is on the disk. Also prepares free memory for the
    /// measurement (see `WarmMemory`), which lasts until the returned value is dropped.
    fn settle(&self) -> anyhow::Result<WarmMemory> {
        let written = Command::new("sync").status()?;
        ensure!(written.success(), "sync failed with {written}");
        let memory = WarmMemory::prepare()?;
        wait_for_rest(&self.nodes.pids(), REST_WITHIN)?;
        Ok(memory)
    }

    /// Waits until the machine is idle, runs a measurement, and stores its results.
    pub(super) fn measured(
        &self,
        name: &'static str,
        results: &mut Results,
        run: impl FnOnce() -> anyhow::Result<Value>,
        figures: impl FnOnce(&Value, &Cost) -> Vec<(&'static str, f64)>,
    ) -> anyhow::Result<Cost> {
        let _memory = self.settle()?;
        let pids = self.nodes.pids();
        let meter = Meter::start(&pids)?;
        let result = run()?;
        let cost = meter.finish()?;
        let figures = figures(&result, &cost);
        let mut said = Vec::new();
        for (key, value) in figures {
            ensure!(value.is_finite(), "measurement {name} has no value for {key}: {result}");
            results.add(self.session.system, name, key, value);
            said.push(format!("{key} {value:.2}"));
        }
        results.add_others(name, cost.others);
        self.session
            .say(name, &format!("{}  (others {:.2} cores)", said.join(", "), cost.others));
        Ok(cost)
    }

    /// Runs `work` with a new topic, which is deleted afterwards.
    pub(super) fn on_topic(&self, name: &str, work: impl FnOnce(&str) -> anyhow::Result<()>) -> anyhow::Result<()> {
        self.create(name, PARTITIONS)?;
        work(&format!("bench-{name}"))?;
        self.delete(name)
    }

    pub(super) fn create(&self, name: &str, partitions: &str) -> anyhow::Result<()> {
        self.klamm(&format!("topic create bench-{name} --partitions {partitions}"))
            .map(drop)
    }

    pub(super) fn delete(&self, name: &str) -> anyhow::Result<()> {
        self.klamm(&format!("topic delete bench-{name}")).map(drop)
    }

    pub(super) fn write(
        &self,
        topic: &str,
        size: u64,
        count: u64,
        codec: &str,
        linger_ms: u64,
    ) -> anyhow::Result<Value> {
        let count = self.session.scaled(count);
        self.bench(&format!(
            "produce --topic {topic} --size {size} --count {count} --codec {codec} --linger {linger_ms}"
        ))
    }

    pub(super) fn bench(&self, arguments: &str) -> anyhow::Result<Value> {
        self.klamm(&format!("bench {arguments}"))
    }

    fn klamm(&self, arguments: &str) -> anyhow::Result<Value> {
        let output = self
            .command(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .output()
            .with_context(|| format!("{} can't be started", self.session.programs.klamm.display()))?;
        ensure!(
            output.status.success(),
            "`klamm {arguments}` failed against {}: {}",
            self.session.system.name(),
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(serde_json::from_slice(&output.stdout)?)
    }

    /// Builds a `klamm` command that connects to these nodes, with its output hidden. `arguments` is split at spaces.
    pub(super) fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(&self.session.programs.klamm);
        command
            .args(arguments.split(' '))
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

pub(super) fn number(result: &Value, key: &str) -> f64 {
    result[key].as_f64().unwrap_or(f64::NAN)
}
