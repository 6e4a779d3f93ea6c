//! The measurements of transactions and offset commits, on running nodes.

use super::loaded::{LITTLE_MEMORY, Loaded, PARTITIONS, number};
use super::results::Figures;
use super::session::MB;
use super::throughput::WRITE_MEMORY;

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
/// The load that creates the internal topics, and gives a JVM many small transactions to compile its code with.
const WARM_UP: &str = "--producers 50 --records 1";
/// A run ends after `SECONDS` seconds or `RECORDS` records (0.6 GB), whichever comes first.
const SECONDS: f64 = 5.0;
const RECORDS: u64 = 6_000_000;

pub(super) fn measure(loaded: &Loaded<'_>) -> anyhow::Result<()> {
    if LOADS.iter().any(|(name, _)| loaded.session.wants(name)) {
        loaded.warm_up(2, || loaded.transact(WARM_UP))?;
    }
    for (name, options) in LOADS {
        loaded.session.attempt(name, |name| {
            loaded.repeat_warm(name, WRITE_MEMORY, || loaded.transact(options))
        });
    }
    loaded.session.attempt("commits-50", |name| {
        loaded.repeat_warm(name, LITTLE_MEMORY, || loaded.commit_offsets())
    });
    Ok(())
}

impl Loaded<'_> {
    fn commit_offsets(&self) -> anyhow::Result<Figures> {
        self.on_topic(1, |topic| {
            let arguments = format!(
                "commits --topic {topic} --groups 50 --duration {}",
                self.session.seconds(SECONDS)
            );
            self.measured(
                || self.bench(&arguments),
                |result, cost| {
                    vec![
                        ("rate", number(result, "commitsPerSecond")),
                        ("cpu", cost.broker_cpu / number(result, "commits") * 1e6),
                        ("p99", number(&result["latencyMs"], "p99")),
                    ]
                },
            )
        })
    }

    /// One run, on a new topic.
    fn transact(&self, options: &str) -> anyhow::Result<Figures> {
        let (duration, count) = (self.session.seconds(SECONDS), self.session.scaled(RECORDS));
        self.on_topic(PARTITIONS, |topic| {
            let arguments = format!("transactions --topic {topic} --duration {duration} --count {count} {options}");
            let run = || self.bench(&arguments);
            self.measured(run, |result, cost| {
                // The measured CPU time includes each producer's first transaction, but the reported `transactions`
                // count doesn't. So add one transaction per producer.
                let all = number(result, "transactions") + number(result, "producers");
                vec![
                    ("rate", number(result, "transactionsPerSecond")),
                    ("cpu", cost.broker_cpu / all * 1e3),
                    ("p99", number(&result["commitMs"], "p99")),
                    ("rss", cost.rss / MB),
                ]
            })
        })
    }
}
