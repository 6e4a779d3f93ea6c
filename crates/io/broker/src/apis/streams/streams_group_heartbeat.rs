//! StreamsGroupHeartbeat (88, KIP-1071).

use std::collections::BTreeSet;
use std::sync::Arc;

use access::{Operation, Resource};
use config::StreamsGroupSettings;
use coordinator::streams::{EndpointPartitions, InputPartitions, Role, StatusCode, Tasks, Topology, by_subtopology};
use coordinator::{GroupRequest, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};
use coordinators::milliseconds;
use types::{ErrorCode, TopicName};
use wire::messages::{self, streams_group_heartbeat_response as told};

use super::heartbeat_request::to_request;
use super::missing_topics;
use super::served::check_served;
use crate::apis::access::RequestAccess;
use crate::apis::controller_call::ApiError;
use crate::apis::exchange::{Handled, decode, respond, text, wire_topic};
use crate::apis::groups::group_answers::{ask, log_refused_join, pick};
use crate::apis::is_internal;
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let body: messages::StreamsGroupHeartbeatRequest = decode(&request.header, request.body.clone())?;
    let member_id = body.member_id.clone();
    let image = broker.shared.image.load_full();
    let settings = image.streams_group_settings(&body.group_id.0, &broker.config.streams);
    let response = match heartbeat(&broker, &request, to_request(&request, body, &settings)).await {
        Ok(answer) => to_response(&answer, &settings, request.header.api_version).with_member_id(member_id),
        Err(refusal) => messages::StreamsGroupHeartbeatResponse::default()
            .with_error_code(refusal.code.code())
            .with_error_message(refusal.text()),
    };
    respond(&request.header, &response)
}

async fn heartbeat(
    broker: &BrokerContext,
    request: &ApiRequest,
    asked: StreamsGroupHeartbeatRequest,
) -> Result<StreamsGroupHeartbeatResponse, ApiError> {
    let access = RequestAccess::new(broker, &request.client, request.header.api_key);
    let group_id = asked.group_id.clone();
    check_served(broker).map_err(plain)?;
    let permitted = access.check(Operation::Read, Resource::group(&group_id));
    permitted.map_err(plain)?;
    if let Some(topology) = &asked.topology {
        check_topics(&access, topology)?;
    }
    asked.check().map_err(|(code, reason)| ApiError::new(code, reason))?;
    let joins = asked.member_epoch == 0;
    let asked = GroupRequest::StreamsGroupHeartbeat(Box::new(asked));
    let answer = ask(broker, &group_id, asked, pick!(StreamsGroupHeartbeat)).await;
    let mut answer = answer.map_err(plain)?;
    if !answer.error.is_none() {
        if joins {
            log_refused_join(broker, &group_id, answer.error, answer.message.as_deref());
        }
        return Err(ApiError::new(answer.error, answer.message.unwrap_or_default()));
    }
    if !answer.topics_to_create.is_empty()
        && let Err(reason) = missing_topics::create(broker, request, &answer.topics_to_create).await
    {
        let statuses = answer.statuses.iter_mut();
        for status in statuses.filter(|status| status.code == StatusCode::MissingInternalTopics) {
            status.detail = format!("{}; {reason}", status.detail);
        }
    }
    Ok(answer)
}

/// An error without a message.
fn plain(code: ErrorCode) -> ApiError {
    ApiError::new(code, "")
}

/// Checks the names of the topology's topics, and that the client may describe them.
fn check_topics(access: &RequestAccess<'_>, topology: &Topology) -> Result<(), ApiError> {
    let topics: BTreeSet<&TopicName> = topology.topics().collect();
    let named = |is_wrong: fn(&TopicName) -> bool| {
        let wrong = topics.iter().filter(|topic| is_wrong(topic));
        let wrong: Vec<&str> = wrong.map(|topic| topic.as_str()).collect();
        (!wrong.is_empty()).then(|| wrong.join(","))
    };
    let reason = if let Some(names) = named(|topic| is_internal(topic.as_str())) {
        format!("Use of Kafka internal topics {names} in a Kafka Streams topology is prohibited.")
    } else if let Some(names) = named(|topic| topic.validate().is_err()) {
        format!("Topic names {names} are not valid topic names.")
    } else {
        let describe = |topic: &&TopicName| access.check(Operation::Describe, Resource::topic(topic.as_str()));
        return topics.iter().try_for_each(describe).map_err(plain);
    };
    Err(ApiError::new(ErrorCode::StreamsInvalidTopology, reason))
}

fn to_response(
    answer: &StreamsGroupHeartbeatResponse,
    settings: &StreamsGroupSettings,
    version: i16,
) -> messages::StreamsGroupHeartbeatResponse {
    let response = messages::StreamsGroupHeartbeatResponse::default().with_member_epoch(answer.member_epoch);
    if answer.member_epoch < 0 {
        return response;
    }
    let statuses = answer.statuses.iter().map(|status| {
        told::Status::default()
            .with_status_code(status.code as i8)
            .with_status_detail(text(&status.detail))
    });
    let tasks = |role| answer.tasks.as_ref().map(|tasks| wire_tasks(tasks, role));
    let endpoints = answer.endpoints.as_ref();
    // As in Kafka 4.3, version 0 has 0 as this interval and as the acceptable recovery lag. Its clients read neither.
    let task_offset_interval_ms = if version == 0 {
        0
    } else {
        milliseconds(settings.task_offset_interval)
    };
    response
        .with_heartbeat_interval_ms(milliseconds(settings.heartbeat_interval))
        .with_task_offset_interval_ms(task_offset_interval_ms)
        .with_acceptable_recovery_lag(settings.acceptable_recovery_lag)
        .with_status(Some(statuses.collect()))
        .with_active_tasks(tasks(Role::Active))
        .with_standby_tasks(tasks(Role::Standby))
        .with_warmup_tasks(tasks(Role::Warmup))
        .with_endpoint_information_epoch(answer.endpoint_epoch)
        .with_partitions_by_user_endpoint(endpoints.map(|list| list.iter().map(wire_endpoint).collect()))
}

fn wire_tasks(tasks: &Tasks, role: Role) -> Vec<told::TaskIds> {
    let lists = by_subtopology(tasks, role).into_iter().map(|(id, partitions)| {
        told::TaskIds::default()
            .with_subtopology_id(text(id))
            .with_partitions(partitions)
    });
    lists.collect()
}

fn wire_endpoint(entry: &EndpointPartitions) -> told::EndpointToPartitions {
    let endpoint = told::Endpoint::default()
        .with_host(text(&entry.endpoint.host))
        .with_port(entry.endpoint.port);
    told::EndpointToPartitions::default()
        .with_user_endpoint(endpoint)
        .with_active_partitions(wire_partitions(&entry.active))
        .with_standby_partitions(wire_partitions(&entry.standby))
}

fn wire_partitions(inputs: &InputPartitions) -> Vec<told::TopicPartition> {
    let topics = inputs.iter().map(|(topic, partitions)| {
        told::TopicPartition::default()
            .with_topic(wire_topic(topic))
            .with_partitions(partitions.iter().map(|partition| partition.0).collect())
    });
    topics.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_clients_that_report_task_offsets_get_their_interval() {
        let answer = StreamsGroupHeartbeatResponse::error(ErrorCode::None, None);
        let told = [0, 1].map(|version| to_response(&answer, &StreamsGroupSettings::default(), version));
        assert_eq!(told.map(|response| response.task_offset_interval_ms), [0, 60_000]);
    }
}
