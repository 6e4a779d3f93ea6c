//! The tables of docs/reference/figures.md. Their figures decide which measurements run by default.

use anyhow::Context as _;

use super::nodes::System::{self, Kafka, Klamm};
use super::results::{Results, ratio};

/// The label of each row, and its measurement.
pub(super) const THROUGHPUT: [(&str, &str); 6] = [
    ("produce", "produce-1k"),
    ("produce, lz4", "produce-lz4"),
    ("produce, zstd", "produce-zstd"),
    ("produce, TLS", "tls-produce"),
    ("consume", "consume"),
    ("consume, TLS", "tls-consume"),
];
const BATCHES: [(&str, &str); 4] = [
    ("produce prepared batches", "prepared"),
    ("produce prepared batches, zstd", "prepared-zstd"),
    ("fetch and discard", "discard"),
    ("the same by ten readers of one backlog", "discard-10"),
];
/// The label of each row, its measurement and its key.
#[rustfmt::skip]
const FIGURES: [(&str, &str, &str); 25] = [
    ("produce records of 100 B, MB/s", "produce-100", "mb"),
    ("the same: broker CPU, s/GB", "produce-100", "cpu"),
    ("produce at 2,000 records/s: p99, ms", "latency", "p99"),
    ("1,000 records/s over 500 partitions: broker CPU, % of a core", "latency-keys-500", "cpu"),
    ("5,000 records/s over 12 partitions, with syncs in Kafka too: p50, ms", "latency-keys-synced-12", "p50"),
    ("the same over 500 partitions: p50, ms", "latency-keys-synced-500", "p50"),
    ("the same with the Java producer: p50, ms", "latency-java-synced-500", "p50"),
    ("one record at a time, records/s", "one-at-a-time", "rate"),
    ("one record at a time, from end to end: p50, ms", "end-to-end", "p50"),
    ("the same: p99, ms", "end-to-end", "p99"),
    ("1,000 connections that offer 10,000 batches/s: batches/s", "connections", "rate"),
    ("1,000 connections: broker CPU, µs per batch", "connections", "cpu"),
    ("fetch sessions of 1,000 partitions, ten of them active: broker CPU, µs per fetch", "fetch-session", "cpu"),
    ("50 groups: offset commits/s", "commits-50", "rate"),
    ("50 producers of one record a transaction: transactions/s", "txn-50x1", "rate"),
    ("50 producers of 10,000 records a transaction: transactions/s", "txn-50x10000", "rate"),
    ("50 transactional producers: p99 of a commit, ms", "txn-50x10000", "p99"),
    ("consume from the disk, MB/s", "catch-up", "mb"),
    ("produce while a consumer reads from the disk: p99, ms", "catch-up", "p99"),
    ("that p99, as a multiple of the p99 without the consumer", "catch-up", "times"),
    ("start of three nodes, s", "start-three", "seconds"),
    ("idle node: private memory, MB", "start-three", "private"),
    ("idle node: RSS, MB", "start-three", "rss"),
    ("node under a producer at full speed: highest RSS, MB", "produce-1k", "rss"),
    ("disk space of a replica, relative to its records of 100 B", "disk", "bytes"),
];
/// The label of each row, Klamm's measurement, and the machine's keys for throughput and CPU.
const LIMITS: [(&str, &str, &str, &str); 2] = [
    ("produce", "prepared", "produce-mb", "produce-cpu"),
    ("consume", "discard", "consume-mb", "consume-cpu"),
];
/// The label of each row, and its measurements on one core and on two.
const CORES: [(&str, &str, &str); 2] = [
    ("batches of 256 KiB, zstd", "cores-1-zstd", "cores-2-zstd"),
    ("one record of 1 KiB a request", "cores-1-small", "cores-2-small"),
];
/// The label of each row, Kafka's measurement with its defaults, Klamm's without syncs, and their key.
#[rustfmt::skip]
const UNSYNCED: [(&str, &str, &str, &str); 5] = [
    ("produce 1 KiB, MB/s", "produce-1k", "unsynced-produce", "mb"),
    ("the same: broker CPU, s/GB", "produce-1k", "unsynced-produce", "cpu"),
    ("one record at a time, records/s", "one-at-a-time", "unsynced-one-at-a-time", "rate"),
    ("one record at a time, from end to end: p50, ms", "end-to-end", "unsynced-end-to-end", "p50"),
    ("the same: p99, ms", "end-to-end", "unsynced-end-to-end", "p99"),
];
const SPEED_HEADINGS: &str = "1 KiB records | MB/s: Kafka | Klamm | ratio | broker CPU, s/GB: Kafka | Klamm | ratio";

/// A system, a measurement and a key.
pub(super) type Figure = (System, &'static str, &'static str);

/// A table whose rows have a label and pairs of figures. A pair has three columns: both figures and their ratio.
pub(super) struct Table {
    /// The name of its place in the page.
    pub(super) name: &'static str,
    headings: &'static str,
    rows: Vec<(&'static str, Vec<[Figure; 2]>)>,
}

pub(super) fn tables() -> [Table; 6] {
    let both = |name, key| [(Kafka, name, key), (Klamm, name, key)];
    let speed = |(label, name)| (label, vec![both(name, "mb"), both(name, "cpu")]);
    let limit = |(label, name, mb, cpu)| {
        let pair = |(machine, key)| [(Klamm, "machine", machine), (Klamm, name, key)];
        (label, [(mb, "mb"), (cpu, "both")].map(pair).to_vec())
    };
    let cores = |(label, one, two)| {
        let pair = |key| [(Klamm, one, key), (Klamm, two, key)];
        (label, vec![pair("mb"), pair("cpu")])
    };
    [
        Table {
            name: "throughput",
            headings: SPEED_HEADINGS,
            rows: THROUGHPUT.map(speed).to_vec(),
        },
        Table {
            name: "figures",
            headings: "Measurement | Kafka | Klamm | ratio",
            rows: FIGURES
                .map(|(label, name, key)| (label, vec![both(name, key)]))
                .to_vec(),
        },
        Table {
            name: "unsynced",
            headings: "Without syncs | Kafka | Klamm | ratio",
            rows: UNSYNCED
                .map(|(label, kafka, klamm, key)| (label, vec![[(Kafka, kafka, key), (Klamm, klamm, key)]]))
                .to_vec(),
        },
        Table {
            name: "batches",
            headings: SPEED_HEADINGS,
            rows: BATCHES.map(speed).to_vec(),
        },
        Table {
            name: "limits",
            headings: "Whole batches | MB/s: machine | Klamm | ratio | CPU with the client, s/GB: machine | Klamm | ratio",
            rows: LIMITS.map(limit).to_vec(),
        },
        Table {
            name: "cores",
            headings: "One node | MB/s: one core | two | ratio | broker CPU, s/GB: one core | two | ratio",
            rows: CORES.map(cores).to_vec(),
        },
    ]
}

/// All figures of the page.
pub(super) fn figures() -> impl Iterator<Item = Figure> {
    let rows = tables().into_iter().flat_map(|table| table.rows);
    rows.flat_map(|(_, pairs)| pairs).flatten()
}

pub(super) fn is_on_page(measurement: &str) -> bool {
    figures().any(|(_, name, _)| name == measurement)
}

impl Table {
    /// The table in Markdown. Fails if a figure wasn't measured.
    pub(super) fn markdown(&self, results: &Results) -> anyhow::Result<String> {
        let spread = |(system, name, key): Figure| {
            let spread = results.spread(system, name, key);
            spread.with_context(|| format!("the page needs the measurement {name} of {}", system.name()))
        };
        let mut text = format!(
            "| {} |\n|{}\n",
            self.headings,
            " --- |".repeat(self.headings.split('|').count())
        );
        for (label, pairs) in &self.rows {
            let mut cells = vec![(*label).to_owned()];
            for [first, second] in pairs {
                let (first, second) = (spread(*first)?, spread(*second)?);
                cells.extend([first.text(), second.text(), ratio(&second, &first)]);
            }
            text += &format!("| {} |\n", cells.join(" | "));
        }
        Ok(text)
    }
}
