//! AlterShareGroupOffsets (91, KIP-932): sets the start offsets of a share group without members.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::ShareRefusal;
use coordinator::share_state::INHERITED_START_OFFSET;
use metadata::MetadataImage;
use types::{ErrorCode, Offset, PartitionIndex, TopicIdPartition};
use wire::EXPECTED_TOPIC_TAG;
use wire::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic as AskedTopic;
use wire::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition as Partition, AlterShareGroupOffsetsResponseTopic as Topic,
};
use wire::messages::{AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse};

use super::share_answers::{check_served, message_of, reason_for};
use crate::apis::access::RequestAccess;
use crate::apis::client_changes::{Change, ClientChanges};
use crate::apis::exchange::{Handled, decode, is_expected, respond};
use crate::apis::groups::group_answers::check_group;
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let changes = ClientChanges::new(&broker, &request.client, header.api_key);
    let body: AlterShareGroupOffsetsRequest = decode(&header, request.body)?;
    let response = AlterShareGroupOffsetsResponse::default();
    let response = match alter(&broker, &access, changes, body).await {
        Ok(topics) => response.with_responses(topics),
        Err(refusal) => response
            .with_error_code(refusal.error.code())
            .with_error_message(reason_for(&refusal)),
    };
    changes.recorded().await;
    respond(&header, &response)
}

async fn alter(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    changes: ClientChanges<'_>,
    body: AlterShareGroupOffsetsRequest,
) -> Result<Vec<Topic>, ShareRefusal> {
    check_served(broker)?;
    check_group(access, Operation::Read, &body.group_id)?;
    let image = broker.shared.image.load_full();
    let found: Vec<Vec<Found>> = body.topics.iter().map(|topic| find(access, &image, topic)).collect();
    let offsets: BTreeMap<TopicIdPartition, Offset> = found.iter().flatten().flatten().copied().collect();
    let mut resets = Vec::new();
    for (topic, found) in body.topics.iter().zip(&found) {
        let set = found.iter().flatten();
        let set = Vec::from_iter(set.filter(|(_, offset)| *offset != INHERITED_START_OFFSET));
        if !set.is_empty() {
            let targets = set.iter().map(|(id, offset)| (id.partition.0, offset.0)).collect();
            let (group, topic) = (body.group_id.0.as_str(), topic.topic_name.0.as_str());
            resets.push((set, changes.begin(Change::Reset { group, topic, targets })));
        }
    }
    let altered = broker.share_groups.alter(&body.group_id.0, offsets, false).await;
    for (set, attempt) in resets {
        attempt.end(set.iter().map(|(id, _)| match altered.as_ref().map(|all| all.get(id)) {
            Ok(Some(result)) => result.err().unwrap_or(ErrorCode::None),
            Ok(None) => ErrorCode::UnknownServerError,
            Err(refusal) => refusal.error,
        }));
    }
    let altered = altered?;
    let topics = body.topics.into_iter().zip(found).map(|(topic, found)| {
        let is_forbidden = found.contains(&Err(ErrorCode::TopicAuthorizationFailed));
        let known = image
            .topic(&topic.topic_name.0)
            .filter(|_| !is_forbidden && !found.is_empty());
        let partitions = topic.partitions.iter().zip(found).map(|(partition, found)| {
            let result = found.and_then(|(id, _)| *altered.get(&id).unwrap_or(&Err(ErrorCode::UnknownServerError)));
            let error = result.err().unwrap_or(ErrorCode::None);
            Partition::default()
                .with_partition_index(partition.partition_index)
                .with_error_code(error.code())
                .with_error_message(message_of(error))
        });
        Topic::default()
            .with_topic_id(known.map(|topic| topic.id.0).unwrap_or_default())
            .with_partitions(partitions.collect())
            .with_topic_name(topic.topic_name)
    });
    Ok(topics.collect())
}

/// A requested partition with its new start offset, or the reason why it can't be altered.
type Found = Result<(TopicIdPartition, Offset), ErrorCode>;

fn find(access: &RequestAccess<'_>, image: &MetadataImage, asked: &AskedTopic) -> Vec<Found> {
    let permitted = access.check(Operation::Read, Resource::topic(&asked.topic_name.0));
    let topic = image
        .topic(&asked.topic_name.0)
        .filter(|topic| is_expected(topic.id, &asked.unknown_tagged_fields));
    let may_inherit = asked.unknown_tagged_fields.contains_key(&EXPECTED_TOPIC_TAG)
        && topic.is_some_and(|topic| !image.predecessors(topic.id).is_empty());
    let found = asked.partitions.iter().map(|asked| {
        permitted?;
        let partition = PartitionIndex(asked.partition_index);
        let topic = topic.filter(|topic| topic.partition(partition).is_some());
        let topic_id = topic.ok_or(ErrorCode::UnknownTopicOrPartition)?.id;
        // -1 asks the partition's leader to apply `share.auto.offset.reset` again.
        if asked.start_offset < -1 && !(may_inherit && asked.start_offset == INHERITED_START_OFFSET.0) {
            return Err(ErrorCode::InvalidRequest);
        }
        Ok((TopicIdPartition { topic_id, partition }, Offset(asked.start_offset)))
    });
    found.collect()
}
