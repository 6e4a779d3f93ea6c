//! DescribeTopicPartitions (75, KIP-966): describes topics page by page, including eligible leader replicas.

use std::collections::BTreeSet;
use std::sync::Arc;

use access::{Operation, Resource};
use metadata::{MetadataImage, PartitionRegistration, TopicImage};
use types::{ErrorCode, PartitionIndex, TopicId, TopicIdPartition, TopicName};
use wire::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use wire::messages::{BrokerId, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse};

use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond, topic_name, wire_topic};
use crate::apis::is_internal;
use crate::apis::listing::Listing;
use crate::context::{ApiRequest, BrokerContext};

/// Configuration key for the maximum number of partitions in a response.
const PARTITIONS_MAX: &str = "max.request.partition.size.limit";

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = &request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: DescribeTopicPartitionsRequest = decode(header, request.body.clone())?;
    let image = broker.shared.image.load();
    let mut names: BTreeSet<TopicName> = if body.topics.is_empty() {
        image.topics().map(|topic| topic.name.clone()).collect()
    } else {
        body.topics.iter().map(|topic| topic_name(&topic.name)).collect()
    };
    let permitted = |name: &TopicName| {
        let topic = Resource::topic(name.as_str());
        if body.topics.is_empty() {
            access.may_see(Operation::Describe, topic)
        } else {
            access.check(Operation::Describe, topic).is_ok()
        }
    };
    let mut denied: BTreeSet<TopicName> = names.extract_if(.., |name| !permitted(name)).collect();
    let most = broker.replicas.defaults().number(PARTITIONS_MAX);
    let limit = i64::from(body.response_partition_limit).min(most.unwrap_or(i64::MAX));
    let limit = usize::try_from(limit).unwrap_or(1).max(1);
    let mut first = 0;
    if let Some(cursor) = &body.cursor {
        let at = topic_name(&cursor.topic_name);
        if cursor.partition_index < 0 || (!body.topics.is_empty() && !names.contains(&at) && !denied.contains(&at)) {
            return respond(header, &refused(&body));
        }
        // The cursor's topic may have been deleted. Topics are sorted, so its name still marks the position.
        names = names.split_off(&at);
        denied = denied.split_off(&at);
        if names.contains(&at) {
            first = cursor.partition_index;
        }
    }
    let mut page = Page {
        image: &image,
        left: limit,
        next: None,
    };
    let topics = names
        .iter()
        .map_while(|name| page.topic(name, std::mem::take(&mut first)));
    let topics = topics.map(|topic| {
        let name = topic.name.clone().unwrap_or_default();
        let operations = access.authorized_operations(Resource::topic(&name.0));
        topic.with_topic_authorized_operations(operations)
    });
    // As in Kafka, topics that the client may not describe come last. If the request is for all topics, they are
    // omitted.
    let denied = denied.iter().filter(|_| !body.topics.is_empty());
    let denied = denied.map(|name| failed(wire_topic(name), ErrorCode::TopicAuthorizationFailed));
    let topics = Listing::of(&broker, &request, topics.chain(denied))?;
    let response = DescribeTopicPartitionsResponse::default().with_next_cursor(page.next);
    topics.respond(|all| response.clone().with_topics(all))
}

/// The response to a request with an invalid cursor: INVALID_REQUEST for every requested topic.
fn refused(body: &DescribeTopicPartitionsRequest) -> DescribeTopicPartitionsResponse {
    let topics = body
        .topics
        .iter()
        .map(|topic| failed(topic.name.clone(), ErrorCode::InvalidRequest));
    DescribeTopicPartitionsResponse::default().with_topics(topics.collect())
}

fn failed(name: wire::messages::TopicName, error: ErrorCode) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic::default()
        .with_name(Some(name))
        .with_error_code(error.code())
}

/// One page of the response, with room for `left` more partitions.
struct Page<'a> {
    image: &'a MetadataImage,
    left: usize,
    next: Option<Cursor>,
}

impl Page<'_> {
    /// Adds a topic's partitions to the page, starting at the given partition. Returns `None` if the page was already
    /// full.
    fn topic(&mut self, name: &TopicName, from: i32) -> Option<DescribeTopicPartitionsResponseTopic> {
        if self.next.is_some() {
            return None;
        }
        let Some(topic) = self.image.topic(name.as_str()) else {
            // A topic that was deleted between two pages gets an error, too. Otherwise the client would assume that the
            // earlier pages held all of its partitions.
            let code = match name.validate() {
                Ok(()) => ErrorCode::UnknownTopicOrPartition,
                Err(_) => ErrorCode::InvalidTopicException,
            };
            return Some(failed(wire_topic(name), code));
        };
        if self.left == 0 {
            self.next = Some(cursor(topic, from));
            return None;
        }
        let all = topic.partitions().skip(usize::try_from(from).unwrap_or(0));
        let partitions: Vec<_> = all
            .take(self.left)
            .map(|(index, partition)| self.partition(topic.id, index, partition))
            .collect();
        self.left -= partitions.len();
        let shown = from.saturating_add(i32::try_from(partitions.len()).unwrap_or(i32::MAX));
        if shown < topic.partition_count() {
            self.next = Some(cursor(topic, shown));
        }
        let topic = DescribeTopicPartitionsResponseTopic::default()
            .with_name(Some(wire_topic(name)))
            .with_topic_id(topic.id.0)
            .with_is_internal(is_internal(name.as_str()))
            .with_partitions(partitions);
        Some(topic)
    }

    fn partition(
        &self,
        topic_id: TopicId,
        index: PartitionIndex,
        partition: &PartitionRegistration,
    ) -> DescribeTopicPartitionsResponsePartition {
        let partition_id = TopicIdPartition {
            topic_id,
            partition: index,
        };
        let ids = |ids: &[types::BrokerId]| ids.iter().map(|id| BrokerId(id.0)).collect::<Vec<_>>();
        let alive = |id: &types::BrokerId| self.image.broker(*id).is_some_and(|broker| !broker.fenced);
        let offline = partition
            .replicas
            .iter()
            .filter(|id| !alive(id) || self.image.is_replica_offline(partition_id, **id))
            .map(|id| BrokerId(id.0));
        let leader = partition.leader.filter(alive);
        DescribeTopicPartitionsResponsePartition::default()
            .with_partition_index(index.0)
            .with_leader_id(leader.map_or(-1, |leader| leader.0).into())
            .with_leader_epoch(partition.leader_epoch.0)
            .with_replica_nodes(ids(&partition.replicas))
            .with_isr_nodes(ids(&partition.isr))
            .with_eligible_leader_replicas(Some(ids(&partition.elr)))
            .with_last_known_elr(Some(ids(&partition.last_known_elr)))
            .with_offline_replicas(offline.collect())
    }
}

fn cursor(topic: &TopicImage, partition: i32) -> Cursor {
    Cursor::default()
        .with_topic_name(wire_topic(&topic.name))
        .with_partition_index(partition)
}

#[cfg(test)]
mod tests {
    use metadata::proto::Topic;

    use super::*;
    use crate::apis::fixture::received;

    fn image(topics: &[(&str, i32)]) -> MetadataImage {
        let mut image = MetadataImage::new();
        for (number, (name, partitions)) in (1_u8..).zip(topics) {
            let topic_id = bytes::Bytes::copy_from_slice(&[number; 16]);
            image
                .replay(
                    &Topic {
                        topic_id,
                        name: (*name).to_owned(),
                    }
                    .into(),
                )
                .unwrap();
            for index in 0..*partitions {
                let partition = PartitionRegistration::new(vec![types::BrokerId(1)], vec![types::BrokerId(1)]);
                let topic = types::TopicId(types::Uuid::from_bytes([number; 16]));
                let id = types::TopicIdPartition {
                    topic_id: topic,
                    partition: PartitionIndex(index),
                };
                image.replay(&partition.to_record(id).into()).unwrap();
            }
        }
        image
    }

    #[test]
    fn pages_follow_each_other_without_gap_or_overlap() {
        let image = image(&[("a", 3), ("b", 1), ("c", 4)]);
        let mut seen: Vec<(String, i32)> = Vec::new();
        let mut at: Option<(TopicName, i32)> = None;
        loop {
            let mut page = Page {
                image: &image,
                left: 2,
                next: None,
            };
            let names: BTreeSet<TopicName> = image.topics().map(|topic| topic.name.clone()).collect();
            for name in names
                .iter()
                .filter(|name| at.as_ref().is_none_or(|(at, _)| *name >= at))
            {
                let from = at.as_ref().filter(|(at, _)| at == name).map_or(0, |(_, from)| *from);
                let Some(shown) = page.topic(name, from) else {
                    break;
                };
                for partition in shown.partitions {
                    seen.push((name.as_str().to_owned(), partition.partition_index));
                }
            }
            match page.next {
                Some(cursor) => at = Some((topic_name(&cursor.topic_name), cursor.partition_index)),
                None => break,
            }
        }
        let all: Vec<(String, i32)> = [("a", 3), ("b", 1), ("c", 4)]
            .iter()
            .flat_map(|(name, count)| (0..*count).map(|index| ((*name).to_owned(), index)))
            .collect();
        assert_eq!(seen, all);
    }

    #[test]
    fn an_unknown_topic_is_named_in_the_response() {
        let image = image(&[]);
        let mut page = Page {
            image: &image,
            left: 2,
            next: None,
        };
        let topic = page.topic(&TopicName::new("x"), 0).unwrap();
        let response = DescribeTopicPartitionsResponse::default().with_topics(vec![topic]);
        let received = received::<DescribeTopicPartitionsRequest>(0, &response);
        let topic = &received.topics[0];
        assert_eq!(topic.name.as_ref().map(|name| name.0.as_str()), Some("x"));
        assert_eq!(topic.error_code, ErrorCode::UnknownTopicOrPartition.code());
        assert!(topic.partitions.is_empty());
    }
}
