//! Delays a Produce request until the disks of its partitions can take it.
//!
//! The request waits before its first append, and its connection reads nothing meanwhile (CONN-7). So the batches keep their
//! order, and TCP slows the producer down. A retriable error would let later batches overtake, and lose those with `acks=0`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use replicas::Partition;
use tokio::time::{sleep, timeout};
use types::{PartitionIndex, TopicIdPartition};
use wire::messages::produce_request::TopicProduceData;

use crate::apis::exchange::{ApiFault, topic_id};
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

/// A request may wait this long, even if its own timeout is shorter. That timeout is meant for replication, and may be 0.
const PATIENCE_MIN: Duration = Duration::from_secs(30);
const STALL_CHECK: Duration = Duration::from_secs(1);

/// A request's batches for one log directory.
#[derive(Default)]
struct Demand {
    bytes: usize,
    partitions: Vec<Arc<Partition>>,
}

/// Waits for the disks.
///
/// # Errors
/// The client has given up by now, or its request is in the way. The connection is never read again, so that no later batch
/// takes this one's place.
pub(super) async fn wait_for_disks(
    broker: &BrokerContext,
    client: &ClientConnection,
    topics: &[TopicProduceData],
    patience: Duration,
) -> Result<(), ApiFault> {
    let pending = client.pending_append.try_lock();
    let demands = demands(broker, topics);
    let directories = Vec::from_iter(demands.keys().copied());
    let must_leave = async {
        while !holds_up_other_disks(broker, &directories) {
            sleep(STALL_CHECK).await;
        }
    };
    let ready = async {
        for Demand { mut bytes, partitions } in demands.into_values() {
            for partition in partitions {
                if partition.leader_disk_ready(bytes).await {
                    bytes = 0;
                }
            }
        }
    };
    let is_ready = tokio::select! {
        biased;
        () = ready => true,
        _ = timeout(patience.max(PATIENCE_MIN), must_leave) => false,
    };
    if !is_ready {
        std::mem::forget(pending);
        return Err(ApiFault::DiskBusy);
    }
    Ok(())
}

/// Whether a request for a stalled directory holds memory that requests for a working one may be waiting for.
fn holds_up_other_disks(broker: &BrokerContext, directories: &[usize]) -> bool {
    let logs = broker.replicas.logs();
    directories.iter().any(|at| logs.health(*at).is_stalled())
        && logs.healths().any(|health| !health.is_stalled())
        && broker.shared.budgets.produce_requests.waiting() > 0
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
