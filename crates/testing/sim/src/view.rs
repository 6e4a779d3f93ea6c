//! A snapshot of the cluster: the replicas and metadata images of every running node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use controller::raft::{AppliedImage, MetadataQuorum};
use metadata::MetadataImage;
use types::{BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, Offset, TopicIdPartition};

use crate::clients::TOPIC;
use crate::fabric::NodeId;
use crate::node::Node;
use crate::queues::LETTERS;
use crate::transactions::TABLE;

/// The topic of the group coordinators.
pub(crate) const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The topic of the transaction coordinators.
pub(crate) const TRANSACTIONS_TOPIC: &str = "__transaction_state";
/// The topic of the share-partitions' states.
pub(crate) const SHARE_STATE_TOPIC: &str = "__share_group_state";
/// The topic of the schema registry.
pub(crate) const SCHEMAS_TOPIC: &str = "_schemas";
/// The topics that most workloads compact.
pub(crate) const COMPACTED: [&str; 4] = [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, TABLE, SCHEMAS_TOPIC];

/// One replica.
#[derive(Debug, Clone)]
pub(crate) struct ReplicaView {
    pub(crate) node: NodeId,
    /// Which of the node's processes this is: 1 for the first, and one more after each restart.
    pub(crate) life: u64,
    pub(crate) id: TopicIdPartition,
    pub(crate) is_leader: bool,
    pub(crate) leader_epoch: LeaderEpoch,
    /// The first offset for clients. With tiered records, it is below the local `log_start`.
    pub(crate) first_offset: Offset,
    pub(crate) log_start: Offset,
    /// The replica may drop its records below this offset.
    pub(crate) tiered_end: Offset,
    pub(crate) high_watermark: Offset,
    pub(crate) last_stable_offset: Offset,
    pub(crate) log_end: Offset,
    pub(crate) is_compacted: bool,
}

/// One running node.
#[derive(Debug)]
pub(crate) struct NodeView {
    pub(crate) node: NodeId,
    pub(crate) life: u64,
    pub(crate) quorum: Option<MetadataQuorum>,
    pub(crate) applied: Option<Arc<AppliedImage>>,
    /// The epoch of the broker's registration.
    pub(crate) broker_epoch: Option<BrokerEpoch>,
    /// The broker's metadata image.
    pub(crate) image: Option<Arc<MetadataImage>>,
    pub(crate) replicas: BTreeMap<TopicIdPartition, ReplicaView>,
}

impl NodeView {
    /// Reads a node's state. Must be called inside the node's tokio runtime, because it needs that runtime's clock.
    pub(crate) fn of(node: NodeId, life: u64, running: &Node, compacted: &[&str]) -> Self {
        let parts = running.parts.lock();
        let quorum = parts.quorum.clone();
        let applied = quorum.as_ref().map(|quorum| Arc::clone(&quorum.images().borrow()));
        let mut replicas = BTreeMap::new();
        let mut image = None;
        let broker_epoch = parts.context.as_ref().map(|context| context.shared.broker_epoch());
        if let Some(context) = &parts.context {
            image = Some(context.shared.image.load_full());
            for partition in context.replicas.partitions() {
                let status = partition.status();
                let replica = ReplicaView {
                    node,
                    life,
                    id: partition.id(),
                    is_leader: status.is_leader,
                    leader_epoch: status.leader_epoch,
                    first_offset: partition.gauges().log_start_offset,
                    log_start: status.log_start_offset,
                    tiered_end: Offset(partition.tier_status().mark.map_or(0, |mark| mark.tiered_end)),
                    high_watermark: status.high_watermark,
                    last_stable_offset: Offset(status.high_watermark.0 - partition.gauges().last_stable_offset_lag),
                    log_end: status.log_end_offset,
                    is_compacted: compacted.contains(&partition.topic().as_str()),
                };
                replicas.insert(partition.id(), replica);
            }
        }
        Self {
            node,
            life,
            quorum,
            applied,
            broker_epoch,
            image,
            replicas,
        }
    }
}

/// A replica's committed batches from an offset on, and the offset after them.
pub(crate) fn committed_after(running: &Node, id: TopicIdPartition, from: Offset) -> Result<(Bytes, Offset), String> {
    let context = running.parts.lock().context.clone().ok_or("no broker")?;
    let partition = context.replicas.partition(id).ok_or("no replica")?;
    let read = partition.read_committed(from, 1 << 20);
    let (bytes, next, _) = read.map_err(|error| error.to_string())?;
    Ok((bytes, next))
}

/// Whether a replica's log goes beyond `offset` without having reached `epoch`.
pub(crate) fn has_older_epoch_at(running: &Node, id: TopicIdPartition, offset: Offset, epoch: LeaderEpoch) -> bool {
    let context = running.parts.lock().context.clone();
    let end = context
        .and_then(|context| context.replicas.partition(id))
        .map(|partition| partition.log_end());
    end.is_some_and(|(last_epoch, end)| last_epoch < epoch && end > offset)
}

/// The newest metadata image that any running controller has applied.
pub(crate) fn newest_image(views: &[NodeView]) -> Option<Arc<MetadataImage>> {
    views
        .iter()
        .filter_map(|view| view.applied.as_ref())
        .max_by_key(|applied| applied.offset)
        .map(|applied| Arc::clone(&applied.image))
}

/// The partitions that the invariants cover: those of the producers' topics and of the coordinators.
pub(crate) fn watched_partitions(image: &MetadataImage) -> Vec<TopicIdPartition> {
    let mut partitions = event_partitions(image);
    let others = COMPACTED
        .iter()
        .chain(&[SHARE_STATE_TOPIC, LETTERS, crate::combined::PEOPLE]);
    partitions.extend(others.flat_map(|topic| partitions_of(image, topic)));
    partitions
}

/// The nodes that are voters with their current directory id, according to the quorum's leader. The set is empty while
/// the leader has uncommitted entries. Those entries may include a membership change, during which the previous voters
/// still count.
pub(crate) fn voters(views: &[NodeView]) -> BTreeSet<NodeId> {
    let statuses: Vec<_> = views
        .iter()
        .filter_map(|view| Some((view.node, view.quorum.as_ref()?.status())))
        .collect();
    let leader = statuses
        .iter()
        .max_by_key(|(node, status)| (status.leader == Some(BrokerId(*node)), status.term));
    let Some((_, seen)) = leader else {
        return BTreeSet::new();
    };
    let votes = |node: NodeId, directory: DirectoryId| {
        let mut of_node = seen.voters.iter().filter(|voter| voter.node_id == BrokerId(node));
        let voter = of_node.next();
        voter.is_some_and(|voter| voter.directory_id == directory) && of_node.next().is_none()
    };
    if seen.commit_index < seen.last_index {
        return BTreeSet::new();
    }
    statuses
        .iter()
        .filter(|(node, status)| votes(*node, status.directory_id))
        .map(|(node, _)| *node)
        .collect()
}

/// Describes a node that is a voter with both its old and its new directory id. That is allowed only during a change of
/// voters.
pub(crate) fn two_votes(views: &[NodeView]) -> Option<String> {
    views.iter().find_map(|view| {
        let status = view.quorum.as_ref()?.status();
        let nodes: BTreeSet<BrokerId> = status.voters.iter().map(|voter| voter.node_id).collect();
        (nodes.len() < status.voters.len()).then(|| format!("as node {} has it: {:?}", view.node, status.voters))
    })
}

/// The partitions of the producers' topic.
pub(crate) fn event_partitions(image: &MetadataImage) -> Vec<TopicIdPartition> {
    partitions_of(image, TOPIC)
}

/// The partitions of a topic, if it exists.
pub(crate) fn partitions_of(image: &MetadataImage, name: &str) -> Vec<TopicIdPartition> {
    let Some(topic) = image.topic(name) else {
        return Vec::new();
    };
    topic
        .partitions()
        .map(|(partition, _)| TopicIdPartition {
            topic_id: topic.id,
            partition,
        })
        .collect()
}
