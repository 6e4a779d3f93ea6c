//! A producer that writes large batches as fast as the cluster acknowledges them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use records::{BatchBuilder, NewRecord};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{ProduceRequest, TopicName};
use wire::protocol::StrBytes;

use crate::clients::{COMMIT_MS, Client};
use crate::fabric::NodeId;

pub(super) const BACKFILL: &str = "backfill";
const BATCH_BYTES: usize = 50_000;
const ANSWER: Duration = Duration::from_secs(30);

/// The producer's settings.
#[derive(Debug, Clone)]
pub(super) struct Backfill {
    pub(super) leader: NodeId,
    pub(super) partition: i32,
    /// The bytes that all these producers may still send. It bounds the simulation's memory.
    pub(super) left_bytes: Arc<AtomicU64>,
}

impl Backfill {
    pub(super) async fn run(self, mut client: Client) {
        let record = NewRecord::new(client.clients.network.now(), "", vec![b'b'; BATCH_BYTES]);
        let partition = PartitionProduceData::default()
            .with_index(self.partition)
            .with_records(BatchBuilder::new().with(record).finish().ok());
        let topic = TopicProduceData::default()
            .with_name(TopicName(StrBytes::from_static_str(BACKFILL)))
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(COMMIT_MS)
            .with_topic_data(vec![topic]);
        let take = |left: u64| left.checked_sub(BATCH_BYTES as u64);
        while self
            .left_bytes
            .try_update(Ordering::Relaxed, Ordering::Relaxed, take)
            .is_ok()
        {
            let answer = client.call(self.leader, 9, &request, ANSWER).await;
            let topics = answer.iter().flat_map(|answer| &answer.responses);
            if !topics
                .flat_map(|topic| &topic.partition_responses)
                .any(|it| it.error_code == 0)
            {
                client.rest(1_000..2_000).await;
            }
        }
    }
}
