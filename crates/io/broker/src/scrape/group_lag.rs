//! Computes the lag of the groups that this broker coordinates.
//!
//! A partition's high watermark is taken from the local replica if that replica is in sync. Otherwise this broker sends
//! ListOffsets to the leader, on the inter-broker listener. If the leader doesn't answer in time, the lag is unknown.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use client::{ClientError, Isolation, LATEST, offsets_in, offsets_request};
use coordinator::GroupProgress;
use futures::future::join_all;
use metadata::MetadataImage;
use rpc::PeerAddress;
use tokio::time::timeout;
use types::{BrokerId, ErrorCode, Offset, PartitionIndex, TopicName};

use super::share_lag::{SharePartitionValue, share_lags, share_states};
use super::snapshot::SOURCE_WAIT;
use crate::context::BrokerContext;

/// The released target of this module.
const LOG_TARGET: &str = "broker::metrics::group_lag";
/// Maximum partitions in one ListOffsets request, so that the request occupies a thread of the leader only briefly.
const PARTITIONS_PER_REQUEST: usize = 500;
/// The ListOffsets version to send. It is the newest version for which the leader reads the latest offset without the
/// partition's lock.
const LIST_OFFSETS_VERSION: i16 = 3;

type TopicPartition = (TopicName, PartitionIndex);
pub(super) type HighWatermarks = HashMap<TopicPartition, Offset>;

/// A group with its position in each partition.
#[derive(Debug)]
pub struct GroupLag {
    /// The consumer group's id.
    pub group_id: String,
    /// The number of members in the group.
    pub members: usize,
    /// The existing topics for which the group has committed offsets, with its lag in each partition.
    pub topics: Vec<(TopicName, Vec<PartitionLag>)>,
}

/// A group's position in one partition.
#[derive(Debug)]
pub struct PartitionLag {
    /// The partition's index in its topic.
    pub index: PartitionIndex,
    /// The committed offset.
    pub committed: Offset,
    /// The high watermark minus the committed offset, if both are known.
    pub lag: Option<i64>,
}

/// The lag of the groups with committed offsets, if `with_offsets` is set, and the lag of share groups.
pub(super) async fn group_lags(
    broker: &BrokerContext,
    image: &MetadataImage,
    with_offsets: bool,
) -> (Vec<GroupLag>, Vec<SharePartitionValue>) {
    let mut groups = timeout(SOURCE_WAIT, broker.groups.progress()).await.unwrap_or_default();
    groups.retain(|group| with_offsets || !group.share_partitions.is_empty());
    let (ends, states) = tokio::join!(biased; high_watermarks(broker, image, &groups), share_states(broker, &groups));
    let lags = groups.into_iter().map(|group| {
        let existing = group
            .offsets
            .into_iter()
            .filter(|(topic, _)| image.topic(topic.as_str()).is_some());
        let topics = existing.map(|(topic, offsets)| {
            let partitions = offsets.into_iter().map(|(index, committed)| {
                let end = ends.get(&(topic.clone(), index)).filter(|_| committed.0 >= 0);
                // The lag is clamped at zero. If this broker is a follower, its high watermark may be below the group's
                // committed offset.
                let lag = end.map(|end| end.0.saturating_sub(committed.0).max(0));
                PartitionLag { index, committed, lag }
            });
            let partitions = partitions.collect();
            (topic, partitions)
        });
        GroupLag {
            group_id: group.group_id,
            members: group.members,
            topics: topics.collect(),
        }
    });
    (lags.collect(), share_lags(image, &states, &ends))
}

async fn high_watermarks(broker: &BrokerContext, image: &MetadataImage, groups: &[GroupProgress]) -> HighWatermarks {
    let mut ends = HighWatermarks::new();
    let mut remote: BTreeMap<BrokerId, BTreeSet<TopicPartition>> = BTreeMap::new();
    let committed = groups.iter().flat_map(|group| &group.offsets);
    let committed = committed.map(|(name, offsets)| (name, Vec::from_iter(offsets.iter().map(|(index, _)| *index))));
    let shared = groups.iter().flat_map(|group| &group.share_partitions);
    let shared = shared.map(|(_, name, indexes)| (name, indexes.clone()));
    for (name, indexes) in committed.chain(shared) {
        let Some(topic) = image.topic(name.as_str()) else {
            continue;
        };
        for index in &indexes {
            let Some(registration) = topic.partition(*index) else {
                continue;
            };
            if registration.isr.contains(&broker.shared.local)
                && let Ok(replica) = broker.replicas.partition_by_name(name.as_str(), *index)
            {
                ends.insert((name.clone(), *index), replica.gauges().high_watermark);
            } else if let Some(leader) = registration.leader {
                remote.entry(leader).or_default().insert((name.clone(), *index));
            }
        }
    }
    let calls = remote.into_iter().map(|(leader, partitions)| async move {
        let listener = image.broker(leader)?.listener(&broker.config.listeners.inter_broker)?;
        let address = PeerAddress::new(&listener.host, listener.port).to_string();
        let (partitions, mut ends) = (Vec::from_iter(partitions), HighWatermarks::new());
        let outcome = timeout(SOURCE_WAIT, ask_leader(broker, &address, &partitions, &mut ends)).await;
        if !matches!(outcome, Ok(Ok(()))) {
            tracing::debug!(target: LOG_TARGET, %leader, ?outcome, "failed to list offsets for the lag metrics");
        }
        Some(ends)
    });
    ends.extend(join_all(calls).await.into_iter().flatten().flatten());
    ends
}

async fn ask_leader(
    broker: &BrokerContext,
    address: &str,
    partitions: &[TopicPartition],
    ends: &mut HighWatermarks,
) -> Result<(), ClientError> {
    let login = &broker.security.broker_client;
    let mut client = broker.dialer.dial(login, address, "klamm-metrics", SOURCE_WAIT).await?;
    for some in partitions.chunks(PARTITIONS_PER_REQUEST) {
        let asked = Vec::from_iter(some.iter().map(|(topic, index)| (topic.as_str(), index.0, None)));
        let request = offsets_request(asked, LATEST, Isolation::Uncommitted);
        let response = client.call_up_to(&request, LIST_OFFSETS_VERSION, SOURCE_WAIT).await?;
        for (topic, listed) in offsets_in(&response) {
            if listed.error_code == ErrorCode::None.code() {
                let place = (TopicName::new(topic), PartitionIndex(listed.partition_index));
                ends.insert(place, Offset(listed.offset));
            }
        }
    }
    Ok(())
}
