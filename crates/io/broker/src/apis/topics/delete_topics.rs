//! DeleteTopics (20), by name or, from version 6, by id.

use std::collections::HashSet;
use std::sync::Arc;

use access::{Operation, Resource, ResourceType};
use bytes::Bytes;
use metadata::MetadataImage;
use metadata::control::check_deletable;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{self, DeleteTopicItem};
use types::{ErrorCode, TopicId, Uuid};
use wire::messages::delete_topics_request::DeleteTopicState;
use wire::messages::delete_topics_response::DeletableTopicResult;
use wire::messages::{DeleteTopicsRequest, DeleteTopicsResponse, TopicName};

use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::{ApiError, ask_controller_for, error_of, outcome_of};
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, BrokerContext};

const FIRST_VERSION_WITH_IDS: i16 = 6;
const FIRST_VERSION_WITH_DELETION_DISABLED: i16 = 3;
/// The first DeleteTopics version that is refused with THROTTLING_QUOTA_EXCEEDED when the client exceeds its controller
/// mutation quota. Older versions don't have this error code, so they are only throttled.
const STRICT_SINCE: i16 = 5;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = &request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: DeleteTopicsRequest = decode(header, request.body.clone())?;
    let topics: Vec<DeleteTopicState> = if header.api_version >= FIRST_VERSION_WITH_IDS {
        body.topics
    } else {
        body.topic_names
            .into_iter()
            .map(|name| DeleteTopicState::default().with_name(Some(name)))
            .collect()
    };
    let mut response = DeleteTopicsResponse::default();
    if !broker.config.topics.delete_topic_enable {
        let code = if header.api_version >= FIRST_VERSION_WITH_DELETION_DISABLED {
            ErrorCode::TopicDeletionDisabled
        } else {
            ErrorCode::InvalidRequest
        };
        let error = ApiError::new(code, "Topic deletion is disabled.");
        response.responses = topics.iter().map(|topic| refused(topic, &error)).collect();
        return respond(header, &response);
    }
    let (permitted, mut results) = check(&broker.shared.image.load(), &access, &topics);
    if !permitted.is_empty() {
        let asked = to_control_request(&permitted);
        match ask_controller_for(&broker, &request, STRICT_SINCE, asked, body.timeout_ms).await {
            Ok((Response::DeleteTopics(answer), wait_ms)) if answer.topics.len() == permitted.len() => {
                response.throttle_time_ms = wait_ms;
                let decided = answer.topics.iter().zip(permitted);
                results.extend(decided.map(|(result, topic)| to_response(result, topic)));
            }
            other => {
                let error = error_of(other);
                results.extend(permitted.iter().map(|topic| refused(topic, &error)));
            }
        }
    }
    // A topic that the request names several times gets only one result.
    let mut seen = HashSet::new();
    results.retain(|result| seen.insert((result.name.clone(), result.topic_id, result.error_code)));
    respond(header, &response.with_responses(results))
}

/// Refuses a topic that the request wouldn't delete.
pub(in crate::apis) fn dry_run(broker: &BrokerContext, access: &RequestAccess<'_>, name: &str) -> Result<(), ApiError> {
    if !broker.config.topics.delete_topic_enable {
        return Err(ApiError::new(
            ErrorCode::TopicDeletionDisabled,
            "Topic deletion is disabled.",
        ));
    }
    let image = broker.shared.image.load();
    let topic = DeleteTopicState::default().with_name(Some(TopicName(text(name))));
    if let Some(refusal) = denial(&image, access, &topic) {
        return Err(ApiError::new(ErrorCode::from_code(refusal.error_code), ""));
    }
    check_deletable(&image, name).map_err(|error| ApiError::new(error.code(), error.to_string()))
}

/// Returns the entries to send to the controller, and the error results of the other entries.
///
/// The broker refuses malformed and duplicate entries itself. As in Kafka, these errors take precedence over
/// authorization errors, and the broker checks permissions first.
fn check<'a>(
    image: &MetadataImage,
    access: &RequestAccess<'_>,
    topics: &'a [DeleteTopicState],
) -> (Vec<&'a DeleteTopicState>, Vec<DeletableTopicResult>) {
    let mut seen = HashSet::new();
    let entries = topics.iter().map(|topic| (&topic.name, topic.topic_id));
    let duplicates: HashSet<_> = entries.filter(|entry| !seen.insert(*entry)).collect();
    let (mut permitted, mut results) = (Vec::new(), Vec::new());
    for topic in topics {
        let is_duplicate = duplicates.contains(&(&topic.name, topic.topic_id));
        let invalid = |message: &str| Some(refused(topic, &ApiError::new(ErrorCode::InvalidRequest, message)));
        let refusal = match &topic.name {
            Some(_) if !topic.topic_id.is_nil() => invalid("You may not specify both topic name and topic id."),
            None if topic.topic_id.is_nil() => invalid("Neither topic name nor id were specified."),
            Some(_) if is_duplicate => invalid("Duplicate topic name."),
            None if is_duplicate => invalid("Duplicate topic id."),
            Some(name) if name.is_empty() => denial(image, access, topic).or_else(|| Some(unknown_name(topic))),
            _ => denial(image, access, topic),
        };
        match refusal {
            Some(result) => results.push(result),
            None => permitted.push(topic),
        }
    }
    (permitted, results)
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
        return Some(image.topic(name).map_or_else(|| unknown_name(topic), |_| denial));
    }
    // A topic id that isn't in this broker's metadata is refused here. The controller may already have the topic, and
    // would delete it without a permission check.
    let Some(found) = image.topic_by_id(TopicId(topic.topic_id)) else {
        let unknown = ApiError::new(ErrorCode::UnknownTopicId, "no topic with that id");
        return Some(refused(topic, &unknown));
    };
    let resource = Resource::topic(found.name.as_str());
    access.check(Operation::Delete, resource).err()?;
    let is_visible = access.may_see(Operation::Describe, resource);
    Some(denial.with_name(is_visible.then(|| TopicName(text(resource.name)))))
}

fn to_control_request(items: &[&DeleteTopicState]) -> Request {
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
    let shown = match outcome_of(result.error_code, &result.error_message) {
        Ok(()) => DeletableTopicResult::default(),
        Err(error) => refused(item, &error),
    };
    // If the controller's result includes the topic's name, the response gets both the name and the id.
    if result.name.is_empty() {
        return shown;
    }
    shown
        .with_name(Some(TopicName(text(&result.name))))
        .with_topic_id(Uuid::from_slice(&result.topic_id).unwrap_or_default())
}

fn unknown_name(topic: &DeleteTopicState) -> DeletableTopicResult {
    let unknown = ApiError::new(ErrorCode::UnknownTopicOrPartition, "no topic of that name");
    refused(topic, &unknown)
}

fn refused(topic: &DeleteTopicState, refusal: &ApiError) -> DeletableTopicResult {
    DeletableTopicResult::default()
        .with_name(topic.name.clone())
        .with_topic_id(topic.topic_id)
        .with_error_code(refusal.code.code())
        .with_error_message(refusal.text())
}
