//! Replicas that are large enough for the limit of four moves, and for the throttle.

use std::time::Duration;

use records::{BatchBuilder, NewRecord};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{ProduceRequest, TopicName};

use crate::clients::{COMMIT_MS, Client};
use crate::keeping::Action;
use crate::mirror::{Outcome, ensure};
use crate::world::World;

/// The topic. Its partitions begin on brokers 1 and 2.
pub(super) const BALLAST: &str = "ballast";
const PARTITIONS: i32 = 6;
/// A little more than a small move has.
const PARTITION_BYTES: usize = 1_100_000;
/// The size of the topic on one broker.
#[cfg(test)]
pub(super) const BALLAST_BYTES: u64 = PARTITIONS as u64 * PARTITION_BYTES as u64;
/// Brokers report a change of their size within this time.
const REPORT_MS: u64 = 1_100;

impl World {
    pub(super) fn write_ballast(&mut self) -> Outcome {
        let replicas = (0..PARTITIONS).map(|_| vec![1, 2]).collect();
        self.change_topic(BALLAST, Action::Create(replicas, &[("max.message.bytes", "2000000")]))?;
        for partition in 0..PARTITIONS {
            let client = Client::new(self.clients.clone(), self.seed());
            let code = self.perform("writing ballast", write(client, partition))?;
            ensure(code == Some(0), "LIVE", || {
                format!("ballast was answered with {code:?}")
            })?;
        }
        self.run_for(REPORT_MS)
    }
}

/// Returns the response's error code.
async fn write(mut client: Client, partition: i32) -> Option<i16> {
    let mut batch = BatchBuilder::new();
    let now = client.clients.network.now();
    batch.append(NewRecord::new(now, vec![b'k'], vec![b'v'; PARTITION_BYTES]));
    let partition = PartitionProduceData::default()
        .with_index(partition)
        .with_records(Some(batch.finish().ok()?));
    let topic = TopicProduceData::default()
        .with_name(TopicName(BALLAST.into()))
        .with_partition_data(vec![partition]);
    let request = ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(COMMIT_MS)
        .with_topic_data(vec![topic]);
    let response = client.call(1, 9, &request, Duration::from_secs(5)).await.ok()?;
    Some(response.responses.first()?.partition_responses.first()?.error_code)
}
