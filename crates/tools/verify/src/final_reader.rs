//! Reads every partition from offset 0 to its end, after the last record was sent.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use history::Event;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::message::Message as _;
use terminal::relay::CreateClient as _;

use super::closing::close_and_check;
use super::consumers::{Quiet, assigned_consumer, next_offset, note_refusal};
use super::plan::Plan;
use super::read_runs::ReadRuns;
use super::recorder::Recorder;

/// The time limit for one ListOffsets request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// The time limit for getting the end offsets, including retries. Right after a failover, the new leader rejects
/// ListOffsets until its high watermark has caught up (KIP-207).
const ENDS_WITHIN: Duration = Duration::from_secs(60);
/// The reader gives up after this time without a record.
const GIVE_UP_AFTER: Duration = Duration::from_secs(30);
/// The time limit of one poll.
const POLL: Duration = Duration::from_millis(100);

/// Reads the end offsets of all partitions and adds them to the history.
pub(super) fn note_ends(plan: &Plan, recorder: &Recorder) -> Result<Vec<u64>> {
    let consumer: BaseConsumer<Quiet> = plan.connection.create(&plan.consumer("klamm-verify-ends"), Quiet)?;
    let deadline = Instant::now() + ENDS_WITHIN;
    let mut ends = Vec::new();
    for partition in 0..plan.partitions {
        let end = loop {
            match consumer.fetch_watermarks(&plan.topic, i32::try_from(partition)?, REQUEST_TIMEOUT) {
                Ok((_, end)) => break u64::try_from(end).context("the end offset is negative")?,
                Err(error) if Instant::now() > deadline => {
                    bail!("can't get the end offset of partition {partition}: {error}");
                }
                Err(_) => std::thread::park_timeout(POLL),
            }
        };
        recorder.record(Event::End { partition, offset: end });
        ends.push(end);
    }
    Ok(ends)
}

/// Reads all records below the end offsets. A record that can't be read is missing from the history, so the history
/// check reports it.
pub(super) fn read_back(plan: &Plan, recorder: &Recorder, reader: u16, ends: &[u64]) -> Result<()> {
    let consumer = assigned_consumer(plan)?;
    let mut runs = ReadRuns::new(recorder.clone(), reader, plan.run);
    let mut left: Vec<bool> = ends.iter().map(|end| *end > 0).collect();
    let mut last = Instant::now();
    while left.contains(&true) && last.elapsed() < GIVE_UP_AFTER {
        match consumer.poll(POLL) {
            Some(Ok(message)) => {
                last = Instant::now();
                let at = usize::try_from(message.partition()).unwrap_or(usize::MAX);
                let Some((left, end)) = left.get_mut(at).zip(ends.get(at)) else {
                    continue;
                };
                // Add the record to the history even if it is beyond the end offset. All producers have stopped, so
                // such a record is unexpected, and the history check must be able to report it.
                runs.add(&message);
                *left = *left && next_offset(&message) < *end;
            }
            Some(Err(error)) => note_refusal(recorder, reader, &error),
            None => runs.flush(),
        }
    }
    runs.flush();
    close_and_check(consumer, "the final reader", recorder);
    Ok(())
}
