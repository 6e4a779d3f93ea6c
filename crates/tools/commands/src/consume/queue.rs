//! `--share`: takes records from a queue, as a member of a share group.
//!
//! A record is acknowledged only after it was printed, as PRINT-1 demands of offsets. If the write fails,
//! the end of the session releases the record.

use std::time::Duration;

use admin::brokers::Brokers;
use admin::groups::{LATEST, TopicPartition, current_leaders, offsets_at, share_offsets};
use admin::share_consumer::{Ack, AckOutcome, AcquireMode, ShareConsumer, ShareOptions, ShareRecord};
use anyhow::{Result, ensure};
use clap::ValueEnum;
use terminal::clients::RecordOutput;
use terminal::output::note;
use terminal::program::is_output_closed;
use terminal::stop_signal::StopSignal;

use super::consume_command::ConsumeArgs;
use crate::record_format::message_of;

/// With `--exit-at-end`, the lag is checked after this time without a record.
const IDLE: Duration = Duration::from_millis(200);
/// Kafka's default lock. It counts until a broker has named the group's own.
const LOCK: Duration = Duration::from_secs(30);

/// What happens to a printed record.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub(super) enum Acknowledgement {
    /// The record is done.
    Accept,
    /// The record comes again, up to the group's delivery limit.
    Release,
    /// The record is given up, and goes to the group's dead-letter topic if there is one.
    Reject,
}

/// One run of the command.
struct Queue<'a> {
    args: &'a ConsumeArgs,
    group: &'a str,
    consumer: ShareConsumer,
    output: RecordOutput,
    printed: u64,
    /// The number of printed records whose acknowledgement has failed.
    unacknowledged: usize,
}

/// Prints records until the requested end, or until a stop signal arrives. `places` are the topics' partitions.
pub(super) async fn take_from_queue(
    args: &ConsumeArgs,
    group: &str,
    places: &[TopicPartition],
    stop: &StopSignal,
) -> Result<()> {
    let mut options = ShareOptions::new(group, args.topics.clone());
    // A record that is acquired and not printed would lose one of its deliveries.
    if args.max_messages.is_some() {
        options.mode = AcquireMode::RecordLimit;
    }
    let poll_records = options.max_records;
    let mut queue = Queue {
        args,
        group,
        consumer: ShareConsumer::join(&args.connection, options).await?,
        output: RecordOutput::of_member(stop),
        printed: 0,
        unacknowledged: 0,
    };
    let printed = queue.print(places, poll_records, stop).await;
    let unacknowledged = queue.unacknowledged + warn_of_failures(&queue.consumer.close().await);
    printed?;
    ensure!(
        unacknowledged == 0,
        "{unacknowledged} printed records weren't acknowledged, and may be delivered again"
    );
    Ok(())
}

impl Queue<'_> {
    async fn print(&mut self, places: &[TopicPartition], poll_records: i32, stop: &StopSignal) -> Result<()> {
        let args = self.args;
        let ack = match args.acknowledge {
            None | Some(Acknowledgement::Accept) => Ack::Accept,
            Some(Acknowledgement::Release) => Ack::Release,
            Some(Acknowledgement::Reject) => Ack::Reject,
        };
        let mut brokers = Brokers::reach(&args.connection).await?;
        let mut left = args.max_messages.unwrap_or(u64::MAX);
        while left > 0 {
            if let Ok(left) = i32::try_from(left) {
                self.consumer.limit_records(left.min(poll_records));
            }
            let mut polled = tokio::select! {
                biased;
                _ = stop.received() => break,
                polled = self.consumer.poll(IDLE) => polled?,
            };
            self.unacknowledged += warn_of_failures(&polled.outcomes);
            if polled.records.is_empty() {
                if self.printed > 0 && is_output_closed() {
                    break;
                }
                if args.exit_at_end && is_finished(&mut brokers, self.group, places).await? {
                    break;
                }
                continue;
            }
            polled.records.truncate(usize::try_from(left).unwrap_or(usize::MAX));
            let (printed, written) = self.write(&polled.records).await?;
            self.printed += printed as u64;
            left -= printed as u64;
            for record in polled.records.iter().take(printed) {
                self.consumer.acknowledge(record, ack);
            }
            written?;
        }
        Ok(())
    }

    /// Writes the records to standard output. Their locks are renewed while a slow reader or registry delays this.
    /// Returns the result of [`RecordOutput::print_each`].
    async fn write(&mut self, records: &[ShareRecord]) -> Result<(usize, std::io::Result<()>)> {
        let (args, mut output) = (self.args, self.output.clone());
        let mut writing = std::pin::pin!(async {
            let (format, mut texts) = (args.record_format(), Vec::new());
            for record in records {
                let (deliveries, mut bytes) = (Some(record.delivery_count), Vec::new());
                let message = message_of(&record.topic, record.partition, &record.record);
                args.append(&format, &message, deliveries, &mut bytes).await?;
                texts.push(bytes);
            }
            anyhow::Ok(tokio::task::spawn_blocking(move || output.print_each(&texts)).await?)
        });
        loop {
            let pause = self.consumer.lock_timeout().unwrap_or(LOCK) / 3;
            if let Ok(written) = tokio::time::timeout(pause, &mut writing).await {
                return written;
            }
            for record in records {
                self.consumer.acknowledge(record, Ack::Renew);
            }
            self.unacknowledged += warn_of_failures(&self.consumer.commit().await);
        }
    }
}

/// Whether the group has finished every record of these partitions.
async fn is_finished(brokers: &mut Brokers, group: &str, places: &[TopicPartition]) -> Result<bool> {
    let offsets = share_offsets(brokers, group).await?;
    let mut unknown = Vec::new();
    for place in places {
        match offsets.get(place).and_then(|offset| offset.lag) {
            Some(0) => {}
            Some(_) => return Ok(false),
            None => unknown.push(place.clone()),
        }
    }
    if unknown.is_empty() {
        return Ok(true);
    }
    // A partition that never had a record has no start offset, and so no lag.
    let leaders = current_leaders(brokers).await?;
    let ends = offsets_at(brokers, &leaders, &unknown, LATEST).await?;
    Ok(unknown.iter().all(|place| matches!(ends.get(place), Some(Ok(Some(0))))))
}

/// Reports failed acknowledgements, and returns the number of their records. A failed renewal doesn't count, because
/// the record's acknowledgement may still be in time.
fn warn_of_failures(outcomes: &[AckOutcome]) -> usize {
    let mut failed = 0;
    for outcome in outcomes {
        let records = outcome.acks.iter().filter(|(_, ack)| *ack != Ack::Renew).count();
        if let Some(error) = outcome.error().filter(|_| records > 0) {
            note(&format!("warning: {error:#}"));
            failed += records;
        }
    }
    failed
}
