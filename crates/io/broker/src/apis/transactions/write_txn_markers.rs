//! WriteTxnMarkers (27): an operator aborts a hanging transaction. Klamm's own coordinators don't use this API: they
//! send their markers through the module `transactions`.

use std::sync::Arc;

use access::{Operation, Resource};
use metadata::audit::AUDIT_TOPIC;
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
                    // Only the topic's leader writes to it (AUDITING-5).
                    Ok(()) if name.as_str() == AUDIT_TOPIC => Err(ErrorCode::InvalidTopicException),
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

#[cfg(test)]
mod tests {
    use wire::messages::TopicName;
    use wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};

    use super::*;
    use crate::apis::exchange::text;
    use crate::apis::fixture::LoneBroker;

    #[tokio::test(start_paused = true)]
    async fn no_client_writes_a_marker_to_the_audit_trail() {
        let lone = LoneBroker::with_topics(&[AUDIT_TOPIC]).await;
        let topic = WritableTxnMarkerTopic::default()
            .with_name(TopicName(text(AUDIT_TOPIC)))
            .with_partition_indexes(vec![0]);
        let marker = WritableTxnMarker::default()
            .with_transaction_result(true)
            .with_topics(vec![topic]);
        let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
        let code = lone.ask(1, &request).await.markers[0].topics[0].partitions[0].error_code;
        assert_eq!(code, ErrorCode::InvalidTopicException.code());
    }
}
