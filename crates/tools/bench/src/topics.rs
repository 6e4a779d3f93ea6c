//! `klamm bench topics`: measures the time from creating many partitions until each has acknowledged a record.
//!
//! Metadata with leaders and a full ISR doesn't prove that the replicas exist. Apache Kafka's controller sets the
//! leader and the ISR at creation, and the brokers create the logs later. Only a write that is acknowledged with
//! acks=all proves that they exist.

use std::time::Instant;

use admin::words::thousands;
use anyhow::{Result, bail, ensure};
use clap::Args;
use serde::Serialize;
use terminal::output::table;

use super::latencies::{Latencies, Percentiles};
use super::sender::Sender;
use super::target::{Session, Subject, Target};

/// The default number of partitions.
const PARTITIONS: u32 = 1_000;
/// The value of the record in each partition.
const PAYLOAD: &[u8] = b"x";

/// Client properties for quick metadata updates and quick retries.
const CLIENT: [(&str, &str); 6] = [
    ("linger.ms", "5"),
    ("message.timeout.ms", "600000"),
    ("retry.backoff.ms", "50"),
    ("retry.backoff.max.ms", "200"),
    ("topic.metadata.refresh.interval.ms", "2000"),
    ("topic.metadata.propagation.max.ms", "600000"),
];

/// `klamm bench topics`.
#[derive(Debug, Args)]
pub struct TopicsArgs {
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Created {
    #[serde(flatten)]
    subject: Subject,
    /// The time until the response to CreateTopics.
    create_seconds: f64,
    /// The time from the CreateTopics request until every partition had acknowledged a record.
    acknowledged_seconds: f64,
    /// The time until the response to DeleteTopics.
    delete_seconds: f64,
    /// The time from sending a record to its acknowledgement.
    latency_ms: Option<Percentiles>,
}

impl TopicsArgs {
    pub(super) fn run(self) -> Result<()> {
        let mut session = self.target.open(PARTITIONS)?;
        let Some((began, answered)) = session.topic.created else {
            bail!("this benchmark creates its own topic: omit --topic");
        };
        let latencies = write_to_each(&mut session)?;
        let acknowledged = began.elapsed();
        ensure!(!session.stop.requested(), "interrupted");
        let Session { topic, .. } = session;
        let subject = topic.subject("topics");
        let deleting = Instant::now();
        topic.delete()?;
        let result = Created {
            subject,
            create_seconds: answered.as_secs_f64(),
            acknowledged_seconds: acknowledged.as_secs_f64(),
            delete_seconds: deleting.elapsed().as_secs_f64(),
            latency_ms: latencies.percentiles(),
        };
        self.target.output.write(&result, render)
    }
}

fn write_to_each(session: &mut Session) -> Result<Latencies> {
    let sender = Sender::new(session, &CLIENT)?;
    let began = sender.start_clock();
    let partitions = session.partitions()?;
    let all = f64::from(session.topic.partitions);
    let stop = session.stop.clone();
    let progress = &mut session.progress;
    sender.write_to_each(partitions, PAYLOAD, &stop, |acknowledged| {
        progress.show(acknowledged as f64 / all, acknowledged, |_| {
            format!("{} partitions have acknowledged a record", thousands(acknowledged))
        });
    })?;
    progress.clear();
    Ok(sender.delivered(began).latencies)
}

fn render(result: &Created) -> String {
    table(
        &["partitions", "created s", "acknowledged s", "deleted s"],
        [[
            thousands(u64::from(result.subject.partitions)),
            format!("{:.3}", result.create_seconds),
            format!("{:.3}", result.acknowledged_seconds),
            format!("{:.3}", result.delete_seconds),
        ]],
    )
}
