//! What the sampler knows of the cluster at one moment. A part that is `None` is still loading.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use admin::cluster::events::RecentEvents;
use admin::cluster::{ClusterDescription, Versions};
use admin::groups::TopicPartition;
use admin::partitions::Reassignment;
use admin::quorum::QuorumDescription;
use admin::topics::{Extent, PartitionDescription, TopicDescription};
use parking_lot::RwLock;

use super::control::Control;
use super::disks::{Disks, Progress};
use super::events::{Event, Events};
use super::groups::GroupsSample;
use super::handle::Outage;
use super::health;
use super::history::{Estimate, History, Rates};
use super::offsets::{Bounds, Offsets};
use super::topology::{Broker, Load, Topology};
use super::trail::KEPT_MS;
use crate::problem::Answer;

/// The number of values in a sparkline.
const SPARKLINE_POINTS: usize = 30;
/// The times that a sparkline can cover. It takes the shortest that holds the samples.
const SPARKLINE_SPANS_MS: [i64; 4] = [30_000, 60_000, 120_000, 300_000];

/// The newest part from each stage. Cloning copies none of them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Snapshot {
    /// The time of the last Metadata response.
    pub(crate) at_ms: i64,
    /// Set if no broker answers any more.
    pub(crate) outage: Option<Outage>,
    /// The groups with their lag.
    pub(crate) groups: Option<Answer<Arc<GroupsSample>>>,
    /// The releases of the nodes. Other servers than Klamm report none.
    pub(crate) versions: Option<Answer<Option<Arc<Versions>>>>,
    /// The problems of mirrors, drains and separate controllers.
    pub(crate) more_care: Option<Answer<Vec<admin::cluster::Care>>>,
    /// The newest events of the cluster's own list. Apache Kafka has none.
    pub(crate) kept_events: Option<Answer<Option<Arc<RecentEvents>>>>,
    /// The console has polled without a break since this time.
    pub(crate) watched_since_ms: i64,
    pub(super) bootstrap: String,
    pub(super) topology: Arc<Topology>,
    pub(super) events: Arc<Events>,
    pub(super) offsets: Option<Arc<Offsets>>,
    /// Shared by all snapshots of a cluster, and changed in place.
    pub(super) history: Arc<RwLock<History>>,
    pub(super) disks: Option<Arc<Disks>>,
    pub(super) control: Option<Arc<Control>>,
    pub(super) min_isrs: Option<Answer<Arc<BTreeMap<String, usize>>>>,
    /// Made when a page needs it.
    pub(super) description: Arc<OnceLock<ClusterDescription>>,
}

impl Snapshot {
    /// The first snapshot of a cluster.
    pub(super) fn new(topology: Topology, bootstrap: String, at_ms: i64) -> Self {
        Self {
            at_ms,
            watched_since_ms: at_ms,
            bootstrap,
            topology: Arc::new(topology),
            ..Self::default()
        }
    }

    /// The snapshot after another Metadata response. If the time in between wasn't watched, only the events and the
    /// history stay (SAMPLER-2).
    pub(super) fn followed_by(&self, topology: Topology, at_ms: i64, was_watched: bool) -> Self {
        let mut next = if was_watched {
            self.clone()
        } else {
            Self {
                watched_since_ms: at_ms,
                bootstrap: self.bootstrap.clone(),
                topology: Arc::clone(&self.topology),
                events: Arc::clone(&self.events),
                history: Arc::clone(&self.history),
                ..Self::default()
            }
        };
        next.at_ms = at_ms;
        if *self.topology != topology {
            Arc::make_mut(&mut next.events).add(&self.topology, &topology, at_ms, was_watched);
            (next.topology, next.description) = (Arc::new(topology), Arc::default());
        }
        next
    }

    /// Whether every stage has answered.
    pub(super) fn is_complete(&self) -> bool {
        let has_lags = |groups: &Answer<Arc<GroupsSample>>| groups.iter().all(|groups| groups.is_described);
        self.has_offsets()
            && self.has_health()
            && self.more_care.is_some()
            && self.kept_events.is_some()
            && self.groups.as_ref().is_some_and(has_lags)
    }

    /// The running brokers, by id.
    pub(crate) fn brokers(&self) -> &[Broker] {
        &self.topology.brokers
    }

    /// Whether the broker is running.
    pub(crate) fn is_running(&self, broker: i32) -> bool {
        self.topology.has_broker(broker)
    }

    /// The replicas of a broker, running or not.
    pub(crate) fn load(&self, broker: i32) -> Load {
        self.topology.loads.get(&broker).copied().unwrap_or_default()
    }

    /// The topics that the principal may describe, by name. They have no configurations.
    pub(crate) fn topics(&self) -> &[TopicDescription] {
        &self.topology.topics
    }

    /// The topic with this name.
    pub(crate) fn topic(&self, name: &str) -> Option<&TopicDescription> {
        self.topology.topic(name)
    }

    /// One partition of a topic.
    pub(crate) fn partition(&self, topic: &str, partition: i32) -> Option<&PartitionDescription> {
        let partitions = &self.topic(topic)?.partitions;
        partitions.get(partitions.binary_search_by_key(&partition, |it| it.partition).ok()?)
    }

    /// The changes that the console itself has seen, the newest first.
    pub(crate) fn events(&self) -> impl Iterator<Item = &Event> {
        self.events.list.iter()
    }

    /// Whether the partition got its leader a moment ago.
    pub(crate) fn has_new_leader(&self, topic: &str, partition: i32) -> bool {
        self.events.has_new_leader(topic, partition, self.at_ms)
    }

    /// Whether the offsets have been asked for in this visit.
    pub(crate) fn has_offsets(&self) -> bool {
        self.offsets.is_some()
    }

    /// The offsets of a partition, and the size of its leader's log.
    pub(crate) fn extent(&self, topic: &str, partition: i32) -> Extent {
        let bounds = usize::try_from(partition)
            .ok()
            .and_then(|index| self.bounds(topic).get(index));
        let leader = self.partition(topic, partition).and_then(|partition| partition.leader);
        let size = leader.and_then(|leader| self.replica_size(leader, topic, partition));
        Extent {
            start_offset: bounds.and_then(|bounds| bounds.start),
            end_offset: bounds.and_then(|bounds| bounds.end),
            size_bytes: size.and_then(|size| size.try_into().ok()),
        }
    }

    /// The number of offsets in the topic's partitions.
    pub(crate) fn records(&self, topic: &str) -> Option<i64> {
        let counts = self
            .bounds(topic)
            .iter()
            .filter_map(|it| Some((it.end? - it.start?).max(0)));
        counts.reduce(i64::saturating_add)
    }

    /// Whether sizes are known, or why not.
    pub(crate) fn sizes(&self) -> Option<Answer<()>> {
        let brokers = &self.disks.as_ref()?.brokers;
        let has_sizes = brokers.values().any(|disks| !disks.node.log_dirs.is_empty());
        let problem = brokers.values().find_map(|disks| disks.problem.clone());
        Some(problem.filter(|_| !has_sizes).map_or(Ok(()), Err))
    }

    /// The size of one replica.
    pub(crate) fn replica_size(&self, broker: i32, topic: &str, partition: i32) -> Option<u64> {
        self.disks.as_ref()?.size(broker, topic, partition)
    }

    /// The size of the topic's leaders.
    pub(crate) fn size(&self, topic: &str) -> Option<u64> {
        let partitions = self.topic(topic)?.partitions.iter();
        let sizes = partitions.filter_map(|it| self.replica_size(it.leader?, topic, it.partition));
        sizes.reduce(u64::saturating_add)
    }

    /// The size of all the topic's replicas on running brokers.
    pub(crate) fn stored(&self, topic: &str) -> Option<u64> {
        let replicas = self
            .disks
            .as_ref()?
            .brokers
            .values()
            .filter_map(|it| it.sizes.get(topic));
        replicas.flat_map(BTreeMap::values).copied().reduce(u64::saturating_add)
    }

    /// The topic's current records per second. It needs two samples.
    pub(crate) fn rate(&self, topic: &str) -> Option<f64> {
        let is_known = self.bounds(topic).iter().any(|bounds| bounds.end.is_some());
        self.history.read().rate(Some(topic)).filter(|_| is_known)
    }

    /// The current records per second of all topics but the internal ones.
    pub(crate) fn cluster_rate(&self) -> Option<f64> {
        self.history.read().rate(None).filter(|_| self.has_offsets())
    }

    /// The partition's current records per second.
    pub(crate) fn partition_rate(&self, topic: &str, partition: i32) -> Option<f64> {
        let index = usize::try_from(partition).ok()?;
        self.bounds(topic).get(index)?.end?;
        self.history.read().partition_rate(topic, index)
    }

    /// The recent records per second of a topic, the oldest first. `None` is a gap.
    pub(crate) fn sparkline(&self, topic: &str) -> Vec<Option<f64>> {
        let rates = self.rates(Some(topic), self.fitting_span_ms(&SPARKLINE_SPANS_MS), SPARKLINE_POINTS);
        rates.points.into_iter().map(|(_, rate)| rate).collect()
    }

    /// The shortest of the ascending `spans_ms` that holds as many samples as the longest.
    pub(crate) fn fitting_span_ms(&self, spans_ms: &[i64]) -> i64 {
        let (history, longest) = (self.history.read(), spans_ms.last().copied().unwrap_or(KEPT_MS));
        let sampled = history.newest_ms().zip(history.oldest_ms(longest));
        let needed = sampled.map_or(0, |(newest, oldest)| newest - oldest);
        spans_ms.iter().copied().find(|span| *span >= needed).unwrap_or(longest)
    }

    /// The records per second of a topic or of all, in `points` steps up to the newest sample.
    pub(crate) fn rates(&self, topic: Option<&str>, span_ms: i64, points: usize) -> Rates {
        if !self.has_offsets() {
            return Rates::default();
        }
        self.history.read().rates(topic, span_ms, points)
    }

    /// The age of the record at `offset`, from the sampled end offsets.
    pub(crate) fn estimated_age(&self, topic: &str, partition: i32, offset: i64) -> Option<Estimate> {
        let index = usize::try_from(partition).ok().filter(|_| self.has_offsets())?;
        self.history.read().age(topic, index, offset)
    }

    /// Whether all parts of the [`Self::description`] have been asked for.
    pub(crate) fn has_health(&self) -> bool {
        self.control.is_some() && self.disks.is_some() && self.min_isrs.is_some()
    }

    /// The nodes and the problems, as far as they are known.
    pub(crate) fn description(&self) -> &ClusterDescription {
        self.description.get_or_init(|| health::describe(self))
    }

    /// The metadata quorum.
    pub(crate) fn quorum(&self) -> Option<Answer<&QuorumDescription>> {
        Some(self.control.as_ref()?.quorum.as_ref().map_err(Clone::clone))
    }

    /// The `min.insync.replicas` of each topic. A topic is missing in its first seconds.
    pub(crate) fn min_isrs(&self) -> Option<Answer<&BTreeMap<String, usize>>> {
        Some(self.min_isrs.as_ref()?.as_deref().map_err(Clone::clone))
    }

    /// The topic's `min.insync.replicas`.
    pub(crate) fn min_isr(&self, topic: &str) -> Option<usize> {
        self.min_isrs.as_ref()?.as_ref().ok()?.get(topic).copied()
    }

    /// The running reassignments.
    pub(crate) fn moves(&self) -> Option<Answer<&BTreeMap<TopicPartition, Reassignment>>> {
        Some(self.control.as_ref()?.moves.as_ref().map_err(Clone::clone))
    }

    /// The partition's running reassignment.
    pub(crate) fn moving(&self, topic: &str, partition: i32) -> Option<&Reassignment> {
        let moves = self
            .control
            .as_ref()?
            .moves
            .as_ref()
            .ok()
            .filter(|moves| !moves.is_empty())?;
        moves.get(&(topic.to_owned(), partition))
    }

    /// How far a reassignment has come.
    pub(crate) fn progress(&self, place: &TopicPartition) -> Option<Progress> {
        self.disks.as_ref()?.moves.get(place).copied()
    }

    /// The offsets of the topic's partitions. There are none if they belong to an earlier topic of this name.
    fn bounds(&self, name: &str) -> &[Bounds] {
        let found = self.offsets.as_ref().and_then(|offsets| offsets.get(name));
        let found = found.filter(|found| self.topic(name).is_some_and(|topic| topic.topic_id == found.id));
        found.map_or(&[], |found| &found.partitions)
    }
}

#[cfg(test)]
mod tests {
    use crate::sampler::fixture::{topic, topology};

    #[test]
    fn a_new_visit_keeps_events_and_history_but_no_old_part() {
        let topics = || vec![topic("t", &[(1, &[1], &[1])])];
        let snapshot = crate::sampler::fixture::snapshot(&[1], topics());
        let snapshot = snapshot.with_ends(0, &[("t", &[0])]).with_ends(1_000, &[("t", &[9])]);
        assert_eq!(
            snapshot.followed_by(topology(&[1], topics()), 2_000, true).rate("t"),
            Some(9.0)
        );
        let later = snapshot.followed_by(topology(&[1, 2], topics()), 60_000, false);
        assert_eq!(
            (later.rate("t"), later.cluster_rate(), later.records("t")),
            (None, None, None)
        );
        assert!(later.sparkline("t").is_empty());
        assert_eq!(later.history.read().newest_ms(), Some(1_000));
        assert_eq!(
            later.events().map(|event| event.was_watched).collect::<Vec<_>>(),
            [false]
        );
    }
}
