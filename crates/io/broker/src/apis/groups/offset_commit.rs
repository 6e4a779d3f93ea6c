//! OffsetCommit (8). This handler refuses partitions that don't exist, and passes the others to the group coordinator.

use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::{OffsetCommitRequest, OffsetToCommit};
use metadata::MetadataImage;
use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicId};
use wire::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use wire::messages::{self, OffsetCommitResponse};

use super::group_answers::{check_not_late, commit_error, commit_origin, owned};
use crate::apis::access::RequestAccess;
use crate::apis::client_changes::{Change, ClientChanges};
use crate::apis::exchange::{Handled, decode, is_expected, respond, topic_name, wire_topic};
use crate::context::{ApiRequest, BrokerContext};

/// From this version on, OffsetCommit identifies topics by id.
const FIRST_VERSION_WITH_TOPIC_IDS: i16 = 10;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let mut body: messages::OffsetCommitRequest = decode(&header, request.body)?;
    let (mut topics, offsets) = {
        let image = broker.shared.image.load();
        if header.api_version >= FIRST_VERSION_WITH_TOPIC_IDS {
            name_topics(&image, &mut body);
        }
        let topics = skeleton(&image, &access, &body, header.api_version);
        let offsets = offsets(&image, &mut body, &topics);
        (topics, offsets)
    };
    if !offsets.is_empty() {
        let group_id = body.group_id.0.to_string();
        let changes = ClientChanges::new(&broker, &request.client, header.api_key);
        let is_from_tool = body.generation_id_or_member_epoch < 0 && changes.is_tool(header.client_id.as_deref());
        let of_tool = body.topics.iter().zip(&topics).filter(|_| is_from_tool);
        let resets = Vec::from_iter(of_tool.map(|(asked, answered)| {
            let pairs = asked.partitions.iter().zip(&answered.partitions);
            let open = pairs.filter(|(_, result)| result.error_code == ErrorCode::None.code());
            let targets = Vec::from_iter(open.map(|(it, _)| (it.partition_index, it.committed_offset)));
            let (group, topic, count) = (group_id.as_str(), asked.name.0.as_str(), targets.len());
            (
                count,
                (count > 0).then(|| changes.begin(Change::Reset { group, topic, targets })),
            )
        }));
        let asked = OffsetCommitRequest {
            api_version: header.api_version,
            group_id: group_id.clone(),
            generation_id: body.generation_id_or_member_epoch,
            member_id: body.member_id.to_string(),
            group_instance_id: owned(body.group_instance_id),
            retention_time_ms: body.retention_time_ms,
            is_from_tool,
            connection: request.client.id,
            origin: commit_origin(&broker, None),
            offsets,
        };
        // The connection reads no further request until this one is queued, so its commits keep their order (CONN-7).
        let turn = request.client.pending_append.try_lock();
        let answer = broker.groups.commit(asked, turn).await;
        check_not_late(&answer)?;
        // Only partitions without an error were sent to the coordinator. Its results are in the same order.
        let open = topics
            .iter_mut()
            .flat_map(|topic| &mut topic.partitions)
            .filter(|partition| partition.error_code == ErrorCode::None.code());
        for (position, partition) in open.enumerate() {
            partition.error_code = commit_error(&answer, position).code();
        }
        let mut first = 0;
        for (count, attempt) in resets {
            if let Some(attempt) = attempt {
                attempt.end((first..first + count).map(|position| commit_error(&answer, position)));
            }
            first += count;
        }
        if is_from_tool {
            changes.recorded().await;
        }
    }
    if header.api_version >= FIRST_VERSION_WITH_TOPIC_IDS {
        topics
            .iter_mut()
            .for_each(|topic| topic.name = messages::TopicName::default());
    }
    // As in Kafka, the response leaves out topics without partitions.
    topics.retain(|topic| !topic.partitions.is_empty());
    respond(&header, &OffsetCommitResponse::default().with_topics(topics))
}

/// Fills in the names of the topics that the request identifies by id. An unknown id gets an empty name.
fn name_topics(image: &MetadataImage, body: &mut messages::OffsetCommitRequest) {
    for topic in &mut body.topics {
        let found = image.topic_by_id(TopicId(topic.topic_id));
        topic.name = found.map(|found| wire_topic(&found.name)).unwrap_or_default();
    }
}

/// Builds the response's topics, with an error for every partition that doesn't exist or that the client may not read.
fn skeleton(
    image: &MetadataImage,
    access: &RequestAccess<'_>,
    body: &messages::OffsetCommitRequest,
    version: i16,
) -> Vec<OffsetCommitResponseTopic> {
    let group = access.check(Operation::Read, Resource::group(&body.group_id.0));
    let topics = body.topics.iter().map(|topic| {
        // An empty name stands for an unknown topic id. There is no topic to check a permission on.
        let permitted = group.and_then(|()| match topic.name.0.as_str() {
            "" => Ok(()),
            name => access.check(Operation::Read, Resource::topic(name)),
        });
        let found = image
            .topic(topic.name.0.as_str())
            .filter(|found| is_expected(found.id, &topic.unknown_tagged_fields));
        let partitions = topic.partitions.iter().map(|partition| {
            let index = PartitionIndex(partition.partition_index);
            let exists = found.is_some_and(|topic| topic.partition(index).is_some());
            let error = match permitted {
                Err(error) => error,
                Ok(()) if exists => ErrorCode::None,
                Ok(()) if found.is_none() && version >= FIRST_VERSION_WITH_TOPIC_IDS => ErrorCode::UnknownTopicId,
                Ok(()) => ErrorCode::UnknownTopicOrPartition,
            };
            OffsetCommitResponsePartition::default()
                .with_partition_index(index.0)
                .with_error_code(error.code())
        });
        OffsetCommitResponseTopic::default()
            .with_name(topic.name.clone())
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions.collect())
    });
    topics.collect()
}

/// Collects the offsets to commit. Partitions that already have an error in `topics` are skipped.
fn offsets(
    image: &MetadataImage,
    body: &mut messages::OffsetCommitRequest,
    topics: &[OffsetCommitResponseTopic],
) -> Vec<OffsetToCommit> {
    let mut offsets = Vec::new();
    for (asked, answer) in body.topics.iter_mut().zip(topics) {
        let topic = topic_name(&asked.name);
        let topic_id = image.topic(topic.as_str()).map(|found| found.id);
        for (partition, answer) in asked.partitions.iter_mut().zip(&answer.partitions) {
            if answer.error_code == ErrorCode::None.code() {
                offsets.push(OffsetToCommit {
                    topic: topic.clone(),
                    topic_id,
                    partition: PartitionIndex(partition.partition_index),
                    offset: Offset(partition.committed_offset),
                    leader_epoch: LeaderEpoch(partition.committed_leader_epoch),
                    metadata: owned(partition.committed_metadata.take()),
                });
            }
        }
    }
    offsets
}

#[cfg(test)]
mod tests {
    use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
    use wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
    use wire::messages::{GroupId, OffsetFetchRequest, TopicName};

    use super::*;
    use crate::apis::exchange::text;
    use crate::apis::fixture::{LoneBroker, topic_id_of};

    fn commit(topic: &str, offset: i64) -> messages::OffsetCommitRequest {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(0)
            .with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(TopicName(text(topic)))
            .with_partitions(vec![partition]);
        messages::OffsetCommitRequest::default()
            .with_group_id(GroupId(text("f")))
            .with_generation_id_or_member_epoch(-1)
            .with_topics(vec![topic])
    }

    /// The test broker leads only partition 0 of the offsets topic's three partitions. Group `f` maps to it.
    #[tokio::test]
    async fn a_commit_goes_through_the_partitions_log_and_is_fetched() {
        let lone = LoneBroker::with_topics(&["a", replicas::OFFSETS_TOPIC]).await;
        let error = loop {
            let answer: OffsetCommitResponse = lone.ask(9, &commit("a", 42)).await;
            let error = answer.topics[0].partitions[0].error_code;
            if error != ErrorCode::CoordinatorLoadInProgress.code() {
                break error;
            }
            tokio::task::yield_now().await;
        };
        assert_eq!(error, 0);
        let absent: OffsetCommitResponse = lone.ask(9, &commit("absent", 42)).await;
        assert_eq!(
            absent.topics[0].partitions[0].error_code,
            ErrorCode::UnknownTopicOrPartition.code()
        );
        for (id_of, offset, error) in [("a", 42, ErrorCode::None), ("b", 7, ErrorCode::UnknownTopicOrPartition)] {
            let (mut request, id) = (commit("a", offset), metadata::record::uuid_bytes(topic_id_of(id_of).0));
            request.topics[0]
                .unknown_tagged_fields
                .insert(wire::EXPECTED_TOPIC_TAG, id);
            assert_eq!(
                lone.ask(9, &request).await.topics[0].partitions[0].error_code,
                error.code()
            );
        }
        let topic = OffsetFetchRequestTopics::default()
            .with_name(TopicName(text("a")))
            .with_partition_indexes(vec![0]);
        let group = OffsetFetchRequestGroup::default()
            .with_group_id(GroupId(text("f")))
            .with_topics(Some(vec![topic]));
        let answer = lone
            .ask(9, &OffsetFetchRequest::default().with_groups(vec![group]))
            .await;
        assert_eq!(answer.groups[0].topics[0].partitions[0].committed_offset, 42);
    }
}
