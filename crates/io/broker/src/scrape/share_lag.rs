//! The values of share-partitions in a scrape.
//!
//! The group's coordinator reports the lag, from the stored state. So a queue without members has a lag, too, although no
//! leader has loaded it. The partition's leader reports the records in flight.

use std::sync::Arc;

use coordinator::GroupProgress;
use coordinator::share_state::{SharePartitionKey, ShareState};
use futures::{StreamExt, stream};
use metadata::MetadataImage;
use metadata::proto::{Finding, FindingKind};
use queues::{ShareGauges, lag_of};
use tokio::time::sleep;
use types::{PartitionIndex, TopicIdPartition, TopicName};

use super::group_lag::HighWatermarks;
use super::snapshot::SOURCE_WAIT;
use crate::context::BrokerContext;

/// Maximum number of states that a scrape asks for at a time.
const REQUESTS_MAX: usize = 1_024;

/// A number about one share-partition.
#[derive(Debug)]
pub struct SharePartitionValue {
    /// The share group's id.
    pub group_id: Arc<str>,
    /// The partition's topic.
    pub topic: TopicName,
    /// The partition's index in its topic.
    pub index: PartitionIndex,
    /// The number.
    pub value: i64,
}

/// The stored states of the groups' share-partitions, as far as their coordinators answer in time (SCRAPE-2).
pub(super) async fn share_states(
    broker: &BrokerContext,
    groups: &[GroupProgress],
) -> Vec<(SharePartitionKey, ShareState)> {
    let mut keys = Vec::new();
    for group in groups {
        for (topic_id, _, indexes) in &group.share_partitions {
            let (topic_id, group_id) = (*topic_id, Arc::<str>::from(group.group_id.as_str()));
            let key =
                |partition| SharePartitionKey::new(Arc::clone(&group_id), TopicIdPartition { topic_id, partition });
            keys.extend(indexes.iter().copied().map(key));
        }
    }
    let summaries = stream::iter(keys).map(|key| async move {
        let state = broker.share_leaders.summary(&key).await.ok()??;
        Some((key, state))
    });
    let answered = summaries.buffer_unordered(REQUESTS_MAX).take_until(sleep(SOURCE_WAIT));
    let mut states: Vec<_> = answered.filter_map(std::future::ready).collect().await;
    states.sort_by(|left, right| left.0.cmp(&right.0));
    states
}

pub(super) fn share_lags(
    image: &MetadataImage,
    states: &[(SharePartitionKey, ShareState)],
    ends: &HighWatermarks,
) -> Vec<SharePartitionValue> {
    let lags = states.iter().filter_map(|(key, state)| {
        let (topic, index) = (
            &image.topic_by_id(key.partition.topic_id)?.name,
            key.partition.partition,
        );
        Some(SharePartitionValue {
            group_id: Arc::clone(&key.group_id),
            topic: topic.clone(),
            index,
            value: lag_of(state, *ends.get(&(topic.clone(), index))?)?,
        })
    });
    lags.collect()
}

/// One value of each share-partition that this broker has loaded.
pub(super) fn leader_values(
    loaded: &[ShareGauges],
    image: &MetadataImage,
    value: fn(&ShareGauges) -> i64,
) -> Vec<SharePartitionValue> {
    let loaded = loaded.iter().filter_map(|gauges| {
        Some(SharePartitionValue {
            topic: image.topic_by_id(gauges.partition.topic_id)?.name.clone(),
            index: gauges.partition.partition,
            group_id: Arc::clone(&gauges.group),
            value: value(gauges),
        })
    });
    loaded.collect()
}

/// The share-partitions that failing records block, for `klamm cluster describe`.
pub(crate) fn blocked_queues(broker: &BrokerContext) -> impl Iterator<Item = Finding> {
    let loaded = broker.share_partitions.gauges();
    let values = leader_values(&loaded, &broker.shared.image.load(), |it| it.blocked);
    values.into_iter().filter(|it| it.value > 0).map(|it| Finding {
        kind: FindingKind::QueueBlocked.into(),
        topic: it.topic.to_string(),
        partition: it.index.0,
        path: it.group_id.to_string(),
        ..Finding::default()
    })
}
