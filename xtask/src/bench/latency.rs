//! The measurements of small requests: their latency, their rate and their cost.

use anyhow::anyhow;
use serde_json::{Value, json};

use super::loaded::{LITTLE_MEMORY, Loaded, PARTITIONS, UNSYNCED, json_of, number};
use super::meter::Cost;
use super::results::Figures;
use super::throughput::RECORDS;

/// The load at a fixed rate. Records are sent in small groups, as Kafka's own benchmark sends them.
pub(super) const FIXED_RATE: &str = "latency --rate 2000 --every 2ms";
const SYNCED: &str = "--config flush.messages=1";
const MANY_PARTITIONS: u64 = 500;
/// The duration of a run, and of the client's own warm-up before it.
const SECONDS: f64 = 4.0;
const CLIENT_WARM_UP_SECONDS: f64 = 0.25;
/// The duration of the producer beside a consumer of old data, and alone.
const CATCH_UP_SECONDS: f64 = 2.0;
/// The free memory for the topic that such a consumer reads into the page cache.
const CATCH_UP_MEMORY: u64 = 1 << 30;

pub(super) fn measure(loaded: &Loaded<'_>) {
    let session = loaded.session;
    for (kind, options) in [("", ""), ("unsynced-", UNSYNCED)] {
        session.attempt(&format!("{kind}one-at-a-time"), |name| {
            loaded.latency(name, "latency --one-at-a-time", PARTITIONS, options)
        });
        session.attempt(&format!("{kind}end-to-end"), |name| {
            loaded.latency(name, "end-to-end", 1, options)
        });
    }
    session.attempt("latency", |name| loaded.latency(name, FIXED_RATE, PARTITIONS, ""));
    session.attempt("latency-synced", |name| {
        loaded.latency(name, FIXED_RATE, PARTITIONS, SYNCED)
    });
    scattered(loaded);
    session.attempt("catch-up", |name| {
        loaded.on_topic(PARTITIONS, |old| {
            loaded.write(old, RECORDS, "")?;
            loaded.on_topic(PARTITIONS, |new| {
                loaded.repeat_warm(name, CATCH_UP_MEMORY, || loaded.catch_up(old, new))
            })
        })
    });
    session.attempt("fan-out", |name| loaded.many_clients(name, "read"));
    session.attempt("connections", |name| loaded.many_clients(name, "batches"));
}

/// Each record goes to another partition, as with keys. librdkafka then sends a request for each partition, and Java one
/// for each broker.
fn scattered(loaded: &Loaded<'_>) {
    let session = loaded.session;
    for (kind, rate, options) in [("", 1_000, ""), ("-synced", 5_000, SYNCED)] {
        for partitions in [PARTITIONS, MANY_PARTITIONS] {
            let load = format!("latency --rate {rate} -X sticky.partitioning.linger.ms=0");
            session.attempt(&format!("latency-keys{kind}-{partitions}"), |name| {
                loaded.latency(name, &load, partitions, options)
            });
            if session.programs.has_kafka() {
                session.attempt(&format!("latency-java{kind}-{partitions}"), |name| {
                    let topic = loaded.create(partitions, options)?;
                    loaded.repeat_warm(name, LITTLE_MEMORY, || loaded.latency_java(&topic, rate))?;
                    loaded.delete(&topic)
                });
            }
        }
    }
}

impl Loaded<'_> {
    /// All runs of `load`, on one topic that is created with `topic_options`.
    pub(super) fn latency(&self, name: &str, load: &str, partitions: u64, topic_options: &str) -> anyhow::Result<()> {
        let topic = self.create(partitions, topic_options)?;
        let (duration, warm_up) = (
            self.session.seconds(SECONDS),
            self.session.seconds(CLIENT_WARM_UP_SECONDS),
        );
        let run = || {
            self.bench(&format!(
                "{load} --topic {topic} --duration {duration} --warm-up {warm_up}"
            ))
        };
        let figures = |result: &Value, cost: &Cost| {
            let mut figures = percentiles(result);
            figures.push(("rate", number(result, "recordsPerSecond")));
            figures.push(("cpu", 100.0 * cost.broker_cpu / cost.seconds));
            figures
        };
        self.repeat_warm(name, LITTLE_MEMORY, || self.measured(run, figures))?;
        self.delete(&topic)
    }

    /// All runs of `klamm bench NAME`. Some brokers can't keep up with these loads, so the main figure is their CPU time
    /// per operation. `done` is the result's field that counts the operations.
    fn many_clients(&self, name: &str, done: &str) -> anyhow::Result<()> {
        let duration = self.session.seconds(SECONDS);
        let figures = |result: &Value, cost: &Cost| {
            let mut figures = percentiles(result);
            figures.push(("rate", number(result, done) / number(result, "seconds")));
            figures.push(("cpu", cost.broker_cpu / number(result, done) * 1e6));
            figures
        };
        self.on_topic(PARTITIONS, |topic| {
            let run = || self.bench(&format!("{name} --topic {topic} --duration {duration}"));
            self.repeat_warm(name, LITTLE_MEMORY, || self.measured(run, figures))
        })
    }

    /// Measures the latency of a producer to `new` alone, and then while a consumer reads `old` from the disk.
    fn catch_up(&self, old: &str, new: &str) -> anyhow::Result<Figures> {
        let duration = self.session.seconds(CATCH_UP_SECONDS);
        let write = || {
            self.bench(&format!(
                "{FIXED_RATE} --topic {new} --duration {duration} --warm-up 0s"
            ))
        };
        self.nodes.forget(old)?;
        let run = || {
            let alone = write()?;
            let mut reader = self.command(&format!("bench consume --topic {old}"));
            let reader = std::thread::spawn(move || json_of(&mut reader));
            let beside = write();
            let read = reader.join().map_err(|_| anyhow!("the consumer's thread panicked"))??;
            Ok(json!({ "alone": alone, "beside": beside?, "read": read }))
        };
        self.measured(run, |result, _| {
            let p99 = |run: &str| number(&result[run]["latencyMs"], "p99");
            vec![
                ("times", p99("beside") / p99("alone")),
                ("p99", p99("beside")),
                ("mb", number(&result["read"], "mbPerSecond")),
            ]
        })
    }
}

fn percentiles(result: &Value) -> Figures {
    let keys = ["p50", "p90", "p99", "p999", "max"];
    keys.map(|key| (key, number(&result["latencyMs"], key))).to_vec()
}
