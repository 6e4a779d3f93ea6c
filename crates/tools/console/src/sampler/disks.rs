//! The stage that asks each broker for its log directories, with the size of each replica.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use admin::cluster::{NodeDescription, inspection_request};
use admin::groups::TopicPartition;
use admin::partitions::Reassignment;
use client::ClientError;
use tokio::time::Instant;
use wire::messages::DescribeLogDirsResponse;

use super::fleet::Fleet;
use super::snapshot::Snapshot;
use super::stage::{Stage, now_ms};
use crate::problem::Problem;

/// The shortest pause of this stage.
pub(super) const PAUSE_MIN: Duration = Duration::from_secs(1);

/// The log directories of the running brokers.
#[derive(Debug, Default)]
pub(super) struct Disks {
    pub(super) brokers: BTreeMap<i32, Arc<BrokerDisks>>,
    pub(super) moves: BTreeMap<TopicPartition, Progress>,
}

/// One broker's answer.
#[derive(Debug, Default)]
pub(super) struct BrokerDisks {
    /// Holds only what the answer says: directories, findings, or that the broker is unreachable.
    pub(super) node: NodeDescription,
    /// The size of each replica, by topic and partition.
    pub(super) sizes: HashMap<String, BTreeMap<i32, u64>>,
    /// Why the broker has refused the request.
    pub(super) problem: Option<Problem>,
}

/// How far a reassignment has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Progress {
    /// What the new replicas hold.
    pub(crate) copied: u64,
    /// What they must hold: the size of the leader's log, for each.
    pub(crate) total: u64,
    /// The time left at the average speed. `None` until the new replicas have gained on the leader.
    pub(crate) left_ms: Option<u64>,
    /// When the reassignment was first seen, and the bytes that were missing then.
    first: (i64, u64),
}

/// Polls the log directories while there is a visitor.
pub(super) async fn run(mut stage: Stage) {
    let mut fleet = Fleet::new();
    loop {
        let snapshot = stage.next().await;
        let requests = snapshot.brokers().iter().map(|it| (it.id, vec![inspection_request()]));
        let requests = requests.collect();
        let poll = fleet.ask(stage.connection(), snapshot.brokers(), requests).await;
        let answered = Instant::now();
        let previous = snapshot.disks.clone().unwrap_or_default();
        let mut disks = Disks {
            brokers: previous.brokers.clone(),
            moves: BTreeMap::new(),
        };
        for (id, answer) in poll.answers {
            let answer = answer.map(|mut responses| responses.pop().unwrap_or_default());
            disks.brokers.insert(id, Arc::new(BrokerDisks::of(id, answer)));
        }
        disks.brokers.retain(|id, _| snapshot.topology.has_broker(*id));
        for (place, moving) in snapshot.moves().and_then(Result::ok).into_iter().flatten() {
            let progress = disks.progress(&snapshot, moving, previous.moves.get(place));
            disks.moves.extend(progress.map(|progress| (place.clone(), progress)));
        }
        stage.back_off_if_denied(disks.brokers.values().find_map(|it| it.problem.as_ref()));
        stage.publish_health(|snapshot| snapshot.disks = Some(Arc::new(disks)));
        stage.worked(poll.work + answered.elapsed());
    }
}

impl Disks {
    /// The size of one replica.
    pub(super) fn size(&self, broker: i32, topic: &str, partition: i32) -> Option<u64> {
        self.brokers.get(&broker)?.sizes.get(topic)?.get(&partition).copied()
    }

    fn progress(&self, snapshot: &Snapshot, moving: &Reassignment, before: Option<&Progress>) -> Option<Progress> {
        let size = |broker| self.size(broker, &moving.topic, moving.partition);
        let whole = size(snapshot.partition(&moving.topic, moving.partition)?.leader?)?;
        let copied = moving.adding.iter().map(|id| size(*id).unwrap_or(0).min(whole));
        let (copied, total) = (
            copied.fold(0, u64::saturating_add),
            whole.saturating_mul(moving.adding.len() as u64),
        );
        Some(Progress::new(copied, total, now_ms(), before))
    }
}

impl BrokerDisks {
    fn of(id: i32, answer: Result<DescribeLogDirsResponse, ClientError>) -> Self {
        let mut disks = Self::default();
        disks.node.id = id;
        match disks.node.inspect(answer) {
            Ok(directories) => {
                let replicas = directories.into_iter().flat_map(|directory| directory.replicas);
                for replica in replicas.filter(|replica| !replica.is_future) {
                    let ((topic, partition), size) = (replica.place, u64::try_from(replica.size).unwrap_or(0));
                    disks.sizes.entry(topic).or_default().insert(partition, size);
                }
            }
            Err(error) => disks.problem = Some(error.into()),
        }
        disks
    }
}

impl Progress {
    fn new(copied: u64, total: u64, at_ms: i64, before: Option<&Self>) -> Self {
        let missing = total.saturating_sub(copied);
        let first = before.map_or((at_ms, missing), |before| before.first);
        let (elapsed_ms, gained) = (at_ms - first.0, first.1.saturating_sub(missing));
        Self {
            copied,
            total,
            left_ms: (gained > 0).then(|| (missing as f64 * elapsed_ms as f64 / gained as f64) as u64),
            first,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_of_a_move_allows_for_the_leaders_growth() {
        let first = Progress::new(0, 1_000, 0, None);
        assert_eq!(first.left_ms, None);
        assert_eq!(Progress::new(300, 1_100, 2_000, Some(&first)).left_ms, Some(8_000));
        assert_eq!(Progress::new(300, 1_400, 2_000, Some(&first)).left_ms, None);
    }
}
