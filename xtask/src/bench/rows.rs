//! All figures of the benchmark, in the order of the terminal's table.

/// The definition of a metric, which is one measured quantity and one row of the result table.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Row {
    /// The name of its measurement, for `--only`.
    pub(super) measurement: &'static str,
    /// The key in the measurement's results.
    pub(super) key: &'static str,
    /// The name in the table, with the unit.
    pub(super) name: &'static str,
}

const fn row(measurement: &'static str, key: &'static str, name: &'static str) -> Row {
    Row { measurement, key, name }
}

/// All metrics of the benchmark.
#[rustfmt::skip]
pub(super) const ROWS: &[Row] = &[
    row("start-one", "seconds", "start of one node with an empty disk, s"),
    row("start-three", "seconds", "start of three nodes with empty disks, s"),
    row("start-three", "cpu", "the same: broker CPU, s"),
    row("start-three", "private", "the same, then idle: private memory of the largest node, MB"),
    row("start-three", "rss", "the same: RSS of the largest node, MB"),
    row("idle", "private", "idle: private memory of the largest node, MB"),
    row("idle", "rss", "idle: RSS of the largest node, MB"),
    row("idle", "cpu", "idle: CPU of a node, % of a core"),
    row("produce-1k", "mb", "produce 1 KiB, MB/s"),
    row("produce-1k", "cpu", "the same: broker CPU, s/GB"),
    row("produce-1k", "client", "the same: client CPU, s/GB"),
    row("produce-1k", "rss", "the same: RSS of the largest node, at most, MB"),
    row("produce-100", "mb", "produce 100 B, MB/s"),
    row("produce-100", "cpu", "the same: broker CPU, s/GB"),
    row("produce-100", "client", "the same: client CPU, s/GB"),
    row("produce-java", "mb", "produce 1 KiB with Kafka's own benchmark, MB/s"),
    row("produce-java", "cpu", "the same: broker CPU, s/GB"),
    row("produce-java", "client", "the same: client CPU, s/GB"),
    row("produce-lz4", "mb", "produce 1 KiB, lz4, MB/s"),
    row("produce-lz4", "cpu", "the same: broker CPU, s/GB"),
    row("produce-zstd", "mb", "produce 1 KiB, zstd, MB/s"),
    row("produce-zstd", "cpu", "the same: broker CPU, s/GB"),
    row("latency", "p50", "produce at 2,000 records/s, linger 0: p50, ms"),
    row("latency", "p90", "the same: p90, ms"),
    row("latency", "p99", "the same: p99, ms"),
    row("latency", "p999", "the same: p99.9, ms"),
    row("latency", "max", "the same: maximum, ms"),
    row("latency", "cpu", "the same: CPU of all brokers, % of a core"),
    row("latency-synced", "p50", "the same with flush.messages=1: p50, ms"),
    row("latency-synced", "p99", "the same: p99, ms"),
    row("latency-synced", "p999", "the same: p99.9, ms"),
    row("latency-synced", "cpu", "the same: CPU of all brokers, % of a core"),
    row("latency-keys-12", "p50", "1,000 records/s over 12 partitions: p50, ms"),
    row("latency-keys-12", "cpu", "the same: CPU of all brokers, % of a core"),
    row("latency-keys-500", "p50", "1,000 records/s over 500 partitions: p50, ms"),
    row("latency-keys-500", "cpu", "the same: CPU of all brokers, % of a core"),
    row("latency-keys-synced-12", "p50", "5,000 records/s with flush.messages=1 over 12 partitions: p50, ms"),
    row("latency-keys-synced-12", "cpu", "the same: CPU of all brokers, % of a core"),
    row("latency-keys-synced-500", "p50", "5,000 records/s with flush.messages=1 over 500 partitions: p50, ms"),
    row("latency-keys-synced-500", "cpu", "the same: CPU of all brokers, % of a core"),
    row("latency-java-12", "p50", "Java, 1,000 records/s over 12 partitions: p50, ms"),
    row("latency-java-12", "cpu", "the same: CPU of all brokers, % of a core"),
    row("latency-java-500", "p50", "Java, 1,000 records/s over 500 partitions: p50, ms"),
    row("latency-java-500", "cpu", "the same: CPU of all brokers, % of a core"),
    row("latency-java-synced-12", "p50", "Java, 5,000 records/s with flush.messages=1 over 12 partitions: p50, ms"),
    row("latency-java-synced-12", "cpu", "the same: CPU of all brokers, % of a core"),
    row("latency-java-synced-500", "p50", "Java, 5,000 records/s with flush.messages=1 over 500 partitions: p50, ms"),
    row("latency-java-synced-500", "cpu", "the same: CPU of all brokers, % of a core"),
    row("one-at-a-time", "rate", "one record at a time, records/s"),
    row("end-to-end", "p50", "end to end, one at a time: p50, ms"),
    row("end-to-end", "p90", "the same: p90, ms"),
    row("end-to-end", "p99", "the same: p99, ms"),
    row("end-to-end", "p999", "the same: p99.9, ms"),
    row("end-to-end", "max", "the same: maximum, ms"),
    row("consume", "mb", "consume 1 KiB from the page cache, MB/s"),
    row("consume", "cpu", "the same: broker CPU, s/GB"),
    row("prepared", "mb", "produce prepared batches, MB/s"),
    row("prepared", "cpu", "the same: broker CPU, s/GB"),
    row("prepared", "both", "the same: CPU with the client, s/GB"),
    row("prepared-zstd", "mb", "produce prepared batches, zstd, MB/s"),
    row("prepared-zstd", "cpu", "the same: broker CPU, s/GB"),
    row("prepared-zstd", "both", "the same: CPU with the client, s/GB"),
    row("discard", "mb", "fetch and discard, MB/s"),
    row("discard", "cpu", "the same: broker CPU, s/GB"),
    row("discard", "both", "the same: CPU with the client, s/GB"),
    row("discard-10", "mb", "ten readers of one backlog fetch and discard, MB/s of all"),
    row("discard-10", "cpu", "the same: broker CPU, s/GB"),
    row("fetch-session", "cpu", "fetch sessions of 1,000 partitions, ten of them active: broker CPU, µs per fetch"),
    row("machine", "produce-mb", "the copies of produce without brokers, MB/s"),
    row("machine", "produce-cpu", "the same: CPU, s/GB"),
    row("machine", "consume-mb", "the copies of consume without brokers, MB/s"),
    row("machine", "consume-cpu", "the same: CPU, s/GB"),
    row("machine", "disk-mb", "three plain writers that sync, MB/s of each"),
    row("machine", "disk-cpu", "the same: CPU, s/GB"),
    row("cores-1-zstd", "mb", "one node on one core, prepared batches, zstd, MB/s"),
    row("cores-1-zstd", "cpu", "the same: broker CPU, s/GB"),
    row("cores-2-zstd", "mb", "one node on two cores, prepared batches, zstd, MB/s"),
    row("cores-2-zstd", "cpu", "the same: broker CPU, s/GB"),
    row("cores-1-small", "mb", "one node on one core, one record a request, MB/s"),
    row("cores-1-small", "cpu", "the same: broker CPU, s/GB"),
    row("cores-2-small", "mb", "one node on two cores, one record a request, MB/s"),
    row("cores-2-small", "cpu", "the same: broker CPU, s/GB"),
    row("fan-out", "cpu", "20 consumers at the end of a topic, 1,000 records/s: broker CPU, ms per 1,000 read"),
    row("fan-out", "p50", "the same, end to end: p50, ms"),
    row("fan-out", "p99", "the same: p99, ms"),
    row("connections", "cpu", "1,000 connections, a small batch each every 100 ms: broker CPU, ms per 1,000 batches"),
    row("connections", "rate", "the same, batches/s"),
    row("connections", "p50", "the same: p50, ms"),
    row("connections", "p99", "the same: p99, ms"),
    row("txn-1", "rate", "transactions of 1 record, one producer, per second"),
    row("txn-1", "cpu", "the same: broker CPU, ms per transaction"),
    row("txn-1", "p99", "the same: p99 of a commit, ms"),
    row("txn-100-offsets", "rate", "transactions of 100 records and an offset, one producer, per second"),
    row("txn-100-offsets", "cpu", "the same: broker CPU, ms per transaction"),
    row("txn-100-offsets", "p99", "the same: p99 of a commit, ms"),
    row("txn-10000", "rate", "transactions of 10,000 records, one producer, per second"),
    row("txn-10000", "cpu", "the same: broker CPU, ms per transaction"),
    row("txn-10000", "p99", "the same: p99 of a commit, ms"),
    row("txn-50x1", "rate", "transactions of 1 record, 50 producers, per second"),
    row("txn-50x1", "cpu", "the same: broker CPU, ms per transaction"),
    row("txn-50x1", "p99", "the same: p99 of a commit, ms"),
    row("txn-50x100-offsets", "rate", "transactions of 100 records and an offset, 50 producers, per second"),
    row("txn-50x100-offsets", "cpu", "the same: broker CPU, ms per transaction"),
    row("txn-50x100-offsets", "p99", "the same: p99 of a commit, ms"),
    row("txn-50x100-kip98", "rate", "transactions of 100 records and an offset, 50 producers, KIP-98, per second"),
    row("txn-50x100-kip98", "cpu", "the same: broker CPU, ms per transaction"),
    row("txn-50x100-kip98", "p99", "the same: p99 of a commit, ms"),
    row("txn-50x10000", "rate", "transactions of 10,000 records, 50 producers, per second"),
    row("txn-50x10000", "cpu", "the same: broker CPU, ms per transaction"),
    row("txn-50x10000", "p99", "the same: p99 of a commit, ms"),
    row("txn-50x10000", "rss", "the same: RSS of the largest node, at most, MB"),
    row("commits-50", "rate", "offset commits of 50 groups, per second"),
    row("commits-50", "cpu", "the same: broker CPU, ms per 1,000 commits"),
    row("commits-50", "p99", "the same: p99, ms"),
    row("queue-1x1", "rate", "share group on one partition, 1 record a poll, one member, acknowledged records/s"),
    row("queue-1x1", "cpu", "the same: broker CPU, ms per 1,000 records"),
    row("queue-1x500", "rate", "share group on one partition, 500 records a poll, one member, acknowledged records/s"),
    row("queue-1x500", "cpu", "the same: broker CPU, ms per 1,000 records"),
    row("queue-50x1", "rate", "share group on one partition, 1 record a poll, 50 members, acknowledged records/s"),
    row("queue-50x1", "cpu", "the same: broker CPU, ms per 1,000 records"),
    row("queue-50x500", "rate", "share group on one partition, 500 records a poll, 50 members, acknowledged records/s"),
    row("queue-50x500", "cpu", "the same: broker CPU, ms per 1,000 records"),
    row("order-work", "rate", "ordered share group, one partition, 1,000 keys, 50 members, 10 ms a record, records/s"),
    row("order-work", "consumers", "the same with a consumer group, records/s"),
    row("order-work", "times", "the share group, relative to the consumer group"),
    row("order-no-work", "rate", "ordered share group, one partition, 1,000 keys, 50 members, no work, records/s"),
    row("order-no-work", "cpu", "the same: broker CPU, ms per 1,000 records"),
    row("order-one-key", "rate", "ordered share group, one key, one member, no work, records/s"),
    row("order-one-key", "cpu", "the same: broker CPU, ms per 1,000 records"),
    row("order-stuck", "rate", "ordered share group, a million records pass a stuck one, records/s"),
    row("order-stuck", "rss", "the same: RSS of the largest node, at most, MB"),
    row("order-stuck", "rss-tenth", "the same for a tenth of the records, MB"),
    row("order-handover", "seconds", "ordered share group, 50 members: pause at a planned change of leader, s"),
    row("catch-up", "times", "producers while a consumer reads from the disk: p99, relative to p99 alone"),
    row("catch-up", "p99", "the same: p99, ms"),
    row("catch-up", "mb", "the same: consumer, MB/s"),
    row("disk", "bytes", "disk space of 100 B records, relative to their size × 3"),
    row("topics", "seconds", "1,000 partitions, until each has acknowledged a record, s"),
    row("topics", "cpu", "the same: broker CPU, s"),
    row("topics", "rss", "the same: RSS of the largest node, at most, MB"),
    row("topics-3000", "seconds", "3,000 partitions, until each has acknowledged a record, s"),
    row("topics-10000", "seconds", "10,000 partitions, until each has acknowledged a record, s"),
    row("topics-10000", "rss", "the same: RSS of the largest node, at most, MB"),
    row("restart-one", "seconds", "restart of a node after a kill at 2,000 records/s, until all replicas are in sync, s"),
    row("restart-all", "seconds", "restart of all nodes after a kill with 5 GB, until all replicas are in sync, s"),
    row("many", "rest", "3,000 new partitions, until the nodes are idle, s"),
    row("many", "seconds", "start of three nodes with 3,000 partitions, until all replicas are in sync, s"),
    row("many", "rss", "the same: RSS of the largest node, MB"),
    row("tls-idle", "private", "with TLS, idle: private memory of the largest node, MB"),
    row("tls-idle", "rss", "the same: RSS of the largest node, MB"),
    row("tls-idle", "cpu", "the same: CPU of a node, % of a core"),
    row("tls-produce", "mb", "with TLS and 1,000 ACLs, produce 1 KiB, MB/s"),
    row("tls-produce", "cpu", "the same: broker CPU, s/GB"),
    row("tls-produce", "client", "the same: client CPU, s/GB"),
    row("tls-latency", "p50", "with TLS and 1,000 ACLs, produce at 2,000 records/s: p50, ms"),
    row("tls-latency", "p99", "the same: p99, ms"),
    row("tls-consume", "mb", "with TLS and 1,000 ACLs, consume 1 KiB, MB/s"),
    row("tls-consume", "cpu", "the same: broker CPU, s/GB"),
];

/// The names of all measurements in order, without duplicates.
pub(super) fn measurements() -> Vec<&'static str> {
    let mut names: Vec<&'static str> = ROWS.iter().map(|row| row.measurement).collect();
    names.dedup();
    names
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
}
