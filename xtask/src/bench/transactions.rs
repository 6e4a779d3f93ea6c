//! The measurements of transactions, on running nodes.

use serde_json::Value;

use super::loads::{Loaded, number};
use super::nodes::Nodes;
use super::results::Results;
use super::session::{MB, NODES, Session};

/// The name of each measurement, and the options that it passes to `klamm bench transactions`.
const LOADS: [(&str, &str); 7] = [
    ("txn-1", "--records 1"),
    ("txn-100-offsets", "--records 100 --offsets"),
    ("txn-10000", "--records 10000"),
    ("txn-50x1", "--producers 50 --records 1"),
    ("txn-50x100-offsets", "--producers 50 --records 100 --offsets"),
    (
        "txn-50x100-kip98",
        "--producers 50 --records 100 --offsets --protocol 1",
    ),
    ("txn-50x10000", "--producers 50 --records 10000"),
];
/// The options and the duration in seconds of each warm-up. The warm-ups create the internal topics, and let the JVM
/// compile Kafka's code for both transaction protocols.
const WARM_UP: [(&str, u64); 2] = [
    ("--producers 50 --offsets --protocol 1", 10),
    ("--producers 50 --offsets", 20),
];
/// A measurement ends after `SECONDS` seconds or `RECORDS` records (1 GB), whichever comes first.
const SECONDS: u64 = 8;
const RECORDS: u64 = 10_000_000;

impl Session<'_> {
    /// Measures transactions on separate nodes. The internal topics of transactions would otherwise add partitions and
    /// memory to the other measurements.
    pub(super) fn transactions(&self, results: &mut Results) -> anyhow::Result<()> {
        let wanted: Vec<_> = LOADS.into_iter().filter(|(name, _)| self.wants(name)).collect();
        if wanted.is_empty() {
            return Ok(());
        }
        let mut nodes = Nodes::prepare(self.programs, self.system, &self.folder.join("transactions"), NODES)?;
        nodes.start(0)?;
        self.loaded(&nodes).transactions(wanted, results)?;
        nodes.wipe()
    }
}

impl Loaded<'_> {
    fn transactions(&self, wanted: Vec<(&'static str, &str)>, results: &mut Results) -> anyhow::Result<()> {
        self.on_topic("transactions", |topic| {
            for (options, seconds) in WARM_UP {
                self.transact(topic, options, seconds)?;
            }
            for (name, options) in wanted {
                let run = || self.transact(topic, options, SECONDS);
                self.measured(name, results, run, |result, cost| {
                    // The measured CPU time includes each producer's first transaction, but the reported `transactions`
                    // count doesn't. So add one transaction per producer.
                    let all = number(result, "transactions") + number(result, "producers");
                    vec![
                        ("rate", number(result, "transactionsPerSecond")),
                        ("cpu", cost.broker_cpu / all * 1e3),
                        ("p99", number(&result["commitMs"], "p99")),
                        ("rss", cost.rss / MB),
                    ]
                })?;
            }
            Ok(())
        })
    }

    fn transact(&self, topic: &str, options: &str, seconds: u64) -> anyhow::Result<Value> {
        let (duration, count) = (self.session.seconds(seconds), self.session.scaled(RECORDS));
        self.bench(&format!(
            "transactions --topic {topic} --duration {duration} --count {count} {options}"
        ))
    }
}
