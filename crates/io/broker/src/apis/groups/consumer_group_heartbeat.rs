//! ConsumerGroupHeartbeat (68, KIP-848).

use std::sync::Arc;
use std::sync::atomic::Ordering;

use access::{Operation, Resource};
use coordinator::record::Assignment;
use coordinator::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, GroupRequest, TopicFilter};
use metadata::features::serves_consumer_groups;
use types::{ErrorCode, PartitionIndex, TopicId, TopicName};
use wire::messages::consumer_group_heartbeat_response::{Assignment as WireAssignment, TopicPartitions};
use wire::messages::{self};

use super::group_answers::{ask, log_refused_join, owned, pick, wire_text};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond, topic_name};
use crate::clients::ClientConnection;
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: messages::ConsumerGroupHeartbeatRequest = decode(&header, request.body)?;
    if let Err(error) = authorize(&access, &body) {
        return respond(&header, &to_response(Err(error)));
    }
    if !broker.config.groups.consumer_protocol || !serves_consumer_groups(&broker.shared.image.load()) {
        let reason = "group.coordinator.rebalance.protocols or group.version turns the consumer protocol off";
        log_refused_join(&broker, &body.group_id.0, ErrorCode::UnsupportedVersion, Some(reason));
        let refusal = ConsumerGroupHeartbeatResponse::error(ErrorCode::UnsupportedVersion, None);
        return respond(&header, &to_response(Ok(refusal)));
    }
    let group_id = body.group_id.0.to_string();
    let topics = body.subscribed_topic_names;
    let client = &request.client;
    let asked = ConsumerGroupHeartbeatRequest {
        api_version: header.api_version,
        group_id: group_id.clone(),
        member_id: body.member_id.to_string(),
        fresh_member_id: broker.new_uuid.new_uuid().to_string(),
        member_epoch: body.member_epoch,
        instance_id: owned(body.instance_id),
        rack_id: owned(body.rack_id),
        rebalance_timeout_ms: body.rebalance_timeout_ms,
        topics: topics.map(|topics| topics.iter().map(topic_name).collect()),
        pattern: owned(body.subscribed_topic_regex),
        assignor: owned(body.server_assignor),
        owned: body.topic_partitions.map(|topics| {
            let partitions = topics.into_iter().map(|topic| {
                let partitions = topic.partitions.into_iter().map(PartitionIndex);
                (TopicId(topic.topic_id), partitions.collect())
            });
            partitions.collect()
        }),
        // After a timeout, librdkafka reconnects, but sends no full heartbeat as Java's client does.
        may_have_lost_response: client.is_librdkafka() && !client.got_assignment.load(Ordering::Relaxed),
        client_id: header.client_id.clone().unwrap_or_default(),
        client_host: format!("/{}", request.client.address),
        topic_filter: broker.authorizer.is_some().then(|| {
            Arc::new(DescribableTopics {
                broker: Arc::clone(&broker),
                client: Arc::clone(&request.client),
            }) as _
        }),
    };
    if group_id.is_empty() {
        // No coordinator accepts an empty group id.
        let message = Some("GroupId can't be empty.".to_owned());
        let refusal = ConsumerGroupHeartbeatResponse::error(ErrorCode::InvalidRequest, message);
        return respond(&header, &to_response(Ok(refusal)));
    }
    let request = GroupRequest::ConsumerGroupHeartbeat(Box::new(asked));
    let answer = ask(&broker, &group_id, request, pick!(ConsumerGroupHeartbeat)).await;
    if let (0, Ok(answer)) = (body.member_epoch, &answer) {
        log_refused_join(&broker, &group_id, answer.error, answer.message.as_deref());
    }
    if answer.as_ref().is_ok_and(|answer| answer.assignment.is_some()) {
        client.got_assignment.store(true, Ordering::Relaxed);
    }
    respond(&header, &to_response(answer))
}

/// Restricts the topics that a regular expression subscription matches to the topics that the client may describe.
#[derive(Debug)]
struct DescribableTopics {
    broker: Arc<BrokerContext>,
    client: Arc<ClientConnection>,
}

impl TopicFilter for DescribableTopics {
    fn is_visible(&self, topic: &TopicName) -> bool {
        let access = RequestAccess::new(
            &self.broker,
            &self.client,
            messages::ApiKey::ConsumerGroupHeartbeat as i16,
        );
        access.may_see(Operation::Describe, Resource::topic(topic.as_str()))
    }
}

/// Checks the client's permissions on the group, and on the topics that the member subscribes to by name.
fn authorize(access: &RequestAccess<'_>, body: &messages::ConsumerGroupHeartbeatRequest) -> Result<(), ErrorCode> {
    access.check(Operation::Read, Resource::group(&body.group_id.0))?;
    let mut topics = body.subscribed_topic_names.iter().flatten();
    topics.try_for_each(|topic| access.check(Operation::Describe, Resource::topic(&topic.0)))
}

fn to_response(answer: Result<ConsumerGroupHeartbeatResponse, ErrorCode>) -> messages::ConsumerGroupHeartbeatResponse {
    let response = messages::ConsumerGroupHeartbeatResponse::default();
    match answer {
        Ok(answer) => response
            .with_error_code(answer.error.code())
            .with_error_message(wire_text(answer.message.as_deref()))
            .with_member_id(wire_text(answer.member_id.as_deref()))
            .with_member_epoch(answer.member_epoch)
            .with_heartbeat_interval_ms(answer.heartbeat_interval_ms)
            .with_assignment(answer.assignment.as_ref().map(wire_assignment)),
        Err(error) => response.with_error_code(error.code()),
    }
}

fn wire_assignment(assignment: &Assignment) -> WireAssignment {
    let topics = assignment.iter().map(|(topic, partitions)| {
        TopicPartitions::default()
            .with_topic_id(topic.0)
            .with_partitions(partitions.iter().map(|partition| partition.0).collect())
    });
    WireAssignment::default().with_topic_partitions(topics.collect())
}
