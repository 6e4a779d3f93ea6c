//! CreateTopics (19). The controller creates the topics. This broker adds their configurations to the response
//! (KIP-525).

use std::collections::HashMap;
use std::sync::Arc;

use access::{Operation, Resource, ResourceType};
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{self, CreateTopicItem, CreateTopicResult, ReplicaAssignment};
use types::Uuid;
use wire::messages::create_topics_request::CreatableTopic;
use wire::messages::create_topics_response::{CreatableTopicConfigs, CreatableTopicResult};
use wire::messages::{CreateTopicsRequest, CreateTopicsResponse, TopicName};

use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::{ApiError, ask_controller_for, error_of, message_of, outcome_of};
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, BrokerContext};

/// From this version on, the response has the partition count, the replication factor and the configurations.
const FIRST_VERSION_WITH_DETAILS: i16 = 5;
/// From this version on, a client above its controller mutation quota is refused with THROTTLING_QUOTA_EXCEEDED. Older
/// versions are only throttled.
const STRICT_SINCE: i16 = 6;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = &request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: CreateTopicsRequest = decode(header, request.body.clone())?;
    let (permitted, forbidden): (Vec<_>, Vec<_>) = body
        .topics
        .iter()
        .partition(|topic| access.check(Operation::Create, Resource::topic(&topic.name.0)).is_ok());
    let denial = denied(ResourceType::Topic);
    let mut results: Vec<_> = forbidden.iter().map(|topic| refused(&topic.name, &denial)).collect();
    let mut throttle_time_ms = 0;
    if !permitted.is_empty() {
        let asked = Request::CreateTopics(proto::CreateTopicsRequest {
            topics: permitted.iter().map(|topic| item(topic)).collect(),
            validate_only: body.validate_only,
        });
        match ask_controller_for(&broker, &request, STRICT_SINCE, asked, body.timeout_ms).await {
            Ok((Response::CreateTopics(answer), wait_ms)) => {
                throttle_time_ms = wait_ms;
                let by_name: HashMap<&str, &CreatableTopic> =
                    permitted.iter().map(|topic| (topic.name.0.as_str(), *topic)).collect();
                results.extend(answer.topics.iter().filter_map(|created| {
                    let topic = by_name.get(created.name.as_str())?;
                    Some(to_response(&broker, &access, topic, created, header.api_version))
                }));
            }
            other => {
                let error = error_of(other);
                results.extend(permitted.iter().map(|topic| refused(&topic.name, &error)));
            }
        }
    }
    let response = CreateTopicsResponse::default()
        .with_throttle_time_ms(throttle_time_ms)
        .with_topics(results);
    respond(header, &response)
}

fn item(topic: &CreatableTopic) -> CreateTopicItem {
    let assignments = topic.assignments.iter().map(|assignment| ReplicaAssignment {
        index: assignment.partition_index,
        replicas: assignment.broker_ids.iter().map(|id| id.0).collect(),
    });
    let configs = topic.configs.iter().map(|config| proto::ConfigEntry {
        key: config.name.to_string(),
        value: config.value.as_ref().map(ToString::to_string),
    });
    CreateTopicItem {
        name: topic.name.0.to_string(),
        partitions: topic.num_partitions,
        replication_factor: i32::from(topic.replication_factor),
        assignments: assignments.collect(),
        configs: configs.collect(),
        wait_for_replication: false,
    }
}

fn refused(name: &TopicName, refusal: &ApiError) -> CreatableTopicResult {
    CreatableTopicResult::default()
        .with_name(name.clone())
        .with_error_code(refusal.code.code())
        .with_error_message(refusal.text())
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_configs(Some(Vec::new()))
}

fn to_response(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    topic: &CreatableTopic,
    created: &CreateTopicResult,
    version: i16,
) -> CreatableTopicResult {
    if let Err(error) = outcome_of(created.error_code, &created.error_message) {
        return refused(&topic.name, &error);
    }
    let result = CreatableTopicResult::default()
        .with_name(topic.name.clone())
        .with_topic_id(Uuid::from_slice(&created.topic_id).unwrap_or_default())
        .with_error_message(message_of(&created.error_message));
    if !access.may_see(Operation::DescribeConfigs, Resource::topic(&topic.name.0)) {
        // The topic exists, but the client may not see its configuration.
        return result
            .with_topic_config_error_code(types::ErrorCode::TopicAuthorizationFailed.code())
            .with_num_partitions(-1)
            .with_replication_factor(-1)
            .with_configs(Some(Vec::new()));
    }
    let mut result = result
        .with_num_partitions(created.partitions)
        .with_replication_factor(i16::try_from(created.replication_factor).unwrap_or(-1));
    if version >= FIRST_VERSION_WITH_DETAILS {
        result.configs = Some(configs(broker, topic, created));
    }
    result
}

/// The topic's configuration, as in DescribeConfigs.
fn configs(broker: &BrokerContext, topic: &CreatableTopic, created: &CreateTopicResult) -> Vec<CreatableTopicConfigs> {
    let own = topic
        .configs
        .iter()
        .filter_map(|config| Some((config.name.as_str(), config.value.as_ref()?.as_str())));
    let replicas = usize::try_from(created.replication_factor).unwrap_or(1);
    config::describe::effective_topic(own, replicas, &broker.replicas.configs(&broker.shared.image.load()))
        .into_iter()
        .map(|entry| {
            CreatableTopicConfigs::default()
                .with_name(text(&entry.name))
                .with_value(entry.value.as_deref().map(text))
                .with_read_only(entry.read_only)
                .with_config_source(entry.source.wire_code())
                .with_is_sensitive(entry.sensitive)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use types::ErrorCode;

    use super::*;
    use crate::apis::fixture::received;

    #[test]
    fn every_version_carries_a_refusal() {
        let refusal = ApiError::new(ErrorCode::NotController, "no controller");
        for version in 2..=7 {
            let topics = vec![refused(&TopicName(text("t")), &refusal)];
            let response = CreateTopicsResponse::default().with_topics(topics);
            let received = received::<CreateTopicsRequest>(version, &response);
            let [topic] = &received.topics[..] else {
                panic!("version {version}: {received:?}");
            };
            assert_eq!(topic.name.0.as_str(), "t");
            assert_eq!(topic.error_code, ErrorCode::NotController.code());
            assert_eq!(topic.error_message.as_deref(), Some("no controller"));
        }
    }
}
