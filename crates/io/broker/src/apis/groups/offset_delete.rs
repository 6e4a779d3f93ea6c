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
use crate::apis::client_changes::{Change, ClientChanges};
use crate::apis::exchange::{Handled, decode, respond, topic_name};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let changes = ClientChanges::new(&broker, &request.client, header.api_key);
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
    let outcomes = match check_group(&access, Operation::Delete, &body.group_id) {
        Ok(()) => delete(&broker, changes, asked).await,
        Err(error) => Err(error),
    };
    let response = match outcomes {
        Ok(outcomes) => OffsetDeleteResponse::default().with_topics(to_response(&body, &outcomes, permitted)),
        Err(error) => OffsetDeleteResponse::default().with_error_code(error.code()),
    };
    respond(&header, &response)
}

async fn delete(
    broker: &BrokerContext,
    changes: ClientChanges<'_>,
    asked: OffsetDeleteRequest,
) -> Result<HashMap<(TopicName, PartitionIndex), ErrorCode>, ErrorCode> {
    let group = asked.group_id.as_str();
    let attempts = asked.topics.iter().map(|it| it.topic.as_str());
    let attempts = Vec::from_iter(attempts.map(|topic| changes.begin(Change::Offsets { group, topic })));
    let request = GroupRequest::OffsetDelete(asked.clone());
    let outcomes = ask(broker, group, request, pick!(OffsetDelete))
        .await
        .and_then(|answer| {
            let results = answer.partitions.into_iter();
            let by_place = results.map(|result| ((result.topic, result.partition), result.error));
            match answer.error {
                ErrorCode::None => Ok(by_place.collect::<HashMap<_, _>>()),
                error => Err(error),
            }
        });
    for (attempt, TopicPartitions { topic, partitions }) in attempts.into_iter().zip(&asked.topics) {
        attempt.end(partitions.iter().filter_map(|index| match &outcomes {
            Ok(outcomes) => outcomes.get(&(topic.clone(), *index)).copied(),
            Err(error) => Some(*error),
        }));
    }
    changes.recorded().await;
    outcomes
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
