//! The measurements of share groups, on running nodes.

use super::loads::{Loaded, number};
use super::nodes::Nodes;
use super::results::Results;
use super::session::{NODES, Session};

/// A measurement with `klamm bench queue`.
#[derive(Clone, Copy)]
struct Load {
    name: &'static str,
    members: u32,
    poll_records: u32,
}

const LOADS: [Load; 4] = [
    load("queue-1x1", 1, 1),
    load("queue-1x500", 1, 500),
    load("queue-50x1", 50, 1),
    load("queue-50x500", 50, 500),
];
/// The records of a poll, and the number of records of 100 bytes in the topic for such polls.
const TOPICS: [(u32, u64); 2] = [(1, 200_000), (500, 10_000_000)];
/// The producer queues this many batches. Small batches are written slowly, and would time out in a longer queue.
const BATCHES_QUEUED: u32 = 500;
/// A poll asks for this many bytes for each of its records, which covers two or three batches. Apache Kafka reads the
/// header of every batch within the limit, so the clients' default of 50 MiB would measure little else.
const POLL_BYTES_PER_RECORD: u32 = 400;
/// A measurement ends after this time, or when the queue is empty.
const SECONDS: u64 = 10;
/// The duration of the warm-up for each topic. It creates the internal topics, and lets the JVM compile Kafka's code.
const WARM_UP_SECONDS: u64 = 30;

const fn load(name: &'static str, members: u32, poll_records: u32) -> Load {
    Load {
        name,
        members,
        poll_records,
    }
}

impl Session<'_> {
    /// Measures share groups on separate nodes, because their internal topics would disturb the other measurements.
    pub(super) fn queues(&self, results: &mut Results) -> anyhow::Result<()> {
        let wanted: Vec<Load> = LOADS.into_iter().filter(|load| self.wants(load.name)).collect();
        if wanted.is_empty() {
            return Ok(());
        }
        let mut nodes = Nodes::prepare(self.programs, self.system, &self.folder.join("queues"), NODES)?;
        nodes.start(0)?;
        for (poll_records, records) in TOPICS {
            let loads: Vec<&Load> = wanted.iter().filter(|load| load.poll_records == poll_records).collect();
            if !loads.is_empty() {
                self.loaded(&nodes).queues(&loads, poll_records, records, results)?;
            }
        }
        nodes.wipe()
    }
}

impl Loaded<'_> {
    /// Fills a topic first, so that the brokers' CPU time covers only the share group. Each run has a new group.
    fn queues(&self, loads: &[&Load], poll_records: u32, records: u64, results: &mut Results) -> anyhow::Result<()> {
        let name = format!("queue-{poll_records}");
        self.create(&name, "1")?;
        let count = self.session.scaled(records);
        let queued = BATCHES_QUEUED * poll_records;
        self.bench(&format!(
            "produce --topic bench-{name} --size 100 --count {count} -X batch.num.messages={poll_records} \
             -X queue.buffering.max.messages={queued}"
        ))?;
        let poll_bytes = POLL_BYTES_PER_RECORD * poll_records;
        let run = |members: u32, seconds: u64| {
            let duration = self.session.seconds(seconds);
            self.bench(&format!(
                "queue --topic bench-{name} --members {members} --poll-records {poll_records} \
                 --poll-bytes {poll_bytes} --duration {duration}"
            ))
        };
        run(10, WARM_UP_SECONDS)?;
        for load in loads {
            self.measured(
                load.name,
                results,
                || run(load.members, SECONDS),
                |result, cost| {
                    vec![
                        ("rate", number(result, "recordsPerSecond")),
                        ("cpu", cost.broker_cpu / number(result, "accepted") * 1e6),
                    ]
                },
            )?;
        }
        self.delete(&name)
    }
}
