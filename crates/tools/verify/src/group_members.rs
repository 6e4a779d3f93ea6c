//! Runs group members that commit the offsets of the records they consume, and fetches the groups' committed offsets.
//!
//! Each commit request contains only one partition. With several partitions, librdkafka reports success even if the
//! commit failed for some of them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use history::{CommitOutcome, Event};
use rdkafka::client::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer as _, ConsumerContext, RebalanceProtocol};
use rdkafka::message::Message as _;
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use rdkafka::types::RDKafkaRespErr;
use terminal::duration::deadline_in;
use terminal::relay::CreateClient as _;

use super::closing::{CloseWatch, close, close_and_check, watched};
use super::consumers::{Quiet, beginnings, first_behind, join, next_offset, note_refusal};
use super::mirror::Mover;
use super::plan::Plan;
use super::read_runs::ReadRuns;
use super::recorder::Recorder;

/// The poll timeout. When a poll times out, the records consumed so far are written to the run's history.
const POLL: Duration = Duration::from_millis(50);
/// The interval of a member's commits.
const COMMIT_EVERY: Duration = Duration::from_millis(500);
/// How long to wait for a group to get a coordinator. The first request may have to create `__consumer_offsets`.
const COORDINATOR_WITHIN: Duration = Duration::from_secs(60);
/// The time limit for an OffsetFetch request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The highest offset whose commit succeeded, by group and partition.
type Committed = Arc<Vec<Vec<AtomicU64>>>;

/// The running members of all groups.
#[derive(Debug)]
pub(super) struct GroupMembers {
    stop: Arc<AtomicBool>,
    stay: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Result<()>>>,
    committed: Committed,
}

impl GroupMembers {
    /// Starts the members of all groups, group by group. The run's history identifies them by consecutive numbers,
    /// starting at `first`.
    pub(super) fn start(plan: &Plan, recorder: &Recorder, first: u16) -> Result<Self> {
        commit_beginnings(plan)?;
        let (stop, stay) = (Arc::<AtomicBool>::default(), Arc::<AtomicBool>::default());
        let partitions = || (0..plan.partitions).map(|_| AtomicU64::new(0)).collect();
        let committed: Committed = Arc::new((0..plan.groups).map(|_| partitions()).collect());
        let mut threads = Vec::new();
        for at in 0..plan.groups * plan.members {
            let (reader, group) = (first + at, at / plan.members);
            let identity = Identity {
                plan: plan.clone(),
                recorder: recorder.clone(),
                reader,
                group,
            };
            let member = Consuming {
                consumer: identity.client()?,
                identity,
                committed: Arc::clone(&committed),
                stay: Arc::clone(&stay),
            };
            member.join()?;
            let turn = at % plan.members;
            let stop = Arc::clone(&stop);
            let builder = std::thread::Builder::new().name(format!("member-{reader}"));
            threads.push(builder.spawn(move || member.run(&stop, turn))?);
        }
        Ok(Self {
            stop,
            stay,
            threads,
            committed,
        })
    }

    /// Stops members from leaving and rejoining their groups, so that the groups can catch up. A member that keeps
    /// leaving before it is assigned partitions would never read anything.
    pub(super) fn settle(&self) {
        self.stay.store(true, Ordering::Relaxed);
    }

    /// Describes the first group that hasn't committed a partition's offset in `ends`. Returns `None` if all groups
    /// have caught up.
    pub(super) fn behind(&self, ends: &[u64]) -> Option<String> {
        self.committed.iter().enumerate().find_map(|(group, committed)| {
            let (partition, offset, end) = first_behind(committed, ends)?;
            Some(format!(
                "group {group} has committed offset {offset} of {end} in partition {partition}"
            ))
        })
    }

    /// Stops the members. Each commits once more and leaves its group, and the cluster must answer both requests.
    pub(super) fn finish(self, recorder: &Recorder) -> Result<()> {
        self.stop.store(true, Ordering::Relaxed);
        join("group member", self.threads, recorder)?.into_iter().collect()
    }
}

/// Commits offset 0 of every partition before the groups have members, so that members never look up the earliest
/// offset. That lookup has a bug in librdkafka 2.12. A late response from a paused former leader resets the consumer's
/// position to the start of the partition. Since no member ever lacks a committed offset, the history check can also
/// treat every position reset as a violation.
fn commit_beginnings(plan: &Plan) -> Result<()> {
    for group in 0..plan.groups {
        let consumer: BaseConsumer<Quiet> = plan.connection.create(&plan.consumer(&plan.group(group)), Quiet)?;
        let beginnings = beginnings(plan)?;
        let deadline = Instant::now() + COORDINATOR_WITHIN;
        while let Err(error) = consumer.commit(&beginnings, CommitMode::Sync) {
            if Instant::now() > deadline {
                return Err(error)
                    .with_context(|| format!("committing offset 0 for group {} failed", plan.group(group)));
            }
            std::thread::park_timeout(POLL);
        }
    }
    Ok(())
}

/// Adds the committed offsets of all groups to the history. A group whose coordinator is unavailable is skipped,
/// because an unavailable coordinator violates no guarantee.
pub(super) fn note_committed(plan: &Plan, recorder: &Recorder) -> Result<()> {
    for group in 0..plan.groups {
        let consumer: BaseConsumer<Quiet> = plan.connection.create(&plan.consumer(&plan.group(group)), Quiet)?;
        let mut asked = TopicPartitionList::new();
        for partition in 0..plan.partitions {
            asked.add_partition(&plan.topic, i32::try_from(partition)?);
        }
        let asked_us = recorder.us();
        let Ok(answer) = consumer.committed_offsets(asked, REQUEST_TIMEOUT) else {
            continue;
        };
        for element in answer.elements() {
            if element.error().is_err() {
                continue;
            }
            let offset = match element.offset() {
                Offset::Offset(offset) => u64::try_from(offset).ok(),
                Offset::Beginning | Offset::End | Offset::Stored | Offset::Invalid | Offset::OffsetTail(_) => None,
            };
            recorder.record(Event::Committed {
                group,
                partition: u32::try_from(element.partition())?,
                offset,
                asked_us,
            });
        }
    }
    Ok(())
}

/// The librdkafka context of a group member. On a rebalance, it writes the member's pending reads to the history,
/// followed by any newly assigned partitions.
struct Member {
    recorder: Recorder,
    reader: u16,
    runs: Mutex<ReadRuns>,
    /// Partitions that were assigned or revoked. `Consuming::run` empties this list after each poll.
    moved: Mutex<Vec<i32>>,
    watch: CloseWatch,
    /// Whether the user has asked for debug lines in the history.
    is_verbose: bool,
}

impl Member {
    fn runs(&self) -> MutexGuard<'_, ReadRuns> {
        self.runs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn moved(&self) -> MutexGuard<'_, Vec<i32>> {
        self.moved.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ClientContext for Member {
    /// Copies librdkafka's warnings to the history. Only these lines show when librdkafka resets a position, which
    /// explains why a member reads earlier offsets again.
    fn log(&self, level: RDKafkaLogLevel, facility: &str, message: &str) {
        self.watch.log(level, facility, message);
        if self.is_verbose || level as i32 <= RDKafkaLogLevel::Warning as i32 {
            let text = format!("reader {}: {facility} {message}", self.reader);
            self.recorder.record(Event::Note { text });
        }
    }
}

impl AsRef<CloseWatch> for Member {
    fn as_ref(&self) -> &CloseWatch {
        &self.watch
    }
}

impl ConsumerContext for Member {
    /// Changes the assignment as the default method does, except during a close, when that can hang.
    fn rebalance(&self, consumer: &BaseConsumer<Self>, kind: RDKafkaRespErr, partitions: &mut TopicPartitionList) {
        if self.watch.takes_rebalance() {
            return;
        }
        self.runs().flush();
        self.recorder.record(Event::Rebalanced { reader: self.reader });
        let are_given = kind == RDKafkaRespErr::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
        for element in partitions.elements() {
            self.moved().push(element.partition());
            if let Some(partition) = u32::try_from(element.partition()).ok().filter(|_| are_given) {
                self.recorder.record(Event::Assigned {
                    reader: self.reader,
                    partition,
                });
            }
        }
        // librdkafka logs a failed call as a warning, which `log` copies to the history.
        let _ = match (consumer.rebalance_protocol(), are_given) {
            (RebalanceProtocol::Cooperative, true) => consumer.incremental_assign(partitions),
            (RebalanceProtocol::Cooperative, false) => consumer.incremental_unassign(partitions),
            (RebalanceProtocol::Eager | RebalanceProtocol::None, true) => consumer.assign(partitions),
            (RebalanceProtocol::Eager | RebalanceProtocol::None, false) => consumer.unassign(),
        };
    }
}

/// The settings of one group member: the run's plan, the member's group, and its reader number in the history.
struct Identity {
    plan: Plan,
    recorder: Recorder,
    reader: u16,
    group: u16,
}

impl Identity {
    /// Creates a consumer. A member uses a new consumer each time it joins the group. In librdkafka 2.12, a consumer
    /// that unsubscribes during a revocation may later send an incomplete ConsumerGroupHeartbeat, which the coordinator
    /// must reject.
    fn client(&self) -> Result<BaseConsumer<Member>> {
        let config = self.plan.member(self.group);
        let context = Member {
            recorder: self.recorder.clone(),
            reader: self.reader,
            runs: Mutex::new(ReadRuns::new(self.recorder.clone(), self.reader, self.plan.run)),
            moved: Mutex::default(),
            watch: CloseWatch::default(),
            is_verbose: config.get("debug").is_some(),
        };
        self.plan.connection.create(&watched(config), context)
    }
}

struct Consuming {
    consumer: BaseConsumer<Member>,
    identity: Identity,
    committed: Committed,
    stay: Arc<AtomicBool>,
}

impl Consuming {
    fn join(&self) -> Result<()> {
        Ok(self.consumer.subscribe(&[&self.identity.plan.topic])?)
    }

    /// Consumes records and commits their offsets until `stop` is set. With `Plan::churn`, the member periodically
    /// leaves and rejoins its group. The period depends on `turn`, the member's number in its group, so that members
    /// don't all leave at once.
    fn run(mut self, stop: &AtomicBool, turn: u16) -> Result<()> {
        let mut read: BTreeMap<i32, u64> = BTreeMap::new();
        let mut last = Instant::now();
        let churn = self.identity.plan.churn;
        let mut leaves = churn.and_then(|churn| deadline_in(churn.saturating_mul(u32::from(turn) + 2) / 2));
        while !stop.load(Ordering::Relaxed) {
            if self.identity.plan.must_move(Mover::Member(self.identity.reader)) {
                self = self.move_over(std::mem::take(&mut read))?;
            }
            if let (Some(churn), Some(at)) = (churn, leaves)
                && Instant::now() >= at
                && !self.stay.load(Ordering::Relaxed)
            {
                self.consumer.context().runs().flush();
                read.clear();
                let next = self.identity.client()?;
                // The old consumer leaves the group. A fault may be active, so the cluster needn't answer.
                let _ = close(std::mem::replace(&mut self.consumer, next));
                self.join()?;
                leaves = deadline_in(churn.saturating_mul(u32::from(turn) + 1));
            }
            let polled = self.consumer.poll(POLL);
            let context = self.consumer.context();
            // Drop the uncommitted offsets of partitions that were just assigned or revoked. Their new owner starts at
            // the last committed offset.
            for partition in context.moved().drain(..) {
                read.remove(&partition);
            }
            match polled {
                Some(Ok(message)) => {
                    context.runs().add(&message);
                    read.insert(message.partition(), next_offset(&message));
                }
                Some(Err(error)) => note_refusal(&self.identity.recorder, context.reader, &error),
                None => context.runs().flush(),
            }
            if last.elapsed() >= COMMIT_EVERY {
                // Write the consumed records to the history first, so that they appear before the commit of their
                // offsets.
                context.runs().flush();
                for (partition, offset) in std::mem::take(&mut read) {
                    if self.commit(partition, offset)? == CommitOutcome::NotAcked {
                        // The commit wasn't acknowledged. Retry it with the next periodic commit, unless the partition
                        // is revoked first.
                        read.insert(partition, offset);
                    }
                }
                last = Instant::now();
            }
        }
        self.consumer.context().runs().flush();
        self.leave()
    }

    /// Commits what the member has `read`, leaves the group on the source, and joins it on the new cluster.
    fn move_over(mut self, read: BTreeMap<i32, u64>) -> Result<Self> {
        self.consumer.context().runs().flush();
        for (partition, offset) in read {
            self.commit(partition, offset)?;
        }
        // If the request to leave is lost, the cutover waits until the member's session has expired.
        let _ = close(self.consumer);
        self.identity.plan.move_over(Mover::Member(self.identity.reader));
        self.consumer = self.identity.client()?;
        self.join()?;
        Ok(self)
    }

    /// Commits once more and leaves the group, as an application does when it stops.
    ///
    /// The group has caught up, so the commit repeats an acknowledged offset. Any response will do, also a refusal.
    /// librdkafka retries a commit, but not a leave. So the commit also replaces a connection that a fault has broken.
    fn leave(self) -> Result<()> {
        let Identity {
            plan,
            recorder,
            reader,
            group,
        } = &self.identity;
        let partitions = self.committed.get(usize::from(*group));
        if let Some(offset) = partitions.and_then(|partitions| partitions.first()) {
            let offset = Offset::Offset(i64::try_from(offset.load(Ordering::Relaxed))?);
            let mut offsets = TopicPartitionList::new();
            offsets.add_partition_offset(&plan.topic, 0, offset)?;
            // `close_and_check` finds the outcome in librdkafka's log.
            let _ = self.consumer.commit(&offsets, CommitMode::Sync);
        }
        close_and_check(self.consumer, &format!("reader {reader} of group {group}"), recorder);
        Ok(())
    }

    /// Commits an offset. A refused commit violates no guarantee, because the group may be rebalancing or its
    /// coordinator may have moved.
    fn commit(&self, partition: i32, offset: u64) -> Result<CommitOutcome> {
        let mut offsets = TopicPartitionList::new();
        let Identity {
            plan, recorder, group, ..
        } = &self.identity;
        offsets.add_partition_offset(&plan.topic, partition, Offset::Offset(i64::try_from(offset)?))?;
        let began_us = recorder.us();
        let outcome = match self.consumer.commit(&offsets, CommitMode::Sync) {
            Ok(()) => CommitOutcome::Acked,
            Err(_) => CommitOutcome::NotAcked,
        };
        let (group, partition) = (*group, u32::try_from(partition)?);
        recorder.record(Event::Commit {
            group,
            partition,
            offset,
            began_us,
            outcome,
        });
        let place = self
            .committed
            .get(usize::from(group))
            .and_then(|partitions| partitions.get(partition as usize));
        if let Some(place) = place.filter(|_| outcome == CommitOutcome::Acked) {
            place.fetch_max(offset, Ordering::Relaxed);
        }
        Ok(outcome)
    }
}
