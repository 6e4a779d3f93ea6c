//! Delays a Produce request until the disks of its partitions can take it.
//!
//! The request waits before its first append, and its connection reads nothing meanwhile (CONN-7). So the batches keep their
//! order, and TCP slows the producer down. A retriable error would let later batches overtake, and lose those with `acks=0`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use replicas::{Partition, Prefetch};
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
    let mut demands = BTreeMap::<usize, Demand>::new();
    for_each_batch(broker, topics, |id, bytes| {
        if let Some(partition) = broker.replicas.partition(id) {
            let demand = demands.entry(partition.directory()).or_default();
            demand.bytes += bytes;
            demand.partitions.push(partition);
        }
    });
    demands
}

/// Visits the partition and the size of each batch whose topic exists.
fn for_each_batch(broker: &BrokerContext, topics: &[TopicProduceData], mut visit: impl FnMut(TopicIdPartition, usize)) {
    let image = broker.shared.image.load();
    for topic in topics {
        let by_name = || Some(image.topic(topic.name.0.as_str())?.id);
        let Some(topic_id) = topic_id(topic.topic_id).or_else(by_name) else {
            continue;
        };
        for part in &topic.partition_data {
            let (partition, bytes) = (PartitionIndex(part.index), part.records.as_ref().map_or(0, Bytes::len));
            visit(TopicIdPartition { topic_id, partition }, bytes);
        }
    }
}

/// The logs of a request, whose appends wait for a slow disk together.
pub(super) struct RequestLogs {
    ids: Vec<TopicIdPartition>,
    prefetch: Prefetch,
}

impl RequestLogs {
    pub(super) fn new(broker: &BrokerContext, topics: &[TopicProduceData]) -> Self {
        let (mut ids, prefetch) = (Vec::new(), Prefetch::default());
        if !matches!(topics, [only] if only.partition_data.len() == 1) {
            for_each_batch(broker, topics, |id, _| ids.push(id));
        }
        Self { ids, prefetch }
    }

    pub(super) fn before_append(&mut self, broker: &BrokerContext, next: &Partition) {
        let all = self.ids.iter().filter_map(|id| broker.replicas.partition(*id));
        self.prefetch.before_append(next, all.filter(|it| it.is_named_leader()));
    }
}

#[cfg(test)]
#[path = "produce_delay_tests.rs"]
mod tests;
