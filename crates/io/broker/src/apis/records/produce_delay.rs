//! Delays a Produce request until the disks of its partitions can take it.
//!
//! The request waits before its first append, and its connection reads nothing meanwhile (CONN-7). So the batches keep their
//! order, and TCP slows the producer down. A retriable error would let later batches overtake, and lose those with `acks=0`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use replicas::Partition;
use tokio::time::timeout;
use types::{PartitionIndex, TopicIdPartition};
use wire::messages::produce_request::TopicProduceData;

use crate::apis::exchange::{ApiFault, topic_id};
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

/// A request may wait this long, even if its own timeout is shorter. That timeout is meant for replication, and may be 0.
const PATIENCE_MIN: Duration = Duration::from_secs(30);

/// A request's batches for one log directory.
#[derive(Default)]
struct Demand {
    bytes: usize,
    partitions: Vec<Arc<Partition>>,
}

/// Waits for the disks.
///
/// # Errors
/// The client has given up by now. Its connection is never read again, so that no later batch takes this one's place.
pub(super) async fn wait_for_disks(
    broker: &BrokerContext,
    client: &ClientConnection,
    topics: &[TopicProduceData],
    patience: Duration,
) -> Result<(), ApiFault> {
    let pending = client.pending_append.try_lock();
    let ready = async {
        for Demand { mut bytes, partitions } in demands(broker, topics).into_values() {
            for partition in partitions {
                if partition.leader_disk_ready(bytes).await {
                    bytes = 0;
                }
            }
        }
    };
    if timeout(patience.max(PATIENCE_MIN), ready).await.is_err() {
        std::mem::forget(pending);
        return Err(ApiFault::DiskBusy);
    }
    Ok(())
}

fn demands(broker: &BrokerContext, topics: &[TopicProduceData]) -> BTreeMap<usize, Demand> {
    let (image, mut demands) = (broker.shared.image.load(), BTreeMap::<usize, Demand>::new());
    for topic in topics {
        let by_name = || Some(image.topic(topic.name.0.as_str())?.id);
        let Some(topic_id) = topic_id(topic.topic_id).or_else(by_name) else {
            continue;
        };
        for part in &topic.partition_data {
            let partition = PartitionIndex(part.index);
            if let Some(partition) = broker.replicas.partition(TopicIdPartition { topic_id, partition }) {
                let demand = demands.entry(partition.directory()).or_default();
                demand.bytes += part.records.as_ref().map_or(0, Bytes::len);
                demand.partitions.push(partition);
            }
        }
    }
    demands
}
