//! Prints records as they arrive, until the requested end or a stop signal.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admin::groups::TopicPartition;
use anyhow::{Context as _, Result, bail};
use rdkafka::consumer::{CommitMode, Consumer as _, StreamConsumer};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::Message as _;
use terminal::clients::{Printed, Quiet, is_group_refused, is_passing};
use terminal::output::note;
use terminal::program::is_output_closed;
use terminal::stop_signal::StopSignal;

use super::consume_command::{ConsumeArgs, topics_of};
use crate::partition_faults::TopicHealth;

/// Shortest pause between two checks of partitions that can't be read.
const CHECK_PAUSE_MIN: Duration = Duration::from_millis(100);
/// How often an idle member looks whether its output is still read.
const OUTPUT_CHECK: Duration = Duration::from_millis(500);

/// One run of the command.
pub(super) struct Stream<'a> {
    args: &'a ConsumeArgs,
    stop: &'a StopSignal,
    /// The partitions that had no leader at the start.
    leaderless: Vec<TopicPartition>,
    printed: u64,
}

impl<'a> Stream<'a> {
    pub(super) fn new(args: &'a ConsumeArgs, stop: &'a StopSignal, leaderless: Vec<TopicPartition>) -> Self {
        Self {
            args,
            stop,
            leaderless,
            printed: 0,
        }
    }

    /// Reads these partitions, which are sorted.
    pub(super) async fn read(mut self, places: &[TopicPartition]) -> Result<()> {
        let args = self.args;
        let mut gathered = Printed::new(args.group.is_some(), self.stop);
        // The end of a partition is reported without the topic's name. So with `--exit-at-end`, each topic has its own
        // consumer.
        for places in places.chunk_by(|one, other| !args.exit_at_end || one.0 == other.0) {
            if self.has_enough() || self.stop.exit_code().is_some() {
                break;
            }
            let (consumer, topics) = (args.consumer(places)?, topics_of(places));
            if args.group.is_some() {
                let subscribed = consumer.subscribe(&topics);
                subscribed.with_context(|| format!("can't subscribe to {}", topics.join(", ")))?;
            } else {
                args.start().assign(&consumer, places, args.connection.timeout())?;
            }
            let topic = topics.first().copied().unwrap_or_default();
            let printed = self.print(&consumer, topic, &mut gathered).await;
            if args.group.is_some() {
                match consumer.commit_consumer_state(CommitMode::Sync) {
                    Ok(()) | Err(KafkaError::ConsumerCommit(RDKafkaErrorCode::NoOffset)) => {}
                    Err(error) => note(&format!("warning: the offsets were not committed: {error}")),
                }
            }
            printed?;
        }
        Ok(())
    }

    fn has_enough(&self) -> bool {
        self.args.max_messages.is_some_and(|limit| self.printed >= limit)
    }

    /// Prints records until the requested end, or until a stop signal arrives. With `--exit-at-end`, the consumer
    /// reads only `topic`.
    async fn print(&mut self, consumer: &StreamConsumer<Quiet>, topic: &str, gathered: &mut Printed) -> Result<()> {
        let (args, stop) = (self.args, self.stop);
        let format = args.record_format();
        let leaderless = self.leaderless.iter().filter(|(name, _)| name == topic);
        let leaderless = leaderless.map(|(_, index)| *index).collect();
        let mut ended: BTreeSet<i32> = BTreeSet::new();
        let mut assigned = 0;
        let mut output_check = tokio::time::interval(OUTPUT_CHECK);
        let mut stuck = std::pin::pin!(wait_for_unreadable(args, consumer, topic, leaderless));
        loop {
            let received = tokio::select! {
                biased;
                // The signal branch must come first. While records keep arriving, later branches are never polled.
                _ = stop.received() => return gathered.flush(consumer),
                received = consumer.recv() => received,
                // No record is waiting, so print the buffered ones before sleeping.
                () = std::future::ready(()), if !gathered.is_empty() => {
                    gathered.flush(consumer)?;
                    continue;
                }
                _ = output_check.tick(), if args.group.is_some() && self.printed > 0 => {
                    if is_output_closed() {
                        return Err(std::io::Error::from(std::io::ErrorKind::BrokenPipe).into());
                    }
                    continue;
                }
                // librdkafka would wait forever for a missing leader, without an error. So with `--exit-at-end`, this
                // command looks for unreadable partitions itself.
                mut unreadable = &mut stuck, if args.exit_at_end => {
                    let checked = unreadable.keys().copied().collect();
                    unreadable.retain(|partition, _| !ended.contains(partition));
                    if unreadable.is_empty() {
                        stuck.set(wait_for_unreadable(args, consumer, topic, checked));
                        continue;
                    }
                    let faults: Vec<String> = unreadable.into_values().collect();
                    bail!(
                        "{topic} was not read to its end: {}\n`klamm cluster describe` shows the state of the cluster",
                        faults.join("; ")
                    );
                }
            };
            match received {
                Ok(record) => {
                    ended.remove(&record.partition());
                    match args.append(&format, &record, None, gathered.bytes()).await {
                        Ok(is_printed) => self.printed += u64::from(is_printed),
                        Err(error) => return gathered.flush(consumer).and(Err(error)),
                    }
                    // A group also commits the records that the filter has skipped.
                    gathered.add(&record, args.group.is_some());
                    if self.has_enough() {
                        return gathered.flush(consumer);
                    }
                    if gathered.is_full() {
                        gathered.flush(consumer)?;
                    }
                }
                Err(KafkaError::PartitionEOF(partition)) => {
                    ended.insert(partition);
                    // librdkafka copies the whole assignment for each question. Only a group's can change.
                    if args.group.is_some() || ended.len() >= assigned {
                        assigned = consumer.assignment().map_or(0, |assignment| assignment.count());
                    }
                    if args.exit_at_end && ended.len() >= assigned {
                        return gathered.flush(consumer);
                    }
                }
                Err(error) if is_passing(&error) => {}
                Err(error) if args.group.is_none() && is_group_refused(&error) => {}
                Err(error) => {
                    gathered.flush(consumer)?;
                    return Err(args.explain(error));
                }
            }
        }
    }
}

/// Waits until assigned partitions are unreadable at two checks in a row, and returns them with the reasons.
/// `before` has the partitions that were unreadable at the previous check. The checks are one `--timeout` apart.
async fn wait_for_unreadable(
    args: &ConsumeArgs,
    consumer: &StreamConsumer<Quiet>,
    topic: &str,
    mut before: BTreeSet<i32>,
) -> BTreeMap<i32, String> {
    loop {
        tokio::time::sleep(args.connection.timeout().max(CHECK_PAUSE_MIN)).await;
        // If the request fails, try again at the next check. librdkafka reports unreachable brokers itself.
        let Ok(health) = TopicHealth::ask(&args.connection, topic).await else {
            continue;
        };
        let mut unreadable = health.unreadable();
        let checked = unreadable.keys().copied().collect();
        let assigned = consumer.assignment().unwrap_or_default();
        unreadable
            .retain(|partition, _| before.contains(partition) && assigned.find_partition(topic, *partition).is_some());
        if !unreadable.is_empty() {
            return unreadable;
        }
        before = checked;
    }
}
