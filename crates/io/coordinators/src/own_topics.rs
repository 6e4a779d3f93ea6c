//! Creates the topics that a broker needs without a client's request, such as `__share_group_state` and dead-letter topics.

use std::time::Duration;

use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{ConfigEntry, CreateTopicItem, CreateTopicsRequest};
use replicas::ControllerClient;
use types::ErrorCode;

/// How long to wait for the controller.
const CREATION_WAIT: Duration = Duration::from_secs(5);

/// One setting of a new topic.
pub fn setting(key: &str, value: impl ToString) -> ConfigEntry {
    ConfigEntry {
        key: key.to_owned(),
        value: Some(value.to_string()),
    }
}

/// Asks the controller for the topic. A topic that exists already counts as created. This broker's metadata may not have
/// the topic yet when the call returns.
///
/// # Errors
/// The reason for the failure, for the log.
pub async fn create_topic(controllers: &ControllerClient, topic: CreateTopicItem) -> Result<(), String> {
    let request = Request::CreateTopics(CreateTopicsRequest {
        topics: vec![topic],
        validate_only: false,
    });
    let response = controllers.request(request, CREATION_WAIT).await;
    let response = response.map_err(|error| error.to_string())?;
    let Some(Response::CreateTopics(created)) = response.response else {
        return Err(response.error_message);
    };
    let exists = [ErrorCode::None, ErrorCode::TopicAlreadyExists].map(|code| i32::from(code.code()));
    let mut results = created.topics.into_iter();
    let refused = results.find(|topic| !exists.contains(&topic.error_code));
    refused.map_or(Ok(()), |topic| Err(topic.error_message))
}
