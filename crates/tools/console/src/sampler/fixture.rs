//! Samples for the tests of the sampler and of the pages.

use std::collections::BTreeMap;
use std::sync::Arc;

use admin::quorum::{QuorumDescription, QuorumReplica, QuorumRole};
use admin::topics::{PartitionDescription, TopicDescription};

use super::control::Control;
use super::disks::{BrokerDisks, Disks};
use super::offsets::{Bounds, Offsets, TopicOffsets};
use super::snapshot::Snapshot;
use super::topology::{Broker, Topology};

/// A topic from the leader, the replicas and the ISR of each partition. Leader -1 is none.
pub(crate) fn topic(name: &str, partitions: &[(i32, &[i32], &[i32])]) -> TopicDescription {
    let mut topic = TopicDescription::new(name.to_owned(), types::Uuid::nil(), false);
    for (partition, (leader, replicas, isr)) in (0..).zip(partitions) {
        topic.partitions.push(PartitionDescription {
            isr: isr.to_vec(),
            replicas: replicas.to_vec(),
            leader: Some(*leader).filter(|id| *id >= 0),
            leader_epoch: 0,
            offline_replicas: Vec::new(),
            last_known_elr: None,
            elr: None,
            partition,
        });
        topic.replication_factor = topic.replication_factor.max(replicas.len());
    }
    topic.partition_count = partitions.len();
    topic
}

/// A topology with these running brokers. The topics must be sorted.
pub(super) fn topology(brokers: &[i32], topics: Vec<TopicDescription>) -> Topology {
    let brokers = brokers.iter().map(|id| Broker {
        id: *id,
        host: format!("h{id}"),
        port: 9092,
        rack: None,
    });
    Topology::new(Some("cluster".to_owned()), brokers.collect(), topics)
}

/// Offsets from the end of each partition. A negative end is unknown.
pub(super) fn offsets(topics: &[(&str, &[i64])]) -> Offsets {
    let bounds = |end: &i64| Bounds {
        start: Some(0),
        end: Some(*end).filter(|end| *end >= 0),
        seen_ms: 0,
    };
    let entries = topics.iter().map(|(name, ends)| {
        let partitions = ends.iter().map(bounds).collect();
        (
            (*name).to_owned(),
            TopicOffsets {
                id: None,
                is_internal: false,
                partitions,
            },
        )
    });
    entries.collect()
}

/// A snapshot that has only Metadata. The topics must be sorted.
pub(crate) fn snapshot(brokers: &[i32], topics: Vec<TopicDescription>) -> Snapshot {
    Snapshot::new(topology(brokers, topics), "h1:9092".to_owned(), 0)
}

impl Snapshot {
    /// Adds a sample of end offsets.
    pub(crate) fn with_ends(mut self, at_ms: i64, topics: &[(&str, &[i64])]) -> Self {
        let offsets = offsets(topics);
        self.history.write().record(at_ms, 5_000, &offsets);
        self.offsets = Some(Arc::new(offsets));
        self
    }

    /// The snapshot after another Metadata response.
    pub(crate) fn then(&self, brokers: &[i32], topics: Vec<TopicDescription>) -> Self {
        self.followed_by(topology(brokers, topics), self.at_ms + 250, true)
    }

    /// The quorum has no leader, and this broker doesn't answer.
    pub(crate) fn without_majority(mut self, unreachable: i32) -> Self {
        let problem = crate::problem::Problem::failed("No controller.");
        self.control = Some(Arc::new(Control {
            brokers: Vec::new(),
            quorum: Err(problem.clone()),
            is_leaderless: true,
            moves: Err(problem),
        }));
        let (mut disks, mut broker) = (Disks::default(), BrokerDisks::default());
        broker.node.unreachable = Some("refused".to_owned());
        disks.brokers.insert(unreachable, Arc::new(broker));
        (self.disks, self.description) = (Some(Arc::new(disks)), Arc::default());
        self
    }

    /// Adds a healthy quorum, which the first voter leads, and one min ISR for all topics.
    pub(crate) fn with_health(mut self, voters: &[i32], min_isr: usize) -> Self {
        let leader = voters.first().copied();
        let replicas = voters.iter().map(|node| QuorumReplica {
            node: *node,
            role: if Some(*node) == leader {
                QuorumRole::Leader
            } else {
                QuorumRole::Voter
            },
            last_caught_up_ms_ago: Some(0),
            last_fetch_ms_ago: Some(0),
            lag: Some(0),
            log_end_offset: 10,
            address: None,
            directory_id: None,
        });
        let quorum = QuorumDescription {
            view: admin::cluster::View::default(),
            leader,
            epoch: 1,
            high_watermark: 10,
            replicas: replicas.collect(),
        };
        self.control = Some(Arc::new(Control {
            brokers: Vec::new(),
            quorum: Ok(quorum),
            is_leaderless: false,
            moves: Ok(BTreeMap::new()),
        }));
        let min_isrs = self.topics().iter().map(|topic| (topic.topic.clone(), min_isr));
        self.min_isrs = Some(Ok(Arc::new(min_isrs.collect())));
        self.more_care = Some(Ok(Vec::new()));
        self.groups = Some(Ok(Arc::new(super::groups::GroupsSample::of(Vec::new()))));
        (self.disks, self.description) = (Some(Arc::default()), Arc::default());
        self
    }
}
