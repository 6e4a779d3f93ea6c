//! The measurement of large fetch sessions in which few partitions get records.
//!
//! It uses a single node, so that a session has all partitions, and replication doesn't hide the cost of the fetches.

use super::loaded::{LITTLE_MEMORY, number};
use super::session::Session;

const PARTITIONS: u64 = 1_000;
/// The rate is so low that each record gets its own fetch. Five fetches share the cost of one write.
const LOAD: &str = "fan-out --fetch-sessions --active 10 --consumers 5 --rate 50";
/// The duration of a run. Opening the sessions is part of the measured cost, and would dominate a short run.
const SECONDS: f64 = 8.0;

pub(super) fn measure(session: &Session<'_>) -> anyhow::Result<()> {
    let mut nodes = session.prepare(session.programs, "fetch-session", 1)?;
    nodes.start(0)?;
    let loaded = session.loaded(&nodes);
    loaded.warm_up_nodes()?;
    let topic = loaded.create(PARTITIONS, "")?;
    // The producer begins with a record in each partition, so all logs exist before the first run.
    loaded.write(&topic, 1, "")?;
    let run = || {
        loaded.bench(&format!(
            "{LOAD} --topic {topic} --duration {}",
            session.seconds(SECONDS)
        ))
    };
    loaded.repeat_warm("fetch-session", LITTLE_MEMORY, || {
        loaded.measured(run, |result, cost| {
            vec![("cpu", cost.broker_cpu / number(result, "fetches") * 1e6)]
        })
    })?;
    nodes.wipe()
}
