//! The benchmark's metrics and their goals, in the order of the result table.

/// The value that a metric should reach.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Goal {
    /// Klamm's value must be at least Kafka's value times this factor.
    AtLeast(f64),
    /// Klamm's value must be at most Kafka's value times this factor.
    AtMost(f64),
    /// At most this value, independent of Kafka.
    Below(f64),
    /// No goal. The metric is only reported to explain other metrics.
    None,
}

/// The definition of a metric, which is one measured quantity and one row of the result table.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Row {
    /// The name of its measurement, for `--only`.
    pub(super) measurement: &'static str,
    /// The key in the measurement's results.
    pub(super) key: &'static str,
    /// The name in the table.
    pub(super) name: &'static str,
    pub(super) unit: &'static str,
    pub(super) goal: Goal,
}

const fn row(measurement: &'static str, key: &'static str, name: &'static str, unit: &'static str, goal: Goal) -> Row {
    Row {
        measurement,
        key,
        name,
        unit,
        goal,
    }
}

use Goal::{AtLeast, AtMost, Below};

/// All metrics of the benchmark.
#[rustfmt::skip]
pub(super) const ROWS: &[Row] = &[
    row("start-one", "seconds", "start of one node with an empty disk", "s", AtMost(0.1)),
    row("start-three", "seconds", "start of three nodes with empty disks", "s", AtMost(0.05)),
    row("start-three", "cpu", "the same: broker CPU", "s", Goal::None),
    row("idle", "private", "idle: private memory of the largest node", "MB", Below(8.0)),
    row("idle", "rss", "idle: RSS of the largest node", "MB", Goal::None),
    row("idle", "cpu", "idle: CPU of a node", "% of a core", Below(0.4)),
    row("produce-1k", "mb", "produce 1 KiB", "MB/s", AtLeast(3.0)),
    row("produce-1k", "cpu", "the same: broker CPU", "s/GB", AtMost(0.25)),
    row("produce-1k", "client", "the same: client CPU", "s/GB", Goal::None),
    row("produce-1k", "rss", "the same: RSS of the largest node, at most", "MB", AtMost(0.125)),
    row("produce-100", "mb", "produce 100 B", "MB/s", AtLeast(2.0)),
    row("produce-100", "cpu", "the same: broker CPU", "s/GB", AtMost(0.25)),
    row("produce-100", "client", "the same: client CPU", "s/GB", Goal::None),
    row("produce-java", "mb", "produce 1 KiB with Kafka's own benchmark", "MB/s", AtLeast(1.3)),
    row("produce-java", "cpu", "the same: broker CPU", "s/GB", AtMost(0.25)),
    row("produce-java", "client", "the same: client CPU", "s/GB", Goal::None),
    row("produce-lz4", "mb", "produce 1 KiB, lz4", "MB/s", Goal::None),
    row("produce-lz4", "cpu", "the same: broker CPU per compressed GB", "s/GB", AtMost(0.25)),
    row("produce-zstd", "mb", "produce 1 KiB, zstd", "MB/s", Goal::None),
    row("produce-zstd", "cpu", "the same: broker CPU per compressed GB", "s/GB", AtMost(0.25)),
    row("latency", "p50", "produce at 2,000 records/s, linger 0: p50", "ms", AtMost(0.5)),
    row("latency", "p90", "the same: p90", "ms", Goal::None),
    row("latency", "p99", "the same: p99", "ms", AtMost(1.0 / 3.0)),
    row("latency", "p999", "the same: p99.9", "ms", AtMost(1.0 / 3.0)),
    row("latency", "max", "the same: maximum", "ms", Goal::None),
    row("latency", "cpu", "the same: CPU of all brokers", "% of a core", Goal::None),
    row("latency-synced", "p50", "the same with flush.messages=1: p50", "ms", Goal::None),
    row("latency-synced", "p99", "the same: p99", "ms", AtMost(1.0 / 3.0)),
    row("latency-synced", "p999", "the same: p99.9", "ms", Goal::None),
    row("latency-synced", "cpu", "the same: CPU of all brokers", "% of a core", Goal::None),
    row("one-at-a-time", "rate", "one record at a time", "records/s", AtLeast(2.0)),
    row("end-to-end", "p50", "end to end, one at a time: p50", "ms", AtMost(0.7)),
    row("end-to-end", "p90", "the same: p90", "ms", Goal::None),
    row("end-to-end", "p99", "the same: p99", "ms", AtMost(1.0 / 3.0)),
    row("end-to-end", "p999", "the same: p99.9", "ms", Goal::None),
    row("end-to-end", "max", "the same: maximum", "ms", Goal::None),
    row("consume", "mb", "consume 1 KiB from the page cache", "MB/s", AtLeast(1.2)),
    row("consume", "cpu", "the same: broker CPU", "s/GB", AtMost(2.0 / 3.0)),
    row("fan-out", "cpu", "20 consumers at the end of a topic, 1,000 records/s: broker CPU", "ms per 1,000 read", AtMost(0.5)),
    row("fan-out", "p50", "the same, end to end: p50", "ms", Goal::None),
    row("fan-out", "p99", "the same: p99", "ms", Goal::None),
    row("connections", "cpu", "1,000 connections, a small batch each every 100 ms: broker CPU", "ms per 1,000 batches", AtMost(0.25)),
    row("connections", "rate", "the same", "batches/s", Goal::None),
    row("connections", "p50", "the same: p50", "ms", Goal::None),
    row("connections", "p99", "the same: p99", "ms", Goal::None),
    row("txn-1", "rate", "transactions of 1 record, one producer", "per second", AtLeast(3.0)),
    row("txn-1", "cpu", "the same: broker CPU", "ms per transaction", AtMost(0.25)),
    row("txn-1", "p99", "the same: p99 of a commit", "ms", AtMost(1.0 / 3.0)),
    row("txn-100-offsets", "rate", "transactions of 100 records and an offset, one producer", "per second", AtLeast(3.0)),
    row("txn-100-offsets", "cpu", "the same: broker CPU", "ms per transaction", AtMost(0.25)),
    row("txn-100-offsets", "p99", "the same: p99 of a commit", "ms", AtMost(1.0 / 3.0)),
    row("txn-10000", "rate", "transactions of 10,000 records, one producer", "per second", AtLeast(3.0)),
    row("txn-10000", "cpu", "the same: broker CPU", "ms per transaction", AtMost(0.25)),
    row("txn-10000", "p99", "the same: p99 of a commit", "ms", AtMost(1.0 / 3.0)),
    row("txn-50x1", "rate", "transactions of 1 record, 50 producers", "per second", AtLeast(3.0)),
    row("txn-50x1", "cpu", "the same: broker CPU", "ms per transaction", AtMost(0.25)),
    row("txn-50x1", "p99", "the same: p99 of a commit", "ms", AtMost(1.0 / 3.0)),
    row("txn-50x100-offsets", "rate", "transactions of 100 records and an offset, 50 producers", "per second", AtLeast(3.0)),
    row("txn-50x100-offsets", "cpu", "the same: broker CPU", "ms per transaction", AtMost(0.25)),
    row("txn-50x100-offsets", "p99", "the same: p99 of a commit", "ms", AtMost(1.0 / 3.0)),
    row("txn-50x100-kip98", "rate", "transactions of 100 records and an offset, 50 producers, KIP-98", "per second", AtLeast(3.0)),
    row("txn-50x100-kip98", "cpu", "the same: broker CPU", "ms per transaction", AtMost(0.25)),
    row("txn-50x100-kip98", "p99", "the same: p99 of a commit", "ms", AtMost(1.0 / 3.0)),
    row("txn-50x10000", "rate", "transactions of 10,000 records, 50 producers", "per second", AtLeast(3.0)),
    row("txn-50x10000", "cpu", "the same: broker CPU", "ms per transaction", AtMost(0.25)),
    row("txn-50x10000", "p99", "the same: p99 of a commit", "ms", AtMost(1.0 / 3.0)),
    row("txn-50x10000", "rss", "the same: RSS of the largest node, at most", "MB", Goal::None),
    row("queue-1x1", "rate", "share group on one partition, 1 record a poll, one member", "acknowledged records/s", AtLeast(3.0)),
    row("queue-1x1", "cpu", "the same: broker CPU", "ms per 1,000 records", AtMost(0.25)),
    row("queue-1x500", "rate", "share group on one partition, 500 records a poll, one member", "acknowledged records/s", AtLeast(3.0)),
    row("queue-1x500", "cpu", "the same: broker CPU", "ms per 1,000 records", AtMost(0.25)),
    row("queue-50x1", "rate", "share group on one partition, 1 record a poll, 50 members", "acknowledged records/s", AtLeast(3.0)),
    row("queue-50x1", "cpu", "the same: broker CPU", "ms per 1,000 records", AtMost(0.25)),
    row("queue-50x500", "rate", "share group on one partition, 500 records a poll, 50 members", "acknowledged records/s", AtLeast(3.0)),
    row("queue-50x500", "cpu", "the same: broker CPU", "ms per 1,000 records", AtMost(0.25)),
    row("catch-up", "times", "producers while a consumer reads from the disk: p99, relative to p99 alone", "", Below(2.0)),
    row("catch-up", "p99", "the same: p99", "ms", Goal::None),
    row("catch-up", "mb", "the same: consumer", "MB/s", Goal::None),
    row("disk", "bytes", "disk space of 100 B records, relative to their size × 3", "", AtMost(1.0)),
    row("topics", "seconds", "1,000 partitions, until each has acknowledged a record", "s", AtMost(1.0 / 15.0)),
    row("topics", "cpu", "the same: broker CPU", "s", Goal::None),
    row("topics", "rss", "the same: RSS of the largest node, at most", "MB", Goal::None),
    row("topics-3000", "seconds", "3,000 partitions, until each has acknowledged a record", "s", AtMost(1.0 / 15.0)),
    row("topics-10000", "seconds", "10,000 partitions, until each has acknowledged a record", "s", Goal::None),
    row("topics-10000", "rss", "the same: RSS of the largest node, at most", "MB", Goal::None),
    row("restart-one", "seconds", "restart of a node after a kill at 2,000 records/s, until all replicas are in sync", "s", AtMost(1.0 / 7.0)),
    row("restart-all", "seconds", "restart of all nodes after a kill with 5 GB, until all replicas are in sync", "s", AtMost(0.2)),
    row("many", "rest", "3,000 new partitions, until the nodes are idle", "s", Below(2.0)),
    row("many", "seconds", "start of three nodes with 3,000 partitions, until all replicas are in sync", "s", AtMost(0.1)),
    row("many", "rss", "the same: RSS of the largest node", "MB", AtMost(0.125)),
    row("tls-idle", "private", "with TLS, idle: private memory of the largest node", "MB", Below(8.0)),
    row("tls-idle", "rss", "the same: RSS of the largest node", "MB", Goal::None),
    row("tls-idle", "cpu", "the same: CPU of a node", "% of a core", Goal::None),
    row("tls-produce", "mb", "with TLS and 1,000 ACLs, produce 1 KiB", "MB/s", AtLeast(3.0)),
    row("tls-produce", "cpu", "the same: broker CPU", "s/GB", AtMost(0.25)),
    row("tls-produce", "client", "the same: client CPU", "s/GB", Goal::None),
    row("tls-latency", "p50", "with TLS and 1,000 ACLs, produce at 2,000 records/s: p50", "ms", Goal::None),
    row("tls-latency", "p99", "the same: p99", "ms", AtMost(1.0 / 3.0)),
    row("tls-consume", "mb", "with TLS and 1,000 ACLs, consume 1 KiB", "MB/s", AtLeast(3.0)),
    row("tls-consume", "cpu", "the same: broker CPU", "s/GB", AtMost(0.25)),
];

/// The names of all measurements in order, without duplicates.
pub(super) fn measurements() -> Vec<&'static str> {
    let mut names: Vec<&'static str> = ROWS.iter().map(|row| row.measurement).collect();
    names.dedup();
    names
}

impl Goal {
    /// The goal in words.
    pub(super) fn text(self) -> String {
        match self {
            Self::AtLeast(factor) => format!("≥ {}", factor_text(factor)),
            Self::AtMost(factor) => format!("≤ {}", factor_text(factor)),
            Self::Below(most) => format!("Klamm ≤ {most}"),
            Self::None => String::new(),
        }
    }

    /// Whether the goal is reached. `ratio` is Klamm's value divided by Kafka's. Returns `None` if there is no goal, or
    /// if the goal needs a ratio and Kafka wasn't measured.
    pub(super) fn is_reached(self, value: f64, ratio: Option<f64>) -> Option<bool> {
        match self {
            Self::AtLeast(factor) => ratio.map(|ratio| ratio >= factor),
            Self::AtMost(factor) => ratio.map(|ratio| ratio <= factor),
            Self::Below(most) => Some(value <= most),
            Self::None => None,
        }
    }
}

/// Formats a factor. A factor such as 0.5 or 0.1 is written as a fraction: `1/2`, `1/10`.
fn factor_text(factor: f64) -> String {
    let parts = 1.0 / factor;
    if factor < 0.6 && (parts - parts.round()).abs() < 1e-9 {
        format!("1/{parts:.0}")
    } else {
        format!("{}", (factor * 100.0).round() / 100.0)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_figure_is_there_once_and_the_measurements_are_together() {
        let keys: BTreeSet<(&str, &str)> = ROWS.iter().map(|row| (row.measurement, row.key)).collect();
        assert_eq!(keys.len(), ROWS.len());
        let names: BTreeSet<&str> = measurements().into_iter().collect();
        assert_eq!(names.len(), measurements().len());
    }

    #[test]
    fn goals_are_read_as_they_are_meant() {
        assert_eq!(
            (AtMost(0.05).text(), AtLeast(1.2).text()),
            ("≤ 1/20".to_owned(), "≥ 1.2".to_owned())
        );
        assert_eq!(
            (AtMost(1.0 / 15.0).text(), AtMost(2.0 / 3.0).text()),
            ("≤ 1/15".to_owned(), "≤ 0.67".to_owned())
        );
        assert_eq!(AtLeast(3.0).is_reached(300.0, Some(3.0)), Some(true));
        assert_eq!(AtLeast(3.0).is_reached(300.0, Some(2.9)), Some(false));
        assert_eq!(AtMost(0.25).is_reached(1.0, Some(0.2)), Some(true));
        assert_eq!(AtMost(0.25).is_reached(1.0, None), None);
        assert_eq!(Below(20.0).is_reached(21.0, Some(0.1)), Some(false));
        assert_eq!(Goal::None.is_reached(1.0, Some(1.0)), None);
    }
}
