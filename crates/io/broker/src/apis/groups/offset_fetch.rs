//! OffsetFetch (9): the committed offsets of one group, or from version 8 of several (KIP-709). An empty list of topics
//! requests nothing. Null, from version 2, requests all topics.

use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::{FetchedOffset, GroupRequest, OffsetFetchRequest, OffsetFetchResponse, Stability, TopicPartitions};
use futures::future::join_all;
use metadata::MetadataImage;
use metadata::levels::Level;
use replicas::{ResponseRoom, TRANSACTIONS_TOPIC};
use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName};
use wire::messages;
use wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use wire::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
};

use super::group_answers::{owned, pick, read, wire_group};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{ApiFault, Handled, decode, respond, text, topic_name, wire_topic};
use crate::apis::own_calls::saved_offsets;
use crate::clients::ClientConnection;
use crate::context::{ApiRequest, BrokerContext};

const FIRST_VERSION_WITH_GROUPS: i16 = 8;
const FIRST_VERSION_WITH_MEMBERS: i16 = 9;
const FIRST_VERSION_WITH_TOPIC_IDS: i16 = 10;
const FIRST_VERSION_WITH_ERROR: i16 = 2;
const FIRST_VERSION_WITH_LEADER_EPOCH: i16 = 5;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let version = header.api_version;
    let body: messages::OffsetFetchRequest = decode(&header, request.body)?;
    if let Some(call) = body.unknown_tagged_fields.get(&wire::SAVED_OFFSETS_TAG) {
        return respond(
            &header,
            &Box::pin(saved_offsets::of_group(&broker, &access, call.clone())).await,
        );
    }
    let stability = stability(&broker, body.require_stable);
    if version >= FIRST_VERSION_WITH_GROUPS {
        let image = broker.shared.image.load_full();
        let known = |group: &OffsetFetchRequestGroup| -> Option<Vec<TopicPartitions>> {
            let known = group.topics.as_ref()?.iter().filter_map(|topic| {
                let name = if version >= FIRST_VERSION_WITH_TOPIC_IDS {
                    wire_topic(&image.topic_by_id(TopicId(topic.topic_id))?.name)
                } else {
                    topic.name.clone()
                };
                Some(partitions(&name, &topic.partition_indexes))
            });
            Some(known.collect())
        };
        let topics: Vec<Option<Vec<TopicPartitions>>> = body.groups.iter().map(known).collect();
        let asked = body.groups.iter().zip(&topics).map(|(group, topics)| {
            let member_id = owned(group.member_id.clone()).filter(|id| !id.is_empty());
            let member = member_id.filter(|_| version >= FIRST_VERSION_WITH_MEMBERS);
            let member = member.map(|id| (id, group.member_epoch));
            let group_id = group.group_id.0.to_string();
            fetch(
                &broker,
                &access,
                &request.room,
                group_id,
                topics.clone(),
                member,
                stability,
            )
        });
        let answers = join_all(asked).await;
        for answer in &answers {
            ensure_retry(&request.client, answer)?;
        }
        let answers = answers.into_iter().zip(&topics);
        let groups = answers.zip(&body.groups).map(|((answer, topics), asked)| {
            let failed = !answer.error.is_none();
            let group = group_to_response(answer, topics.as_deref());
            if version < FIRST_VERSION_WITH_TOPIC_IDS {
                return group;
            }
            group_by_id(group, asked.topics.iter().flatten().filter(|_| !failed), &image)
        });
        let groups = groups.collect();
        return respond(&header, &messages::OffsetFetchResponse::default().with_groups(groups));
    }
    let topics: Option<Vec<TopicPartitions>> = body.topics.as_ref().map(|topics| {
        topics
            .iter()
            .map(|topic| partitions(&topic.name, &topic.partition_indexes))
            .collect()
    });
    let group_id = body.group_id.0.to_string();
    let mut answer = fetch(
        &broker,
        &access,
        &request.room,
        group_id,
        topics.clone(),
        None,
        stability,
    )
    .await;
    ensure_retry(&request.client, &answer)?;
    if version < FIRST_VERSION_WITH_ERROR && !answer.error.is_none() {
        // Before version 2, the response has no field for the group's error. Every partition carries it instead.
        answer.offsets = failed(topics.clone().unwrap_or_default(), answer.error);
        answer.error = ErrorCode::None;
    }
    respond(&header, &to_response(answer, topics.as_deref(), version))
}

/// Closes the connection in place of an error that would stop the consumer for good.
///
/// After NOT_COORDINATOR or COORDINATOR_NOT_AVAILABLE, librdkafka 2.16 looks for the coordinator, but never asks for the
/// offsets again (`rd_kafka_handle_OffsetFetch`). The member then keeps its new partitions without reading them.
fn ensure_retry(client: &ClientConnection, answer: &OffsetFetchResponse) -> Result<(), ApiFault> {
    match answer.error {
        ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable if client.is_librdkafka() => {
            Err(ApiFault::NoCoordinator)
        }
        _ => Ok(()),
    }
}

/// Decides how to honor the request's `require_stable`. Below level 6 there is no read barrier (CO-5). A broker that may
/// have been fenced must then commit a record to `__consumer_offsets`, which proves that it is still the coordinator.
///
/// Without that proof, a new coordinator could already have newer transactional offsets. An application that resumed at
/// this broker's stale offsets would write its output twice. Refusing the request instead would stop all consumers
/// during a controller outage, because no broker can then rule out that it was fenced.
fn stability(broker: &BrokerContext, require_stable: bool) -> Stability {
    let needs_record =
        |image: &MetadataImage| image.level() < Level::ELECTIONS && image.topic(TRANSACTIONS_TOPIC).is_some();
    if !require_stable {
        Stability::NotRequired
    } else if broker.shared.lease.is_over() && needs_record(&broker.shared.image.load()) {
        Stability::RequiredWithProof
    } else {
        Stability::Required
    }
}

async fn fetch(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    room: &ResponseRoom,
    group_id: String,
    topics: Option<Vec<TopicPartitions>>,
    member: Option<(String, i32)>,
    stability: Stability,
) -> OffsetFetchResponse {
    let all_topics = topics.is_none();
    let asked = OffsetFetchRequest {
        group_id: group_id.clone(),
        topics,
        member,
        stability,
    };
    let answer = match access.check(Operation::Describe, Resource::group(&group_id)) {
        Ok(()) => {
            read(
                broker,
                room,
                &group_id,
                GroupRequest::OffsetFetch(asked),
                pick!(OffsetFetch),
            )
            .await
        }
        Err(error) => Err(error),
    };
    let mut answer = answer.unwrap_or_else(|error| OffsetFetchResponse {
        group_id,
        error,
        offsets: Vec::new(),
    });
    hide_topics(access, &mut answer.offsets, all_topics);
    answer
}

/// Removes the offsets of topics that the client may not describe. If the request names such a topic, its partitions
/// get an authorization error instead.
fn hide_topics(access: &RequestAccess<'_>, offsets: &mut Vec<FetchedOffset>, all_topics: bool) {
    offsets.retain_mut(|offset| {
        let topic = Resource::topic(offset.topic.as_str());
        if all_topics {
            return access.may_see(Operation::Describe, topic);
        }
        if let Err(error) = access.check(Operation::Describe, topic) {
            *offset = no_offset(offset.topic.clone(), offset.partition, error);
        }
        true
    });
}

fn partitions(name: &messages::TopicName, indexes: &[i32]) -> TopicPartitions {
    TopicPartitions {
        topic: topic_name(name),
        partitions: indexes.iter().copied().map(PartitionIndex).collect(),
    }
}

fn failed(topics: Vec<TopicPartitions>, error: ErrorCode) -> Vec<FetchedOffset> {
    let offsets = topics.into_iter().flat_map(|TopicPartitions { topic, partitions }| {
        partitions
            .into_iter()
            .map(move |partition| no_offset(topic.clone(), partition, error))
    });
    offsets.collect()
}

fn no_offset(topic: TopicName, partition: PartitionIndex, error: ErrorCode) -> FetchedOffset {
    FetchedOffset {
        topic,
        partition,
        offset: Offset(-1),
        leader_epoch: LeaderEpoch::NONE,
        metadata: String::new(),
        error,
    }
}

/// Groups the offsets by topic, in the request's order. If the request is for all topics, consecutive offsets of the
/// same topic form one group.
fn by_topic(offsets: Vec<FetchedOffset>, asked: Option<&[TopicPartitions]>) -> Vec<(TopicName, Vec<FetchedOffset>)> {
    if let Some(asked) =
        asked.filter(|asked| asked.iter().map(|topic| topic.partitions.len()).sum::<usize>() == offsets.len())
    {
        let mut offsets = offsets.into_iter();
        let topics = asked.iter().map(|topic| {
            let own = offsets.by_ref().take(topic.partitions.len());
            (topic.topic.clone(), own.collect())
        });
        return topics.collect();
    }
    let mut topics: Vec<(TopicName, Vec<FetchedOffset>)> = Vec::new();
    for offset in offsets {
        match topics.last_mut() {
            Some((topic, offsets)) if *topic == offset.topic => offsets.push(offset),
            _ => topics.push((offset.topic.clone(), vec![offset])),
        }
    }
    topics
}

fn group_to_response(answer: OffsetFetchResponse, asked: Option<&[TopicPartitions]>) -> OffsetFetchResponseGroup {
    let topics = by_topic(answer.offsets, asked).into_iter().map(|(topic, offsets)| {
        let partitions = offsets.into_iter().map(|offset| {
            OffsetFetchResponsePartitions::default()
                .with_partition_index(offset.partition.0)
                .with_committed_offset(offset.offset.0)
                .with_committed_leader_epoch(offset.leader_epoch.0)
                .with_metadata(Some(offset.metadata.into()))
                .with_error_code(offset.error.code())
        });
        OffsetFetchResponseTopics::default()
            .with_name(wire_topic(&topic))
            .with_partitions(partitions.collect())
    });
    OffsetFetchResponseGroup::default()
        .with_group_id(wire_group(&answer.group_id))
        .with_error_code(answer.error.code())
        .with_topics(topics.collect())
}

/// Converts a group's result for version 10 and later, which identify topics by id. Requested ids that don't exist get
/// an error.
fn group_by_id<'a>(
    mut group: OffsetFetchResponseGroup,
    asked: impl Iterator<Item = &'a OffsetFetchRequestTopics>,
    image: &MetadataImage,
) -> OffsetFetchResponseGroup {
    group.topics.retain_mut(|topic| {
        let found = image.topic(topic.name.0.as_str());
        topic.topic_id = found.map(|found| found.id.0).unwrap_or_default();
        topic.name = messages::TopicName::default();
        found.is_some()
    });
    for topic in asked {
        let id = TopicId(topic.topic_id);
        if image.topic_by_id(id).is_some() {
            continue;
        }
        let partitions = topic.partition_indexes.iter().map(|partition| {
            OffsetFetchResponsePartitions::default()
                .with_partition_index(*partition)
                .with_committed_offset(-1)
                .with_metadata(Some(text("")))
                .with_error_code(ErrorCode::UnknownTopicId.code())
        });
        let unknown = OffsetFetchResponseTopics::default()
            .with_topic_id(id.0)
            .with_partitions(partitions.collect());
        group.topics.push(unknown);
    }
    group
}

fn to_response(
    answer: OffsetFetchResponse,
    asked: Option<&[TopicPartitions]>,
    version: i16,
) -> messages::OffsetFetchResponse {
    let topics = by_topic(answer.offsets, asked).into_iter().map(|(topic, offsets)| {
        let partitions = offsets.into_iter().map(|offset| {
            let partition = OffsetFetchResponsePartition::default()
                .with_partition_index(offset.partition.0)
                .with_committed_offset(offset.offset.0)
                .with_metadata(Some(offset.metadata.into()))
                .with_error_code(offset.error.code());
            if version >= FIRST_VERSION_WITH_LEADER_EPOCH {
                partition.with_committed_leader_epoch(offset.leader_epoch.0)
            } else {
                partition
            }
        });
        OffsetFetchResponseTopic::default()
            .with_name(wire_topic(&topic))
            .with_partitions(partitions.collect())
    });
    messages::OffsetFetchResponse::default()
        .with_error_code(answer.error.code())
        .with_topics(topics.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apis::fixture::received;

    fn answer(error: ErrorCode) -> OffsetFetchResponse {
        let mut offsets = failed(
            vec![
                partitions(&messages::TopicName(text("t")), &[0, 1]),
                partitions(&messages::TopicName(text("u")), &[7]),
            ],
            ErrorCode::None,
        );
        for committed in &mut offsets {
            committed.offset = Offset(40 + i64::from(committed.partition.0));
            committed.leader_epoch = LeaderEpoch(2);
            committed.metadata = "note".to_owned();
        }
        OffsetFetchResponse {
            group_id: "g".to_owned(),
            error,
            offsets,
        }
    }

    #[test]
    fn every_version_carries_the_committed_offsets() {
        for version in 1..=7 {
            let error = if version < 2 {
                ErrorCode::None
            } else {
                ErrorCode::NotCoordinator
            };
            let response = to_response(answer(error), None, version);
            let received = received::<messages::OffsetFetchRequest>(version, &response);
            assert_eq!(received.error_code, error.code());
            let epoch = if version < FIRST_VERSION_WITH_LEADER_EPOCH {
                -1
            } else {
                2
            };
            let partitions = received.topics.iter().flat_map(|topic| {
                let row = |found: &OffsetFetchResponsePartition| {
                    assert_eq!(found.metadata.as_deref(), Some("note"));
                    assert_eq!((found.committed_leader_epoch, found.error_code), (epoch, 0));
                    (topic.name.0.to_string(), found.partition_index, found.committed_offset)
                };
                topic.partitions.iter().map(row).collect::<Vec<_>>()
            });
            assert_eq!(partitions.collect::<Vec<_>>(), committed(), "version {version}");
        }
        for version in 8..=9 {
            let groups = vec![group_to_response(answer(ErrorCode::NotCoordinator), None)];
            let response = messages::OffsetFetchResponse::default().with_groups(groups);
            let received = received::<messages::OffsetFetchRequest>(version, &response);
            let [group] = &received.groups[..] else {
                panic!("version {version}: {received:?}");
            };
            assert_eq!(group.group_id.0.as_str(), "g");
            assert_eq!(group.error_code, ErrorCode::NotCoordinator.code());
            let partitions = group.topics.iter().flat_map(|topic| {
                let row = |found: &OffsetFetchResponsePartitions| {
                    assert_eq!(found.metadata.as_deref(), Some("note"));
                    assert_eq!((found.committed_leader_epoch, found.error_code), (2, 0));
                    (topic.name.0.to_string(), found.partition_index, found.committed_offset)
                };
                topic.partitions.iter().map(row).collect::<Vec<_>>()
            });
            assert_eq!(partitions.collect::<Vec<_>>(), committed(), "version {version}");
        }
    }

    /// Topic, partition and offset of each row in [`answer`].
    fn committed() -> Vec<(String, i32, i64)> {
        vec![
            ("t".to_owned(), 0, 40),
            ("t".to_owned(), 1, 41),
            ("u".to_owned(), 7, 47),
        ]
    }

    #[tokio::test]
    async fn a_stable_fetch_needs_proof_only_without_a_lease_in_a_cluster_with_transactions() {
        for (topic, expected) in [
            ("t", Stability::Required),
            (TRANSACTIONS_TOPIC, Stability::RequiredWithProof),
        ] {
            let lone = crate::apis::fixture::LoneBroker::with_topics(&[topic]).await;
            let broker = lone.context();
            assert_eq!(stability(broker, true), Stability::Required);
            broker.shared.lease.renew(tokio::time::Instant::now());
            assert_eq!(stability(broker, true), expected);
            assert_eq!(stability(broker, false), Stability::NotRequired);
        }
    }
}
