//! CreatePartitions (37): adds partitions to topics.

use std::sync::Arc;

use access::{Operation, Resource, ResourceType};
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{self, BrokerIds, CreatePartitionsItem};
use wire::messages::create_partitions_request::CreatePartitionsTopic;
use wire::messages::create_partitions_response::CreatePartitionsTopicResult;
use wire::messages::{CreatePartitionsRequest, CreatePartitionsResponse, TopicName};

use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::{ApiError, ask_controller_for, error_code, error_of, message_of};
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, BrokerContext};

/// From this version on, a client above its controller mutation quota is refused with THROTTLING_QUOTA_EXCEEDED. Older
/// versions are only throttled.
const STRICT_SINCE: i16 = 3;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = &request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: CreatePartitionsRequest = decode(header, request.body.clone())?;
    let (permitted, forbidden): (Vec<_>, Vec<_>) = body
        .topics
        .iter()
        .partition(|topic| access.check(Operation::Alter, Resource::topic(&topic.name.0)).is_ok());
    let denial = denied(ResourceType::Topic);
    let mut results: Vec<_> = forbidden.iter().map(|topic| refused(&topic.name, &denial)).collect();
    let mut throttle_time_ms = 0;
    if !permitted.is_empty() {
        let asked = Request::CreatePartitions(proto::CreatePartitionsRequest {
            topics: permitted.iter().map(|topic| item(topic)).collect(),
            validate_only: body.validate_only,
        });
        match ask_controller_for(&broker, &request, STRICT_SINCE, asked, body.timeout_ms).await {
            Ok((Response::CreatePartitions(answer), wait_ms)) => {
                throttle_time_ms = wait_ms;
                results.extend(answer.topics.iter().map(|result| {
                    CreatePartitionsTopicResult::default()
                        .with_name(TopicName(text(&result.name)))
                        .with_error_code(error_code(result.error_code).code())
                        .with_error_message(message_of(&result.error_message))
                }));
            }
            other => {
                let error = error_of(other);
                results.extend(permitted.iter().map(|topic| refused(&topic.name, &error)));
            }
        }
    }
    let response = CreatePartitionsResponse::default()
        .with_throttle_time_ms(throttle_time_ms)
        .with_results(results);
    respond(header, &response)
}

fn item(topic: &CreatePartitionsTopic) -> CreatePartitionsItem {
    let assignments = topic.assignments.iter().flatten();
    CreatePartitionsItem {
        name: topic.name.0.to_string(),
        count: topic.count,
        is_assigned: topic.assignments.is_some(),
        assignments: assignments
            .map(|assignment| BrokerIds {
                ids: assignment.broker_ids.iter().map(|id| id.0).collect(),
            })
            .collect(),
    }
}

fn refused(name: &TopicName, refusal: &ApiError) -> CreatePartitionsTopicResult {
    CreatePartitionsTopicResult::default()
        .with_name(name.clone())
        .with_error_code(refusal.code.code())
        .with_error_message(refusal.text())
}
