//! OffsetDelete (47, KIP-496).

use std::collections::HashMap;
use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::{GroupRequest, OffsetDeleteRequest, TopicPartitions};
use types::{ErrorCode, PartitionIndex, TopicName};
use wire::messages::offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic};
use wire::messages::{self, OffsetDeleteResponse};

use super::group_answers::{ask, check_group, pick};
use crate::apis::access::RequestAccess;
use crate::apis::client_changes::ClientChanges;
use crate::apis::exchange::{Handled, decode, respond, topic_name};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: messages::OffsetDeleteRequest = decode(&header, request.body)?;
    let permitted = |name: &TopicName| access.check(Operation::Read, Resource::topic(name.as_str()));
    let topics: Vec<TopicPartitions> = {
        let image = broker.shared.image.load();
        let exists = |name: &TopicName, index: i32| {
            image
                .topic(name.as_str())
                .is_some_and(|topic| topic.partition(PartitionIndex(index)).is_some())
        };
        let topics = body.topics.iter().map(|topic| {
            let name = topic_name(&topic.name);
            let indexes = topic.partitions.iter().map(|partition| partition.partition_index);
            let partitions = indexes
                .filter(|index| permitted(&name).is_ok() && exists(&name, *index))
                .map(PartitionIndex)
                .collect();
            TopicPartitions {
                topic: name,
                partitions,
            }
        });
        topics.filter(|topic| !topic.partitions.is_empty()).collect()
    };
    let asked = OffsetDeleteRequest {
        group_id: body.group_id.0.to_string(),
        topics,
    };
    let answer = match check_group(&access, Operation::Delete, &body.group_id) {
        Ok(()) => {
            let request = GroupRequest::OffsetDelete(asked);
            ask(&broker, &body.group_id.0, request, pick!(OffsetDelete)).await
        }
        Err(error) => Err(error),
    };
    let response = match answer {
        Ok(answer) if answer.error.is_none() => {
            let outcomes: HashMap<(TopicName, PartitionIndex), ErrorCode> = answer
                .partitions
                .into_iter()
                .map(|result| ((result.topic, result.partition), result.error))
                .collect();
            OffsetDeleteResponse::default().with_topics(to_response(&body, &outcomes, permitted))
        }
        Ok(answer) => OffsetDeleteResponse::default().with_error_code(answer.error.code()),
        Err(error) => OffsetDeleteResponse::default().with_error_code(error.code()),
    };
    for topic in &response.topics {
        if topic
            .partitions
            .iter()
            .any(|it| it.error_code == ErrorCode::None.code())
        {
            ClientChanges::new(&broker, &request.client).deleted_offsets(&body.group_id.0, &topic.name.0);
        }
    }
    respond(&header, &response)
}

/// Builds the results per partition. A partition that is missing in `outcomes` wasn't sent to the coordinator, because
/// it doesn't exist or the client may not read its topic.
fn to_response(
    body: &messages::OffsetDeleteRequest,
    outcomes: &HashMap<(TopicName, PartitionIndex), ErrorCode>,
    permitted: impl Fn(&TopicName) -> Result<(), ErrorCode>,
) -> Vec<OffsetDeleteResponseTopic> {
    let topics = body.topics.iter().map(|topic| {
        let name = topic_name(&topic.name);
        let absent = permitted(&name).err().unwrap_or(ErrorCode::UnknownTopicOrPartition);
        let partitions = topic.partitions.iter().map(|partition| {
            let place = (name.clone(), PartitionIndex(partition.partition_index));
            let error = outcomes.get(&place).copied().unwrap_or(absent);
            OffsetDeleteResponsePartition::default()
                .with_partition_index(partition.partition_index)
                .with_error_code(error.code())
        });
        OffsetDeleteResponseTopic::default()
            .with_name(topic.name.clone())
            .with_partitions(partitions.collect())
    });
    topics.collect()
}
