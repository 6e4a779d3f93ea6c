//! A consumer of the topic that the transactional clients write. It is assigned a fixed range of partitions, from
//! partition 0 up.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use history::{Event, Isolation, RecordId, TransactionEvent};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer as _, ConsumerGroupMetadata};
use rdkafka::message::Message as _;
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use terminal::relay::CreateClient as _;

use super::value;
use crate::closing::{CloseWatch, close, close_and_check, watched};
use crate::plan::Plan;
use crate::recorder::Recorder;

/// The time limit for fetching the group's offsets, and for a seek.
const OFFSETS_WITHIN: Duration = Duration::from_secs(5);
/// `resume` fails if this many fetches of the group's offsets don't return the probe offset that it has committed.
/// `PAUSE` is the time between two fetches.
const PROBE_FETCHES: u32 = 20;
const PAUSE: Duration = Duration::from_millis(25);

/// A record that a reader received.
#[derive(Debug, Clone, Copy)]
pub(super) struct Received {
    /// The reader's position before this record.
    pub(super) position: u64,
    pub(super) offset: u64,
    pub(super) record: RecordId,
}

/// A consumer with assigned partitions.
pub(super) struct Reader {
    consumer: BaseConsumer<CloseWatch>,
    recorder: Recorder,
    run: u64,
    topic: String,
    /// The offset after the last received record, by partition. It never moves past the final record, [`value::END`].
    positions: Vec<u64>,
    unfinished: BTreeSet<u32>,
}

impl Reader {
    /// Creates a reader of the partitions `0..partitions`. It starts at offset 0 in each.
    pub(super) fn new(
        plan: &Plan,
        recorder: &Recorder,
        group: &str,
        isolation: Isolation,
        partitions: u32,
    ) -> Result<Self> {
        let level = match isolation {
            Isolation::ReadCommitted => "read_committed",
            Isolation::ReadUncommitted => "read_uncommitted",
        };
        let mut config = plan.consumer(group);
        // The checks depend on these properties, so they are set last and override the user's.
        config
            .set("group.id", group)
            .set("enable.auto.commit", "false")
            .set("isolation.level", level)
            .set("auto.offset.reset", "error");
        let reader = Self {
            consumer: plan.connection.create(&watched(config), CloseWatch::default())?,
            recorder: recorder.clone(),
            run: plan.run,
            topic: plan.transactions_topic(),
            positions: vec![0; partitions as usize],
            unfinished: (0..partitions).collect(),
        };
        reader.consumer.assign(&reader.offsets()?)?;
        Ok(reader)
    }

    /// The next record. `None` at the deadline, or at the end of all partitions.
    pub(super) fn next(&mut self, deadline: Instant) -> Option<Received> {
        while !self.unfinished.is_empty() {
            let message = match self.consumer.poll(deadline.checked_duration_since(Instant::now())?) {
                Some(Ok(message)) => message,
                Some(Err(error)) if !terminal::clients::is_passing(&error) => {
                    let text = format!("reading the transactions' topic failed: {error}");
                    self.recorder.record(Event::Note { text });
                    continue;
                }
                Some(Err(_)) | None => continue,
            };
            let (partition, offset) = (message.partition().unsigned_abs(), message.offset().unsigned_abs());
            let payload = message.payload().unwrap_or_default();
            if payload == value::END {
                self.unfinished.remove(&partition);
                continue;
            }
            let position = std::mem::replace(self.positions.get_mut(partition as usize)?, offset + 1);
            match value::decode(self.run, partition, payload) {
                Ok(record) => {
                    return Some(Received {
                        position,
                        offset,
                        record,
                    });
                }
                Err(error) => {
                    let text = format!("{}-{partition}, offset {offset}: {error}", self.topic);
                    self.recorder.transaction(TransactionEvent::Foreign(text));
                }
            }
        }
        None
    }

    /// The partitions whose final `END` record this reader hasn't received yet.
    pub(super) fn unfinished(&self) -> Vec<u32> {
        self.unfinished.iter().copied().collect()
    }

    pub(super) fn positions(&self) -> Vec<u64> {
        self.positions.clone()
    }

    /// The reader's positions as a librdkafka partition list.
    pub(super) fn offsets(&self) -> Result<TopicPartitionList> {
        self.list((0..).zip(self.positions()))
    }

    pub(super) fn group(&self) -> Result<ConsumerGroupMetadata> {
        self.consumer.group_metadata().context("the consumer has no group")
    }

    /// Seeks to the group's committed offsets, once no open transaction can change them.
    ///
    /// A coordinator that is cut off from its peers still answers, with stale offsets, as it does in Kafka. To detect
    /// that, the reader commits a probe: the current time, as the offset of a partition that it doesn't read. The
    /// reader trusts only an OffsetFetch response that contains this probe offset.
    pub(super) fn resume(&mut self) -> Result<()> {
        let (spare, probe) = (i32::try_from(self.positions.len())?, self.recorder.us());
        self.consumer.commit(&self.list([(spare, probe)])?, CommitMode::Async)?;
        let mut fetches = 0;
        loop {
            let mut offsets = self.committed_up_to(spare)?;
            if offsets.pop() == Some(probe) {
                return self.seek(offsets);
            }
            fetches += 1;
            ensure!(fetches < PROBE_FETCHES, "the group coordinator returns stale offsets");
            std::thread::park_timeout(PAUSE);
        }
    }

    /// Closes the consumer. The cluster must answer the probe that the last `resume` has committed.
    pub(super) fn close(self, who: &str) {
        close_and_check(self.consumer, who, &self.recorder);
    }

    /// Closes the consumer in the background, without a check. Faults may still be going on.
    pub(super) fn abandon(self) {
        let consumer = self.consumer;
        let _ = std::thread::Builder::new().spawn(move || close(consumer));
    }

    fn committed_up_to(&self, last: i32) -> Result<Vec<u64>> {
        let mut asked = TopicPartitionList::new();
        asked.add_partition_range(&self.topic, 0, last);
        let found = self.consumer.committed_offsets(asked, OFFSETS_WITHIN)?;
        let offset_of = |partition| {
            let entry = found
                .find_partition(&self.topic, partition)
                .context("the OffsetFetch response lacks a requested partition")?;
            entry.error()?;
            Ok(entry
                .offset()
                .to_raw()
                .and_then(|raw| u64::try_from(raw).ok())
                .unwrap_or(0))
        };
        (0..=last).map(offset_of).collect()
    }

    /// Moves the consumer to `offsets`. It seeks instead of assigning the partitions again, because librdkafka 2.12 can
    /// fail an assertion if the assignment changes twice in quick succession.
    fn seek(&mut self, offsets: Vec<u64>) -> Result<()> {
        for ((partition, position), offset) in (0_i32..).zip(&mut self.positions).zip(offsets) {
            if *position != offset {
                let target = Offset::Offset(i64::try_from(offset)?);
                self.consumer.seek(&self.topic, partition, target, OFFSETS_WITHIN)?;
                *position = offset;
                self.unfinished.insert(partition.unsigned_abs());
            }
        }
        Ok(())
    }

    fn list(&self, offsets: impl IntoIterator<Item = (i32, u64)>) -> Result<TopicPartitionList> {
        let mut list = TopicPartitionList::new();
        for (partition, offset) in offsets {
            list.add_partition_offset(&self.topic, partition, Offset::Offset(i64::try_from(offset)?))?;
        }
        Ok(list)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::closing::tests::mock_run::{MockRun, Swallow, wait_until};

    fn violations_at_close(swallow: Swallow) -> Vec<String> {
        let run = MockRun::start(swallow);
        let mut reader = Reader::new(&run.plan, &run.recorder, "job", Isolation::ReadCommitted, 1).unwrap();
        run.begin_swallowing();
        wait_until("the probe is committed", || reader.resume().is_ok());
        reader.close("the copy job");
        run.violations()
    }

    #[test]
    fn a_copy_job_whose_last_commit_is_answered_violates_nothing() {
        assert_eq!(violations_at_close(Swallow::Nothing), [""; 0]);
    }

    #[test]
    fn a_copy_job_whose_last_commit_is_applied_but_not_answered_violates_live_1() {
        assert_eq!(
            violations_at_close(Swallow::Commits),
            ["the copy job got no response to its last OffsetCommit"]
        );
    }
}
