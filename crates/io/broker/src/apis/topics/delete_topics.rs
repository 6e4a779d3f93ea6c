//! DeleteTopics (20), by name or, from version 6, by id.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use access::{Operation, Resource, ResourceType};
use bytes::Bytes;
use metadata::MetadataImage;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{self, DeleteTopicItem};
use types::{ErrorCode, TopicId, Uuid};
use wire::messages::delete_topics_request::DeleteTopicState;
use wire::messages::delete_topics_response::DeletableTopicResult;
use wire::messages::{DeleteTopicsRequest, DeleteTopicsResponse, TopicName};

use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::{ApiError, ask_controller_for, error_code, mismatched};
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, BrokerContext};

const FIRST_VERSION_WITH_IDS: i16 = 6;
const FIRST_VERSION_WITH_DELETION_DISABLED: i16 = 3;
/// The first DeleteTopics version that is refused with THROTTLING_QUOTA_EXCEEDED when the client exceeds its controller
/// mutation quota. Older versions don't have this error code, so they are only throttled.
const STRICT_SINCE: i16 = 5;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: DeleteTopicsRequest = decode(&header, request.body)?;
    let asked: Vec<DeleteTopicState> = if header.api_version >= FIRST_VERSION_WITH_IDS {
        body.topics
    } else {
        body.topic_names
            .into_iter()
            .map(|name| DeleteTopicState::default().with_name(Some(name)))
            .collect()
    };
    let mut results = Vec::with_capacity(asked.len());
    // A topic that the request names several times gets only one result.
    let mut told = HashSet::new();
    let mut is_new = |result: &DeletableTopicResult| {
        let key = (result.name.clone(), result.topic_id, result.error_code);
        told.insert(key)
    };
    let mut items = Vec::with_capacity(asked.len());
    if broker.config.topics.delete_topic_enable {
        let mut times: HashMap<(Option<&TopicName>, Uuid), usize> = HashMap::new();
        for topic in &asked {
            *times.entry((topic.name.as_ref(), topic.topic_id)).or_default() += 1;
        }
        for topic in &asked {
            let message = match (&topic.name, topic.topic_id.is_nil()) {
                (Some(_), false) => "You may not specify both topic name and topic id.",
                (None, true) => "Neither topic name nor id were specified.",
                (name, _)
                    if times
                        .get(&(name.as_ref(), topic.topic_id))
                        .is_some_and(|times| *times > 1) =>
                {
                    if name.is_some() {
                        "Duplicate topic name."
                    } else {
                        "Duplicate topic id."
                    }
                }
                (Some(name), _) if name.is_empty() => {
                    let unknown = ApiError::new(ErrorCode::UnknownTopicOrPartition, "no topic of that name");
                    results.push(refused(topic, &unknown));
                    continue;
                }
                _ => {
                    match denial(&broker.shared.image.load(), &access, topic) {
                        Some(denied) => results.push(denied),
                        None => items.push(topic.clone()),
                    }
                    continue;
                }
            };
            let result = refused(topic, &ApiError::new(ErrorCode::InvalidRequest, message));
            if is_new(&result) {
                results.push(result);
            }
        }
    } else {
        let code = if header.api_version >= FIRST_VERSION_WITH_DELETION_DISABLED {
            ErrorCode::TopicDeletionDisabled
        } else {
            ErrorCode::InvalidRequest
        };
        let refusal = ApiError::new(code, "Topic deletion is disabled.");
        results.extend(asked.iter().map(|topic| refused(topic, &refusal)));
    }
    let mut throttle_time_ms = 0;
    if !items.is_empty() {
        let asked = to_control_request(&items);
        let answer = ask_controller_for(&request.client, &header, STRICT_SINCE, &broker, asked, body.timeout_ms).await;
        let refusal = match answer {
            Ok((Response::DeleteTopics(answer), wait_ms)) if answer.topics.len() == items.len() => {
                throttle_time_ms = wait_ms;
                let shown = answer
                    .topics
                    .iter()
                    .zip(&items)
                    .map(|(result, item)| to_response(result, item));
                results.extend(shown.filter(is_new));
                None
            }
            Ok(_) => Some(mismatched()),
            Err(refusal) => Some(refusal),
        };
        if let Some(refusal) = refusal {
            results.extend(items.iter().map(|topic| refused(topic, &refusal)));
        }
    }
    let response = DeleteTopicsResponse::default()
        .with_throttle_time_ms(throttle_time_ms)
        .with_responses(results);
    respond(&header, &response)
}

/// The error result for a topic that the client may not delete. If the request names the topic by id, the result
/// reveals its name only to a client that may describe the topic.
fn denial(image: &MetadataImage, access: &RequestAccess<'_>, topic: &DeleteTopicState) -> Option<DeletableTopicResult> {
    if access.may_see(Operation::Delete, Resource::CLUSTER) {
        return None;
    }
    let denial = refused(topic, &denied(ResourceType::Topic));
    if let Some(name) = &topic.name {
        if access.check(Operation::Describe, Resource::topic(name)).is_err() {
            return Some(denial);
        }
        access.check(Operation::Delete, Resource::topic(name)).err()?;
        let unknown = ApiError::new(ErrorCode::UnknownTopicOrPartition, "no topic of that name");
        return Some(image.topic(name).map_or_else(|| refused(topic, &unknown), |_| denial));
    }
    // An id that this broker doesn't know is refused here. The controller may know it already, and would delete the
    // topic without a permission check.
    let Some(found) = image.topic_by_id(TopicId(topic.topic_id)) else {
        return Some(refused(
            topic,
            &ApiError::new(ErrorCode::UnknownTopicId, "no topic with that id"),
        ));
    };
    let resource = Resource::topic(found.name.as_str());
    access.check(Operation::Delete, resource).err()?;
    let is_visible = access.may_see(Operation::Describe, resource);
    Some(denial.with_name(is_visible.then(|| TopicName(text(resource.name)))))
}

fn to_control_request(items: &[DeleteTopicState]) -> Request {
    let topics = items.iter().map(|topic| DeleteTopicItem {
        name: topic.name.as_ref().map(|name| name.0.to_string()).unwrap_or_default(),
        topic_id: if topic.name.is_some() {
            Bytes::new()
        } else {
            Bytes::copy_from_slice(topic.topic_id.as_bytes())
        },
    });
    Request::DeleteTopics(proto::DeleteTopicsRequest {
        topics: topics.collect(),
    })
}

fn to_response(result: &proto::DeleteTopicResult, item: &DeleteTopicState) -> DeletableTopicResult {
    let code = error_code(result.error_code);
    let refusal = ApiError {
        code,
        message: result.error_message.clone(),
    };
    let shown = if code.is_none() {
        DeletableTopicResult::default()
    } else {
        refused(item, &refusal)
    };
    // If the controller's result names the topic, the response gets both the topic's name and its id.
    if result.name.is_empty() {
        return shown;
    }
    shown
        .with_name(Some(TopicName(text(&result.name))))
        .with_topic_id(Uuid::from_slice(&result.topic_id).unwrap_or_default())
}

fn refused(topic: &DeleteTopicState, refusal: &ApiError) -> DeletableTopicResult {
    DeletableTopicResult::default()
        .with_name(topic.name.clone())
        .with_topic_id(topic.topic_id)
        .with_error_code(refusal.code.code())
        .with_error_message(refusal.text())
}
