//! Sends a client's request to the active controller. Handles its timeout and its errors, and waits until this broker
//! has applied the change.

use std::time::Duration;

use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{ControlRequest, MutationClient};
use types::{ErrorCode, MetadataOffset};
use wire::RequestHeader;
use wire::protocol::StrBytes;

use super::error_codes::KafkaError;
use super::exchange::CONTROLLER_WAIT_MAX;
use crate::context::{BrokerContext, ClientConnection};
use crate::metadata::ControllerError;

/// Minimum wait for the controller, even if the client's timeout is shorter. A shorter wait could end before a
/// controller election does.
const WAIT_MIN: Duration = Duration::from_secs(1);
/// The timeout for requests that have no timeout field: half of the clients' default `request.timeout.ms`.
pub(super) const DEFAULT_TIMEOUT_MS: i32 = 15_000;

/// An error code with its message, for a request that failed as a whole (Kafka: `ApiError`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ApiError {
    pub(super) code: ErrorCode,
    pub(super) message: String,
}

impl ApiError {
    pub(super) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
        }
    }

    /// The error message, converted for a Kafka response.
    pub(super) fn text(&self) -> Option<StrBytes> {
        message_of(&self.message)
    }
}

impl From<ControllerError> for ApiError {
    fn from(error: ControllerError) -> Self {
        Self::new(error.code(), error.to_string())
    }
}

/// Sends a request to the active controller. Returns after this broker has applied the change, so that the client's
/// next request sees it.
///
/// # Errors
/// The request failed as a whole, or no answer came.
pub(super) async fn ask_controller(
    broker: &BrokerContext,
    request: Request,
    timeout_ms: i32,
) -> Result<Response, ApiError> {
    ask(broker, request.into(), wait(timeout_ms))
        .await
        .map(|(answer, _)| answer)
}

/// Like [`ask_controller`], but also charges the client's controller mutation quota (KIP-599), and throttles the
/// connection. Returns the throttle time in milliseconds, too. From API version `strict_since` on, requests above the
/// quota are refused.
///
/// # Errors
/// As [`ask_controller`].
pub(super) async fn ask_controller_for(
    client: &ClientConnection,
    header: &RequestHeader,
    strict_since: i16,
    broker: &BrokerContext,
    request: Request,
    timeout_ms: i32,
) -> Result<(Response, i32), ApiError> {
    let request = ControlRequest {
        request: Some(request),
        client: Some(account_of(
            client,
            header.client_id.as_deref(),
            header.api_version >= strict_since,
        )),
    };
    let (answer, wait_ms) = ask(broker, request, wait(timeout_ms)).await?;
    client.mute(Duration::from_millis(u64::try_from(wait_ms).unwrap_or(0)));
    Ok((answer, wait_ms))
}

/// The client whose quota is charged for created and deleted partitions.
pub(super) fn account_of(client: &ClientConnection, client_id: Option<&str>, strict: bool) -> MutationClient {
    MutationClient {
        user: client.principal.name.clone(),
        client_id: client_id.unwrap_or_default().to_owned(),
        strict,
    }
}

fn wait(timeout_ms: i32) -> Duration {
    super::exchange::timeout(timeout_ms).clamp(WAIT_MIN, CONTROLLER_WAIT_MAX)
}

/// Sends a client's request to the active controller. Returns the response and the client's throttle time in
/// milliseconds.
///
/// # Errors
/// The whole request is refused, or no response came within `wait`.
pub(super) async fn ask(
    broker: &BrokerContext,
    request: ControlRequest,
    wait: Duration,
) -> Result<(Response, i32), ApiError> {
    let response = broker.controllers.request(request, wait).await?;
    let code = error_code(response.error_code);
    let Some(answer) = response.response else {
        let code = if code.is_none() {
            ErrorCode::UnknownServerError
        } else {
            code
        };
        return Err(ApiError::new(code, response.error_message));
    };
    // The controller has waited only for unfenced brokers to apply the change. If this broker is fenced, it waits here
    // for the remaining time, so that the client can read its own write.
    let left = Duration::from_millis(response.apply_wait_left_ms.into());
    let mut applied = broker.publisher.subscribe();
    let reached = applied.wait_for(|applied| *applied >= MetadataOffset(response.metadata_offset));
    let _ = tokio::time::timeout(left, reached).await;
    Ok((answer, response.throttle_time_ms))
}

/// The error for a controller response of the wrong kind, which would be a bug.
pub(super) fn mismatched() -> ApiError {
    ApiError::new(
        ErrorCode::UnknownServerError,
        "the controller's response has the wrong type for this request",
    )
}

/// Converts an error code from the controller.
pub(super) fn error_code(code: i32) -> ErrorCode {
    ErrorCode::from_code(i16::try_from(code).unwrap_or(-1))
}

/// Converts an error message for a Kafka response. An empty message becomes null.
pub(super) fn message_of(message: &str) -> Option<StrBytes> {
    (!message.is_empty()).then(|| super::exchange::text(message))
}
