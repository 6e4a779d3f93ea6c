//! Consumers of a group that commit the offsets of consumed records.
//!
//! A committed offset that the group reports is never below one that the group acknowledged earlier (GRP-1). Every record is
//! read by a member at least once (GRP-2).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer, ConsumerContext, Rebalance};
use rdkafka::{ClientConfig, ClientContext, Message, Offset, TopicPartitionList};

use crate::deadline::wait_until;
use crate::members::Cluster;

/// The number of records between two commits of a member.
const COMMIT_EVERY: usize = 200;

/// The running members of a group.
#[derive(Debug)]
pub struct Group {
    name: String,
    topic: String,
    partitions: i32,
    progress: Arc<Mutex<Progress>>,
    stop: Vec<SyncSender<()>>,
    threads: Vec<JoinHandle<anyhow::Result<()>>>,
}

#[derive(Debug, Default)]
struct Progress {
    /// The offset of the last successful commit, by partition.
    committed: BTreeMap<i32, i64>,
    /// All records that any member has read.
    read: BTreeSet<(i32, i64)>,
    /// The number of successful commits.
    commits: usize,
}

impl Group {
    /// Starts `members` consumers at the start of `topic`.
    ///
    /// # Errors
    /// librdkafka rejected a property.
    pub fn start(cluster: &Cluster, name: &str, topic: &str, partitions: i32, members: usize) -> anyhow::Result<Self> {
        let progress = Arc::new(Mutex::new(Progress::default()));
        let (mut stop, mut threads) = (Vec::new(), Vec::new());
        for _ in 0..members {
            let consumer: BaseConsumer<Member> = member_config(cluster, name).create_with_context(Member::default())?;
            consumer.subscribe(&[topic])?;
            let (sender, receiver) = sync_channel(1);
            let progress = Arc::clone(&progress);
            threads.push(std::thread::spawn(move || consume(&consumer, &progress, &receiver)));
            stop.push(sender);
        }
        Ok(Self {
            name: name.to_owned(),
            topic: topic.to_owned(),
            partitions,
            progress,
            stop,
            threads,
        })
    }

    /// Waits for `more` new successful commits, which prove that the group has a coordinator.
    ///
    /// # Errors
    /// Fewer than `more` commits succeeded within `seconds`.
    pub fn wait_for_commits(&self, more: usize, seconds: u64) -> anyhow::Result<()> {
        let goal = self.lock().commits + more;
        wait_until(&format!("{more} more commits of {}", self.name), seconds, || {
            Ok((self.lock().commits >= goal).then_some(()))
        })
    }

    /// Waits until the members have read all these records, given as partition and offset (GRP-2).
    ///
    /// # Errors
    /// Some records are still unread after `seconds`.
    pub fn wait_for_records(&self, records: &BTreeSet<(i32, i64)>, seconds: u64) -> anyhow::Result<()> {
        wait_until(
            &format!("GRP-2: {} records read by {}", records.len(), self.name),
            seconds,
            || {
                let progress = self.lock();
                let missing: Vec<_> = records.difference(&progress.read).take(5).collect();
                ensure!(
                    missing.is_empty(),
                    "no member has read these records (up to 5, as partition and offset): {missing:?}"
                );
                Ok(Some(()))
            },
        )
    }

    /// Fetches the group's committed offsets, and checks that none is below a commit that the coordinator acknowledged
    /// earlier (GRP-1).
    ///
    /// # Errors
    /// There is no response within 30 s, or an offset has decreased.
    pub fn check_committed(&self, cluster: &Cluster) -> anyhow::Result<()> {
        let answered = self.lock().committed.clone();
        let mut asked = TopicPartitionList::new();
        asked.add_partition_range(&self.topic, 0, self.partitions - 1);
        let committed = wait_until("the committed offsets", 30, || {
            let observer: BaseConsumer = member_config(cluster, &self.name).create()?;
            Ok(Some(observer.committed_offsets(asked.clone(), Duration::from_secs(5))?))
        })?;
        for (partition, least) in answered {
            let found = committed
                .find_partition(&self.topic, partition)
                .map(|element| element.offset());
            let ok = matches!(found, Some(Offset::Offset(offset)) if offset >= least);
            ensure!(
                ok,
                "GRP-1: offset {least} was committed in partition {partition}, but the committed offset is {found:?}"
            );
        }
        Ok(())
    }

    /// Stops the members. They leave the group.
    ///
    /// # Errors
    /// A member has found a decreased offset, or its thread panicked.
    pub fn finish(mut self) -> anyhow::Result<()> {
        self.stop.clear();
        for thread in self.threads.drain(..) {
            thread
                .join()
                .map_err(|_| anyhow!("the thread of a member panicked"))??;
        }
        Ok(())
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The consumer's librdkafka context. It sets a flag at each rebalance, so that the member drops its uncommitted
/// offsets.
#[derive(Debug, Default)]
struct Member {
    rebalanced: AtomicBool,
}

impl ClientContext for Member {}

impl ConsumerContext for Member {
    fn pre_rebalance(&self, _consumer: &BaseConsumer<Self>, _rebalance: &Rebalance<'_>) {
        self.rebalanced.store(true, Ordering::Relaxed);
    }
}

fn member_config(cluster: &Cluster, group: &str) -> ClientConfig {
    let mut config = cluster.client();
    config
        .set("group.id", group)
        .set("enable.auto.commit", "false")
        .set("auto.offset.reset", "earliest");
    config
        .set("session.timeout.ms", "10000")
        .set("heartbeat.interval.ms", "1000");
    config
}

fn consume(consumer: &BaseConsumer<Member>, progress: &Mutex<Progress>, stop: &Receiver<()>) -> anyhow::Result<()> {
    let mut uncommitted: BTreeMap<i32, (String, i64)> = BTreeMap::new();
    let mut count = 0;
    while matches!(stop.recv_timeout(Duration::ZERO), Err(RecvTimeoutError::Timeout)) {
        // Poll errors are ignored, because librdkafka connects to another broker by itself.
        let polled = consumer.poll(Duration::from_millis(100));
        if consumer.context().rebalanced.swap(false, Ordering::Relaxed) {
            uncommitted.clear();
        }
        if let Some(Ok(message)) = polled {
            let (partition, offset) = (message.partition(), message.offset());
            progress
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .read
                .insert((partition, offset));
            uncommitted.insert(partition, (message.topic().to_owned(), offset + 1));
            count += 1;
            if count < COMMIT_EVERY {
                continue;
            }
        }
        count = 0;
        if !uncommitted.is_empty() {
            commit(consumer, &uncommitted, progress)?;
            uncommitted.clear();
        }
    }
    Ok(())
}

/// Commits offsets. A refused commit, for example during a rebalance, is no error: a partition's next owner reads the
/// records again.
fn commit(
    consumer: &BaseConsumer<Member>,
    ends: &BTreeMap<i32, (String, i64)>,
    progress: &Mutex<Progress>,
) -> anyhow::Result<()> {
    let mut offsets = TopicPartitionList::new();
    for (partition, (topic, end)) in ends {
        offsets.add_partition_offset(topic, *partition, Offset::Offset(*end))?;
    }
    if consumer.commit(&offsets, CommitMode::Sync).is_err() {
        return Ok(());
    }
    let mut progress = progress.lock().unwrap_or_else(PoisonError::into_inner);
    progress.commits += 1;
    for (partition, (_, end)) in ends {
        // After a rebalance, a member resumes at the committed offset. So in a correct cluster, no commit is lower than
        // the previous one.
        let before = progress.committed.insert(*partition, *end);
        ensure!(
            before.is_none_or(|before| before <= *end),
            "GRP-1: committed {end} in {partition} after {before:?}"
        );
    }
    Ok(())
}
