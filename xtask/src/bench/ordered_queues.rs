//! The measurements of share groups that keep the order of each key. Each run has new nodes, and one partition.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::loaded::{Loaded, number};
use super::meter::wait;
use super::results::Figures;
use super::session::{MB, Session};

const ORDERED: &str = "--group-config klamm.share.order=key";
const WORKERS: &str = "--members 50 --work 10ms";
/// A measurement of a rate ends after this time, or when the queue is empty.
const SECONDS: f64 = 10.0;
/// The number of records that pass the stuck one.
const PASSING: u64 = 1_000_000;
/// The workers need at least 8 s for these records, and the leader moves in between. Neither value is scaled.
const HANDOVER_RECORDS: u64 = 40_000;
const HANDOVER_AFTER: Duration = Duration::from_secs(4);

pub(super) fn measure(session: &Session<'_>) -> anyhow::Result<()> {
    let on_backlog = |name: &str, records: u64, keys: u32, run: fn(&Loaded<'_>, &str) -> anyhow::Result<Figures>| {
        session.on_new_nodes(name, |nodes| {
            let loaded = session.loaded(nodes);
            let topic = loaded.create(1, "")?;
            let batches = "--size 100 -X batch.num.messages=500";
            loaded.bench(&format!(
                "produce --topic {topic} --count {records} --keys {keys} {batches}"
            ))?;
            run(&loaded, &topic)
        })
    };
    on_backlog("order-work", session.scaled(200_000), 1_000, with_work)?;
    on_backlog("order-no-work", session.scaled(3_000_000), 1_000, |loaded, topic| {
        without_work(loaded, topic, 50)
    })?;
    on_backlog("order-one-key", session.scaled(100_000), 1, |loaded, topic| {
        without_work(loaded, topic, 1)
    })?;
    on_backlog("order-stuck", session.scaled(PASSING), 1_000, past_a_stuck_record)?;
    on_backlog("order-handover", HANDOVER_RECORDS, 1_000, handover)
}

fn with_work(loaded: &Loaded<'_>, topic: &str) -> anyhow::Result<Figures> {
    let load = format!(
        "queue --topic {topic} {WORKERS} --duration {}",
        loaded.session.seconds(SECONDS)
    );
    let consumers = number(&loaded.bench(&format!("{load} --consumer-group"))?, "recordsPerSecond");
    let run = || loaded.bench(&format!("{load} {ORDERED}"));
    loaded.measured(run, |result, _| {
        let rate = number(result, "recordsPerSecond");
        vec![("rate", rate), ("consumers", consumers), ("times", rate / consumers)]
    })
}

fn without_work(loaded: &Loaded<'_>, topic: &str, members: u32) -> anyhow::Result<Figures> {
    let duration = loaded.session.seconds(SECONDS);
    let load = format!("queue --topic {topic} {ORDERED} --members {members} --duration {duration}");
    let run = || loaded.bench(&load);
    loaded.measured(run, |result, cost| {
        let cpu = cost.broker_cpu / number(result, "accepted") * 1e6;
        vec![("rate", number(result, "recordsPerSecond")), ("cpu", cpu)]
    })
}

/// The memory is level if ten times the records need no more of it.
fn past_a_stuck_record(loaded: &Loaded<'_>, topic: &str) -> anyhow::Result<Figures> {
    let load = format!("queue --topic {topic} {ORDERED} --members 50 --stuck");
    let pass = |records| loaded.bench(&format!("{load} --count {}", loaded.session.scaled(records)));
    let mut tenth = f64::NAN;
    loaded.measured(
        || pass(PASSING / 10),
        |_, cost| {
            tenth = cost.rss / MB;
            Vec::new()
        },
    )?;
    loaded.measured(
        || pass(PASSING),
        |result, cost| {
            let rate = number(result, "recordsPerSecond");
            vec![("rate", rate), ("rss", cost.rss / MB), ("rss-tenth", tenth)]
        },
    )
}

fn handover(loaded: &Loaded<'_>, topic: &str) -> anyhow::Result<Figures> {
    let load = format!("bench queue --topic {topic} {ORDERED} {WORKERS} --poll-records 10 --count {HANDOVER_RECORDS}");
    let load = loaded
        .command(&load)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    wait(HANDOVER_AFTER);
    let moved = move_leader(loaded, topic);
    let output = load.wait_with_output()?;
    moved?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let result: Value = serde_json::from_slice(&output.stdout)?;
    ensure!(
        result.pointer("/leaders/1").is_some(),
        "the leader didn't change during the measurement"
    );
    Ok(vec![("seconds", number(&result, "longestPauseSeconds"))])
}

/// Makes the next of the three nodes the preferred leader, and elects it.
fn move_leader(loaded: &Loaded<'_>, topic: &str) -> anyhow::Result<()> {
    let described = loaded.klamm(&format!("topic describe {topic}"))?;
    let leader = described.pointer("/0/partitions/0/leader").and_then(Value::as_u64);
    let leader = leader.context("the partition has no leader")?;
    let replicas = [0, 1, 2].map(|step| ((leader + step) % 3 + 1).to_string()).join(",");
    loaded.klamm(&format!("cluster reassign {topic}/0={replicas}"))?;
    loaded.klamm(&format!("cluster elect {topic}/0")).map(drop)
}
