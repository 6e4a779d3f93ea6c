//! DescribeShareGroupOffsets (90, KIP-932): the start offset and the lag of share-partitions. A request with Klamm's
//! tag also gets the records in flight.

use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::GroupRequest;
use coordinator::record::Assignment;
use coordinator::share_state::SharePartitionKey;
use futures::future::join_all;
use types::{ErrorCode, Offset, PartitionIndex, TopicIdPartition};
use wire::SHARE_WINDOW_TAG;
use wire::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequestGroup as AskedGroup, DescribeShareGroupOffsetsRequestTopic as AskedTopic,
};
use wire::messages::describe_share_group_offsets_response::{
    DescribeShareGroupOffsetsResponseGroup as Group, DescribeShareGroupOffsetsResponsePartition as Partition,
    DescribeShareGroupOffsetsResponseTopic as Topic,
};
use wire::messages::{DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse};

use super::share_answers::{check_served, message_of};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, wire_topic};
use crate::apis::groups::group_answers::{pick, read};
use crate::apis::listing::Listing;
use crate::context::{ApiRequest, BrokerContext};

/// The most partitions of one topic that are looked up together.
const PARTITIONS_AT_ONCE: usize = 256;
/// The start offset of a partition in which the group hasn't begun.
const NO_OFFSET: i64 = -1;

/// What the look-ups of one request share.
struct Lookup<'a> {
    broker: &'a BrokerContext,
    access: &'a RequestAccess<'a>,
    room: &'a replicas::ResponseRoom,
    wants_window: bool,
}

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: DescribeShareGroupOffsetsRequest = decode(&header, request.body)?;
    let lookup = Lookup {
        broker: &broker,
        access: &access,
        room: &request.room,
        wants_window: body.unknown_tagged_fields.contains_key(&SHARE_WINDOW_TAG),
    };
    let mut groups = Listing::new(&broker, &header, &request.room);
    for asked in body.groups {
        let group = Group::default().with_group_id(asked.group_id.clone());
        groups.push(&match lookup.group(asked).await {
            Ok(topics) => group.with_topics(topics),
            Err(error) => group.with_error_code(error.code()),
        })?;
    }
    groups.respond(|groups| DescribeShareGroupOffsetsResponse::default().with_groups(groups))
}

impl Lookup<'_> {
    /// As in Kafka, any broker answers for named topics. Only the group's coordinator knows all of the group's topics.
    async fn group(&self, asked: AskedGroup) -> Result<Vec<Topic>, ErrorCode> {
        let group_id: &str = &asked.group_id.0;
        check_served(self.broker)?;
        self.access.check(Operation::Describe, Resource::group(group_id))?;
        let topics = match asked.topics {
            Some(topics) => topics,
            None => self.topics_with_state(group_id).await?,
        };
        let mut described = Vec::with_capacity(topics.len());
        for topic in topics {
            described.push(self.topic(group_id, topic).await);
        }
        Ok(described)
    }

    /// The group's topics that the client may describe. An id that isn't a share group's has none, as in Kafka.
    async fn topics_with_state(&self, group_id: &str) -> Result<Vec<AskedTopic>, ErrorCode> {
        let request = GroupRequest::ShareGroupDescribe(group_id.to_owned());
        let group = match read(self.broker, self.room, group_id, request, pick!(ShareGroupDescribe))
            .await?
            .0
        {
            Ok(group) => group,
            Err(refusal) if refusal.error == ErrorCode::GroupIdNotFound => return Ok(Vec::new()),
            Err(refusal) => return Err(refusal.error),
        };
        let image = self.broker.shared.image.load();
        // The group lists a rescued topic under its former id, until it uses the topic again.
        let mut current = Assignment::new();
        for (id, partitions) in group.initialized {
            let id = image.topic_or_heir(id).map_or(id, |topic| topic.id);
            current.entry(id).or_default().extend(partitions);
        }
        let topics = current.into_iter().filter_map(|(id, partitions)| {
            let name = &image.topic_by_id(id)?.name;
            let topic = AskedTopic::default()
                .with_topic_name(wire_topic(name))
                .with_partitions(partitions.into_iter().map(|partition| partition.0).collect());
            let is_visible = self.access.may_see(Operation::Describe, Resource::topic(name.as_str()));
            is_visible.then_some(topic)
        });
        Ok(topics.collect())
    }

    /// A topic or a partition that doesn't exist has no offset and no error, as in Kafka.
    async fn topic(&self, group_id: &str, asked: AskedTopic) -> Topic {
        let permitted = self
            .access
            .check(Operation::Describe, Resource::topic(&asked.topic_name.0));
        let image = self.broker.shared.image.load_full();
        let known = image.topic(&asked.topic_name.0).filter(|_| permitted.is_ok());
        let mut partitions = Vec::with_capacity(asked.partitions.len());
        for chunk in asked.partitions.chunks(PARTITIONS_AT_ONCE) {
            let looked_up = chunk.iter().map(|index| async move {
                let partition = PartitionIndex(*index);
                let unknown = Partition::default()
                    .with_partition_index(*index)
                    .with_start_offset(NO_OFFSET);
                match known.filter(|topic| topic.partition(partition).is_some()) {
                    Some(topic) => {
                        let topic_id = topic.id;
                        let key = SharePartitionKey::new(group_id, TopicIdPartition { topic_id, partition });
                        self.partition(&key, unknown).await
                    }
                    None => with_error(unknown, permitted.err().unwrap_or(ErrorCode::None)),
                }
            });
            partitions.extend(join_all(looked_up).await);
        }
        Topic::default()
            .with_topic_id(known.map(|topic| topic.id.0).unwrap_or_default())
            .with_topic_name(asked.topic_name)
            .with_partitions(partitions)
    }

    async fn partition(&self, key: &SharePartitionKey, unknown: Partition) -> Partition {
        let progress = match self.broker.share_leaders.progress(key).await {
            Ok(progress) => progress,
            Err(ErrorCode::UnknownTopicOrPartition) => return unknown,
            Err(error) => return with_error(unknown, error),
        };
        // Kafka stores a start offset with the first acknowledgement, so a partition that never had records has none.
        let is_unused = progress.window.as_ref().is_some_and(|it| it.end_offset == Offset::ZERO);
        if is_unused && progress.start_offset == Offset::ZERO && progress.is_read && !self.wants_window {
            return unknown.with_leader_epoch(progress.leader_epoch.0);
        }
        let partition = unknown
            .with_start_offset(progress.start_offset.0)
            .with_leader_epoch(progress.leader_epoch.0)
            .with_lag(progress.lag);
        match progress.window.filter(|_| self.wants_window) {
            Some(window) => partition.with_unknown_tagged_field(SHARE_WINDOW_TAG, window.encode()),
            None => partition,
        }
    }
}

fn with_error(partition: Partition, error: ErrorCode) -> Partition {
    partition
        .with_error_code(error.code())
        .with_error_message(message_of(error))
}
