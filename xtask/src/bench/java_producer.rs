//! The measurements with Kafka's own benchmark as the load generator.

use anyhow::Context as _;
use serde_json::json;

use super::loaded::{Loaded, PARTITIONS, number};
use super::results::Figures;
use super::throughput::speed;

/// The main class of Kafka's own producer benchmark, and the number of records that it sends. This load generator uses
/// most of the machine's CPU time.
const JAVA_PRODUCER: &str = "org.apache.kafka.tools.ProducerPerformance";
const JAVA_RECORDS: u64 = 500_000;
/// At a fixed rate, the client's new JVM warms up for this time, and is then measured as long.
const JAVA_SECONDS: u64 = 5;

impl Loaded<'_> {
    /// Sends `rate` records a second to the topic's partitions in turn. The tool reports whole milliseconds.
    pub(super) fn latency_java(&self, topic: &str, rate: u64) -> anyhow::Result<Figures> {
        let warm_up = self.session.scaled(rate * JAVA_SECONDS);
        let count = 2 * warm_up;
        let arguments = format!(
            "--topic {topic} --num-records {count} --warmup-records {warm_up} --record-size 1024 --throughput {rate} \
             --bootstrap-server {} --command-property acks=all linger.ms=0 \
             partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner",
            self.nodes.bootstrap()
        );
        let run = || {
            let text = self.session.programs.kafka_tool(JAVA_PRODUCER, &arguments)?;
            Ok(json!({ "p50": last_figure(&text, "ms 50th")? }))
        };
        self.measured(run, |result, cost| {
            vec![
                ("p50", number(result, "p50")),
                ("cpu", 100.0 * cost.broker_cpu * rate as f64 / count as f64),
            ]
        })
    }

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
                Ok(json!({ "recordsPerSecond": last_figure(&text, "records/sec")? }))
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

/// The last figure with this unit, in lines of this form: `500000 records sent, 57857.1 records/sec (56.50 MB/sec), …`.
fn last_figure(text: &str, unit: &str) -> anyhow::Result<f64> {
    let number = text
        .rsplit_once(unit)
        .and_then(|(before, _)| before.split_whitespace().next_back());
    let number = number.with_context(|| format!("there is no {unit} in the output: {text}"))?;
    Ok(number.parse()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_is_that_of_the_whole_run() {
        let text = "1000 records sent, 200.0 records/sec (0.20 MB/sec), 5.0 ms avg latency\n\
                    500000 records sent, 57857.1 records/sec (56.50 MB/sec), 80.0 ms avg latency, 1 ms 50th\n";
        assert_eq!(last_figure(text, "records/sec").unwrap(), 57_857.1);
        assert_eq!(last_figure(text, "ms 50th").unwrap(), 1.0);
        assert!(last_figure("no", "records/sec").is_err());
    }
}
