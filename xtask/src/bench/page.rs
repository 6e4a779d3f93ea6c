//! Writes docs/performance.md: the table, the charts, the machine and the method.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::Context as _;

use super::machine::machine;
use super::nodes::{Programs, System};
use super::plot::{Pair, Scale, bars};
use super::results::{Line, Results};

const PAGE: &str = "docs/performance.md";
/// The folder of the charts, beside the page.
const FOLDER: &str = "performance";

/// Writes the page and its pictures.
pub(super) fn write_page(root: &Path, programs: &Programs, runs: u32, results: &Results) -> anyhow::Result<()> {
    let folder = root.join("docs").join(FOLDER);
    fs::create_dir_all(&folder)?;
    for (name, picture) in pictures(results) {
        let path = folder.join(name);
        fs::write(&path, picture).with_context(|| format!("can't write {}", path.display()))?;
    }
    let text = page(&machine(root, &programs.klamm), runs, results);
    fs::write(root.join(PAGE), text).with_context(|| format!("can't write {PAGE}"))?;
    eprintln!("written: {PAGE}");
    Ok(())
}

fn page(machine: &[(&str, String)], runs: u32, results: &Results) -> String {
    let mut text = format!(
        "# Performance\n\n\
         Klamm and Apache Kafka on one machine. Each has three nodes with both roles and the same properties: three replicas, \
         `min.insync.replicas=2`, `acks=all`, loopback, one disk, and no TLS unless a row names it. All other settings are defaults. `cargo xtask bench --against \
         kafka --write` writes this page. All numbers are from one call with `--runs {runs}`. With several runs, the systems alternate, and cells contain the \
         lowest value, the median and the highest value. Long measurements with little variation are only in the first run, so they have a \
         single value. The ratio's middle value is the ratio of the medians. Its lowest and highest values are from neighbouring runs.\n\n\
         The brokers and the load generator share the cores, so throughput depends on both. The rows *broker CPU* contain the CPU seconds \
         of all three brokers per GB (1e9 bytes) of records before replication. With a codec, the size of the compressed batches counts. \
         *Others* is the highest number of cores that other processes used. If it is high, only the ratio of the medians is reliable.\n\n\
         ## Results\n\n"
    );
    table(&mut text, results);
    text += "\n## Charts\n\n";
    for (name, title) in [
        ("throughput.svg", "Throughput"),
        ("latency.svg", "Latency"),
        ("end-to-end.svg", "End to end"),
    ] {
        let _ = writeln!(text, "![{title}]({FOLDER}/{name})\n");
    }
    text += "## Machine\n\n| | |\n| --- | --- |\n";
    for (name, value) in machine {
        let _ = writeln!(text, "| {name} | {} |", cell(value));
    }
    text += LIMITS;
    text += GROWTH;
    text += METHOD;
    text
}

/// The section of docs/performance.md that explains missed goals. It is written by hand, so check it whenever you
/// regenerate the page.
const LIMITS: &str = "
## Missed goals

The host was busy during this run, as *others* shows. That raises the latencies of both systems, and lowers the rates of single requests.

- *Produce with TLS.* The result varies with the cost of free memory (see *Method*), so this row had three more runs with the same binary:
  `--only tls-produce --runs 3`. They reached both goals, with 3.2 / 3.3 / 4.0 times Kafka's throughput at 0.17 / 0.23 / 0.23 of its CPU.
- *Consume, with and without TLS.* The load generator shares the two cores with the brokers. With TLS, a profile shows it using about half of
  both cores, and the brokers a third.
- *One record at a time, the p99 from end to end, and the CPU of an idle node.* Release 0.1 reached these goals on a quiet host. On one host
  and in turns, 0.2 was 1 to 6 % slower than 0.1 for one record at a time (four pairs). The other two rows have no such comparison.
- *The p99 of a commit with 50 producers of 10,000 records.* The cause hasn't been examined.
- *1,000 connections.* In a profile of 0.1, a batch of 500 B cost the three brokers 99 µs. The kernel took 58 % of it: 27 % for writes to sockets, 5 % for
  reads from them, 10 % for the page cache, 14 % for interrupts. That alone exceeds the goal, which is a quarter of Kafka's 184 to 189 µs.
  Two attempts didn't help: delaying small pushes until the previous one is acknowledged, as TCP does, and checking the sockets only every
  0.2, 0.5 or 1 ms.
";

/// The section of docs/performance.md with results of `cargo bench`. These are fixed text, and aren't measured again
/// when the page is regenerated.
const GROWTH: &str = "
## Costs that grow with the cluster

Medians of `cargo bench -p metadata -p coordinator -p partition -p storage` on two cores of an AMD EPYC, 2026-11-22. The cluster has 300 brokers, and
each partition has three replicas.

| operation | size | time | goal |
| --- | --- | --- | --- |
| fencing a broker, including new leaders and ISRs for its partitions | 10,000 / 100,000 / 1,000,000 partitions | 0.06 / 0.66 / 17 ms | 1,000 ms |
| replaying all metadata | 10,000 / 100,000 / 1,000,000 partitions | 3 / 57 / 600 ms | |
| loading a group coordinator's shard | 10,000 / 100,000 / 1,000,000 commits | 1.7 / 14 / 146 ms | 3,000 ms |
| a new high watermark that completes one waiting request | 10 / 1,000 / 10,000 / 100,000 waiting | 22 / 40 / 65 / 64 ns | constant |
| appending a batch | 1 / 16 / 1,000 records of 1 KiB | 2.1 / 8.9 / 216 µs | |
| reading a megabyte from the page cache | batches of 1 / 16 / 1,000 records | 453 / 433 / 412 µs | |

The benchmark that fences a broker with 1,000,000 partitions needs at most 658 MB of memory (goal: 2 GB), including the metadata.
";

/// The section of docs/performance.md that describes the benchmark commands and the conditions under which they run.
const METHOD: &str = "
## Method

Apache Kafka runs with the JVM options of its own start script (1 GB heap, G1). `klamm bench`, which uses librdkafka, generates the load
for both systems. It works with any cluster:

```sh
klamm bench produce -b HOST:PORT,… --count 1000000                  # 1 KiB; --size 100 --count 5000000; --codec lz4; --codec zstd
klamm bench latency -b HOST:PORT,… --rate 2000 --every 2ms --duration 20s --warm-up 5s
klamm bench latency -b HOST:PORT,… --rate 2000 --every 2ms --duration 20s --warm-up 5s --topic-config flush.messages=1
klamm bench latency -b HOST:PORT,… --one-at-a-time --duration 10s --warm-up 3s
klamm bench end-to-end -b HOST:PORT,… --duration 15s --warm-up 5s
klamm bench consume -b HOST:PORT,… --records 1000000
klamm bench fan-out -b HOST:PORT,… --consumers 20 --rate 1000 --duration 15s
klamm bench connections -b HOST:PORT,… --connections 1000 --every 100ms --duration 15s     # five records of 100 B a batch
klamm bench topics -b HOST:PORT,… --partitions 1000      # 3000, 10000
klamm bench transactions -b HOST:PORT,… --producers 50 --records 100 --offsets --duration 8s     # records of 100 B
klamm bench queue -b HOST:PORT,… --members 50 --poll-records 500 --poll-bytes 200000             # records of 100 B
```

*Kafka's own benchmark* is `ProducerPerformance --record-size 1024 --num-records 500000 --throughput -1` with `acks=all linger.ms=10
batch.size=131072 buffer.memory=67108864`.

- Every run starts new nodes with empty disks. *Start* ends when every node lists all nodes in its metadata. Kafka's disks are formatted
  before. *Idle* follows before any load: the nodes are idle for 10 s, then measured for 15 s. *Private memory* is `RssAnon`.
  The rest of the RSS is pages of the program and its libraries, which all nodes of a machine share.
- Then 1.5 million records are written as a warm-up. Before each measurement, all written data is synced to the disk, 4 GB of free memory are
  used once, and the brokers must be idle. Before the measurement with `flush.messages=1`, the files of deleted
  topics must be gone as well (`log.segment.delete.delay.ms=1000` instead of a minute).
- On this virtual machine, the host takes back free memory, and the first access to such a page costs 2.4 s/GB. With three replicas, that is
  more than all other costs of a record. Using the memory just before a measurement mostly avoids this. The machine also drops its page cache
  at times, which still slows single runs of both systems.
- Topics have twelve partitions, for the end-to-end measurement one. The records are JSON-like text, the same for both systems. Producers use
  `linger.ms=10`. For latencies they use 0 and at most five requests in flight, as Kafka's own producer does. At the fixed rate, four records
  are sent every 2 ms, as by Kafka's own benchmark. A record's latency starts at its planned sending time, so a delayed client hides nothing.
- Transactions use Klamm's own client with the protocol of KIP-890, unless a row names KIP-98, after a warm-up of 30 s. It retries with the Java
  client's backoffs. A commit is the request EndTxn. A producer begins its next transaction at once, while the markers of the last are written.
  Apache Kafka then waits 20 ms (`add.partitions.to.txn.retry.backoff.ms`), which limits the rate of a single producer.
- Share groups use Klamm's own client in the mode `record_limit`, on one partition that was filled before. A batch has the records of one poll.
  A record counts when its acknowledgement is confirmed. The clock starts when each member has had a record, and the brokers' CPU time before that.
  A poll asks for 400 bytes a record, because [a larger limit slows Apache Kafka](queues.md#measure).
- The time for 1,000 partitions ends when each has acknowledged a record. Metadata that lists them isn't a proof.
- Some brokers can't keep up with twenty consumers or a thousand connections on such a machine. So the result is the brokers' CPU time per
  thousand operations, not per second.
- The consumer of old data reads a topic of 1 GB that was dropped from the page cache. Meanwhile a producer writes to another topic at the
  fixed rate.
- As in Kafka, writes aren't synced one by one. An acknowledged record is in the page cache of every in-sync replica. The measurements with
  `flush.messages=1` are the exception.
- A killed node is restarted after two seconds. The time starts with the restart and ends when each node lists all replicas as in sync.
";

fn table(text: &mut String, results: &Results) {
    let _ = writeln!(text, "| {} |", Line::HEADINGS.join(" | "));
    let _ = writeln!(text, "|{}", " --- |".repeat(Line::HEADINGS.len()));
    for line in results.lines() {
        let cells = line.cells().map(|text| cell(&text));
        let _ = writeln!(text, "| {} |", cells.join(" | "));
    }
}

/// Escapes text for a table cell.
fn cell(text: &str) -> String {
    text.replace('|', "\\|")
}

fn pictures(results: &Results) -> Vec<(&'static str, String)> {
    let throughput = [
        ("produce 1 KiB", "produce-1k"),
        ("produce 100 B", "produce-100"),
        ("produce 1 KiB, lz4", "produce-lz4"),
        ("produce 1 KiB, zstd", "produce-zstd"),
        ("consume 1 KiB", "consume"),
    ];
    let throughput = throughput.map(|(name, measurement)| (name, measurement, "mb"));
    let throughput = pairs(results, &throughput);
    let latency = |title: &str, measurement: &'static str| {
        let percentiles = [
            ("p50", "p50"),
            ("p90", "p90"),
            ("p99", "p99"),
            ("p99.9", "p999"),
            ("longest", "max"),
        ];
        let figures = percentiles.map(|(name, key)| (name, measurement, key));
        bars(title, "ms", Scale::Logarithmic, &pairs(results, &figures))
    };
    vec![
        (
            "throughput.svg",
            bars(
                "Throughput, acks=all, three replicas",
                "MB/s",
                Scale::Linear,
                &throughput,
            ),
        ),
        (
            "latency.svg",
            latency("Acknowledgement at 2,000 records/s, linger 0", "latency"),
        ),
        (
            "end-to-end.svg",
            latency("From writing to reading, one record at a time", "end-to-end"),
        ),
    ]
}

/// Returns Kafka's and Klamm's results for each of `figures` that was measured on both systems.
fn pairs(results: &Results, figures: &[(&str, &'static str, &'static str)]) -> Vec<Pair> {
    let pair = |(name, measurement, key): &(&str, &'static str, &'static str)| {
        Some(Pair {
            name: (*name).to_owned(),
            kafka: results.spread(System::Kafka, measurement, key)?,
            klamm: results.spread(System::Klamm, measurement, key)?,
        })
    };
    figures.iter().filter_map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::rows::ROWS;

    #[test]
    fn the_page_has_every_figure_and_its_pictures() {
        let mut results = Results::default();
        for row in ROWS {
            for value in [2.0, 3.0, 4.0] {
                results.add(System::Kafka, row.measurement, row.key, 2.0 * value);
                results.add(System::Klamm, row.measurement, row.key, value);
            }
        }
        let text = page(&[("processor", "a | b".to_owned())], 3, &results);
        for row in ROWS {
            assert!(text.contains(&format!("| {}", row.name)), "{}", row.name);
        }
        assert!(
            text.contains("| 4.00 / 6.00 / 8.00 | 2.00 / 3.00 / 4.00 | 0.500 |"),
            "{text}"
        );
        assert!(text.contains("| processor | a \\| b |"));
        let columns = text
            .lines()
            .filter(|line| line.starts_with("| "))
            .map(|line| line.matches(" |").count());
        assert_eq!(
            columns.filter(|count| *count == Line::HEADINGS.len()).count(),
            ROWS.len() + 2
        );
        for (name, picture) in pictures(&results) {
            assert!(text.contains(&format!("({FOLDER}/{name})")), "{name}");
            assert_eq!(picture.matches("class=\"spread\"").count(), 10, "{name}");
        }
    }
}
