//! The measurement with Kafka's own benchmark as the load generator.

use anyhow::Context as _;
use serde_json::json;

use super::loaded::{Loaded, PARTITIONS, number};
use super::results::Figures;
use super::throughput::speed;

/// The main class of Kafka's own producer benchmark, and the number of records that it sends. This load generator uses
/// most of the machine's CPU time.
const JAVA_PRODUCER: &str = "org.apache.kafka.tools.ProducerPerformance";
const JAVA_RECORDS: u64 = 500_000;

impl Loaded<'_> {
    /// Runs Kafka's own benchmark with common settings.
    pub(super) fn produce_java(&self) -> anyhow::Result<Figures> {
        let count = self.session.scaled(JAVA_RECORDS);
        self.on_topic(PARTITIONS, |topic| {
            let run = || {
                let arguments = format!(
                    "--topic {topic} --num-records {count} --record-size 1024 --throughput -1 --bootstrap-server {} \
                     --command-property acks=all linger.ms=10 batch.size=131072 buffer.memory=67108864",
                    self.nodes.bootstrap()
                );
                let text = self.session.programs.kafka_tool(JAVA_PRODUCER, &arguments)?;
                Ok(json!({ "recordsPerSecond": records_per_second(&text)? }))
            };
            self.measured(run, |result, cost| {
                speed(
                    count as f64 * 1024.0,
                    count as f64 / number(result, "recordsPerSecond"),
                    cost,
                )
            })
        })
    }
}

/// The rate in the last line of this form: `500000 records sent, 57857.1 records/sec (56.50 MB/sec), …`.
fn records_per_second(text: &str) -> anyhow::Result<f64> {
    let line = text.lines().rev().find(|line| line.contains("records/sec"));
    let number = line.and_then(|line| line.split(',').nth(1)?.split_whitespace().next());
    let number = number.with_context(|| format!("there is no rate in the output: {text}"))?;
    Ok(number.parse()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_is_that_of_the_whole_run() {
        let text = "1000 records sent, 200.0 records/sec (0.20 MB/sec), 5.0 ms avg latency\n\
                    500000 records sent, 57857.1 records/sec (56.50 MB/sec), 80.0 ms avg latency, 1 ms 50th\n";
        assert_eq!(records_per_second(text).unwrap(), 57_857.1);
        assert!(records_per_second("no").is_err());
    }
}
