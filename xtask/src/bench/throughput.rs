//! The measurements of producers and consumers at full speed, and of disk space.

use super::loaded::{LITTLE_MEMORY, Loaded, PARTITIONS, UNSYNCED, number};
use super::meter::Cost;
use super::results::Figures;
use super::session::{GB, MB, NODES};

/// The records of 1 KiB in a run. Linux starts to write dirty pages at a tenth of the memory. So from 20 GB on, three
/// replicas of a run don't depend on the disk's speed.
pub(super) const RECORDS: u64 = 600_000;
/// The free memory for three replicas of a run, and for the client.
pub(super) const WRITE_MEMORY: u64 = 2_560 << 20;
/// The number of records for the measurement of disk space.
const STORED: u64 = 200_000;

/// The name of each measurement, its records, and its options of `klamm bench produce`.
const PRODUCE: [(&str, u64, &str); 6] = [
    ("prepared", RECORDS, "--prepared"),
    ("prepared-zstd", RECORDS, "--prepared --codec zstd"),
    ("produce-zstd", RECORDS, "--codec zstd"),
    ("produce-lz4", RECORDS, "--codec lz4"),
    ("produce-1k", RECORDS, ""),
    ("produce-100", 5_000_000, "--size 100"),
];

/// A load of `klamm bench consume`.
pub(super) struct Reading {
    /// The options of the producer that fills the topic.
    fill: &'static str,
    options: &'static str,
    /// How often a run reads the topic. One pass of one reader is too short for CPU times, which have steps of 10 ms.
    times: usize,
}

pub(super) const CONSUME: Reading = Reading {
    fill: "",
    options: "",
    times: 2,
};
const DISCARD: Reading = Reading {
    fill: "--prepared",
    options: "--discard",
    times: 4,
};
const DISCARD_BY_TEN: Reading = Reading {
    fill: "--prepared",
    options: "--discard --consumers 10",
    times: 1,
};

pub(super) fn measure(loaded: &Loaded<'_>) {
    let session = loaded.session;
    session.attempt("disk", |name| session.repeat(name, || loaded.disk()));
    session.attempt("discard", |name| loaded.consume(name, &DISCARD));
    session.attempt("discard-10", |name| loaded.consume(name, &DISCARD_BY_TEN));
    session.attempt("consume", |name| loaded.consume(name, &CONSUME));
    for (name, count, options) in PRODUCE {
        session.attempt(name, |name| {
            loaded.repeat_warm(name, WRITE_MEMORY, || loaded.produce(count, options))
        });
    }
    session.attempt("unsynced-produce", |name| {
        loaded.repeat_warm(name, WRITE_MEMORY, || loaded.produce_with(UNSYNCED, RECORDS, ""))
    });
    if session.programs.has_kafka() {
        session.attempt("produce-java", |name| {
            loaded.repeat_warm(name, WRITE_MEMORY, || loaded.produce_java())
        });
    }
}

impl Loaded<'_> {
    /// One run of a producer, on a new topic.
    pub(super) fn produce(&self, count: u64, options: &str) -> anyhow::Result<Figures> {
        self.produce_with("", count, options)
    }

    fn produce_with(&self, topic_options: &str, count: u64, options: &str) -> anyhow::Result<Figures> {
        self.on_topic_with(PARTITIONS, topic_options, |topic| {
            let write = || self.write(topic, count, options);
            self.measured(write, |result, cost| {
                let bytes = number(result, "records") * number(result, "recordBytes");
                speed(bytes, number(result, "seconds"), cost)
            })
        })
    }

    /// All runs of a consumer, on one topic.
    pub(super) fn consume(&self, name: &str, reading: &Reading) -> anyhow::Result<()> {
        self.on_topic(PARTITIONS, |topic| {
            self.write(topic, RECORDS, reading.fill)?;
            let arguments = format!("consume --topic {topic} {}", reading.options);
            let read = || (0..reading.times).map(|_| self.bench(&arguments)).collect();
            self.repeat_warm(name, LITTLE_MEMORY, || {
                self.measured(read, |results, cost| {
                    let sum = |key| (0..reading.times).map(|at| number(&results[at], key)).sum();
                    speed(sum("bytes"), sum("seconds"), cost)
                })
            })
        })
    }

    fn disk(&self) -> anyhow::Result<Figures> {
        self.on_topic(PARTITIONS, |topic| {
            let result = self.write(topic, STORED, "--size 100 --linger 50")?;
            let bytes = number(&result, "records") * 100.0 * NODES as f64;
            Ok(vec![("bytes", self.nodes.allocated_bytes(topic)? / bytes)])
        })
    }
}

/// The figures of a load that has moved `bytes` in `seconds`.
pub(super) fn speed(bytes: f64, seconds: f64, cost: &Cost) -> Figures {
    vec![
        ("mb", bytes / MB / seconds),
        ("cpu", cost.broker_cpu / (bytes / GB)),
        ("client", cost.client_cpu / (bytes / GB)),
        ("both", (cost.broker_cpu + cost.client_cpu) / (bytes / GB)),
        ("rss", cost.rss / MB),
    ]
}
