//! AddOffsetsToTxn (25): adds a group's partition of `__consumer_offsets` to a transaction.

use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::partition_for;
use coordinator::transaction::AddPartitions;
use replicas::OFFSETS_TOPIC;
use types::{ProducerIdAndEpoch, TopicName, TopicPartition, TransactionVersion};
use wire::messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};

use super::producer_call::{FENCED_SINCE, code_of};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: AddOffsetsToTxnRequest = decode(&header, request.body)?;
    // `__consumer_offsets` may not exist yet, because producers send the group's FindCoordinator after this request. In
    // that case, the partition is computed from the configured partition count.
    let configured = |_| partition_for(&body.group_id, broker.config.groups.offsets_topic_num_partitions);
    let partition = broker.groups.partition_of(&body.group_id).unwrap_or_else(configured);
    let add = AddPartitions {
        connection: Some(request.client.id),
        producer: ProducerIdAndEpoch::new(body.producer_id.0, body.producer_epoch),
        partitions: vec![TopicPartition {
            topic: TopicName::new(OFFSETS_TOPIC),
            partition,
        }],
        topic_ids: Vec::from_iter(broker.shared.image.load().topic(OFFSETS_TOPIC).map(|topic| topic.id)),
        version: TransactionVersion::V1,
    };
    let outcome = async {
        access.check(Operation::Write, Resource::transactional_id(&body.transactional_id))?;
        access.check(Operation::Read, Resource::group(&body.group_id))?;
        broker
            .transaction_calls
            .add_here(&body.transactional_id, add, false)
            .await
    };
    let code = code_of(&outcome.await, header.api_version >= FENCED_SINCE);
    respond(&header, &AddOffsetsToTxnResponse::default().with_error_code(code))
}
