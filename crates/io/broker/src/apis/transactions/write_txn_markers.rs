//! WriteTxnMarkers (27): an operator aborts a hanging transaction. Klamm's own coordinators don't use this API: they
//! send their markers through the module `transactions`.

use std::sync::Arc;

use access::{Operation, Resource};
use metadata::proto::{ClusterEvent, EventKind};
use types::{ErrorCode, PartitionIndex, ProducerIdAndEpoch, TopicPartition, TransactionMarker, TransactionVersion};
use wire::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use wire::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};

use crate::apis::access::RequestAccess;
use crate::apis::client_changes::ClientChanges;
use crate::apis::exchange::{Handled, decode, respond, topic_name};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let changes = ClientChanges::new(&broker, &request.client, header.api_key);
    let body: WriteTxnMarkersRequest = decode(&header, request.body)?;
    let permitted = access.check(Operation::Alter, Resource::CLUSTER);
    let mut response = WriteTxnMarkersResponse::default();
    for requested in body.markers {
        let marker = TransactionMarker {
            producer: ProducerIdAndEpoch::new(requested.producer_id.0, requested.producer_epoch),
            committed: requested.transaction_result,
            coordinator_epoch: requested.coordinator_epoch,
            version: TransactionVersion::v2_if(requested.transaction_version >= 2),
            attempt: None,
        };
        let mut result = WritableTxnMarkerResult::default().with_producer_id(requested.producer_id);
        for topic in requested.topics {
            let (name, mut partitions) = (topic_name(&topic.name), Vec::new());
            for index in topic.partition_indexes {
                let to = TopicPartition {
                    topic: name.clone(),
                    partition: PartitionIndex(index),
                };
                let written = match permitted {
                    Ok(()) => {
                        let verb = if marker.committed { "committed" } else { "aborted" };
                        let producer = requested.producer_id.0;
                        let text = format!("{verb} the transaction of producer {producer} in {name}-{index}");
                        let attempt =
                            changes.begin(ClusterEvent::new(EventKind::Records, text).of_topic(name.as_str()));
                        let written = broker.transaction_calls.write_marker(&to, marker).await;
                        attempt.end([written.err().unwrap_or(ErrorCode::None)]);
                        written
                    }
                    refused => refused,
                };
                let code = written.err().unwrap_or(ErrorCode::None).code();
                partitions.push(
                    WritableTxnMarkerPartitionResult::default()
                        .with_partition_index(index)
                        .with_error_code(code),
                );
            }
            result.topics.push(
                WritableTxnMarkerTopicResult::default()
                    .with_name(topic.name)
                    .with_partitions(partitions),
            );
        }
        response.markers.push(result);
    }
    changes.recorded().await;
    respond(&header, &response)
}
