//! The measurements of share groups, on running nodes.

use super::loaded::{LITTLE_MEMORY, Loaded, number};
use super::results::Figures;
use super::session::Session;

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
const SECONDS: f64 = 10.0;

const fn load(name: &'static str, members: u32, poll_records: u32) -> Load {
    Load {
        name,
        members,
        poll_records,
    }
}

/// Measures share groups on separate nodes, because their internal topics would disturb the other measurements.
pub(super) fn measure(session: &Session<'_>) -> anyhow::Result<()> {
    let nodes = session.start("queues")?;
    let loaded = session.loaded(&nodes);
    loaded.warm_up_nodes()?;
    for (poll_records, records) in TOPICS {
        let is_due = |load: &Load| load.poll_records == poll_records && session.wants(load.name);
        if !LOADS.iter().any(is_due) {
            continue;
        }
        // The topic is filled first, so that the brokers' CPU time covers only the share group.
        loaded.on_topic(1, |topic| {
            let queued = BATCHES_QUEUED * poll_records;
            let options =
                format!("--size 100 -X batch.num.messages={poll_records} -X queue.buffering.max.messages={queued}");
            loaded.write(topic, records, &options)?;
            let mut loads = LOADS.into_iter().filter(is_due);
            loads.try_for_each(|load| loaded.repeat_warm(load.name, LITTLE_MEMORY, || loaded.queue(topic, load)))
        })?;
    }
    nodes.wipe()
}

impl Loaded<'_> {
    /// One run, with a new group.
    fn queue(&self, topic: &str, load: Load) -> anyhow::Result<Figures> {
        let arguments = format!(
            "queue --topic {topic} --members {} --poll-records {} --poll-bytes {} --duration {}",
            load.members,
            load.poll_records,
            POLL_BYTES_PER_RECORD * load.poll_records,
            self.session.seconds(SECONDS)
        );
        let run = || self.bench(&arguments);
        self.measured(run, |result, cost| {
            vec![
                ("rate", number(result, "recordsPerSecond")),
                ("cpu", cost.broker_cpu / number(result, "accepted") * 1e6),
            ]
        })
    }
}
