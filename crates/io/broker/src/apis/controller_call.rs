//! Sends a client's request to the active controller. Handles its timeout and its errors, and waits until this broker
//! has applied the change.

use std::time::Duration;

use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{ControlRequest, MutationClient};
use replicas::{ControllerError, KafkaError};
use types::{ErrorCode, MetadataOffset};
use wire::protocol::StrBytes;

use super::exchange::{text, timeout};
use crate::clients::ClientConnection;
use crate::context::{ApiRequest, NodeContext};

/// Minimum wait for the controller, even if the client's timeout is shorter. A shorter wait could end before a
/// controller election does.
const WAIT_MIN: Duration = Duration::from_secs(1);
/// Maximum wait for the controller, even if the client's timeout is longer.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// The timeout for requests that have no timeout field: half of the clients' default `request.timeout.ms`.
pub(super) const DEFAULT_TIMEOUT_MS: i32 = 15_000;

/// An error code with its message, for a request or for one of its entries (Kafka: `ApiError`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ApiError {
    pub(super) code: ErrorCode,
    pub(super) message: String,
}

/// The result of one entry of a request.
pub(super) type Outcome = Result<(), ApiError>;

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
/// next request sees the new metadata.
///
/// # Errors
/// The request failed as a whole, or the controller didn't respond.
pub(super) async fn ask_controller(
    node: &NodeContext,
    client: &ClientConnection,
    request: Request,
    timeout_ms: i32,
) -> Result<Response, ApiError> {
    let (answer, _) = ask(node, forwarded(client, request), wait(timeout_ms)).await?;
    Ok(answer)
}

/// Adds the client's principal and address to its request, so that the controller checks its permissions.
pub(super) fn forwarded(client: &ClientConnection, request: Request) -> ControlRequest {
    ControlRequest {
        origin: Some(client.origin()),
        ..request.into()
    }
}

/// Like [`ask_controller`], but also charges the client's controller mutation quota (KIP-599), and throttles the
/// connection. Returns the throttle time in milliseconds, too. From API version `strict_since` on, requests above the
/// quota are refused.
///
/// # Errors
/// As [`ask_controller`].
pub(super) async fn ask_controller_for(
    node: &NodeContext,
    ApiRequest { header, client, .. }: &ApiRequest,
    strict_since: i16,
    request: Request,
    timeout_ms: i32,
) -> Result<(Response, i32), ApiError> {
    let strict = header.api_version >= strict_since;
    let request = ControlRequest {
        client: Some(account_of(client, header.client_id.as_deref(), strict)),
        ..forwarded(client, request)
    };
    let (answer, wait_ms) = ask(node, request, wait(timeout_ms)).await?;
    client.mute(timeout(wait_ms));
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

/// How long to wait for the controller, given the client's timeout.
pub(super) fn wait(timeout_ms: i32) -> Duration {
    timeout(timeout_ms).clamp(WAIT_MIN, WAIT_MAX)
}

/// Sends a client's request to the active controller. Returns the response and the client's throttle time in
/// milliseconds.
///
/// # Errors
/// The whole request is refused, or no response came within `wait`.
pub(super) async fn ask(
    node: &NodeContext,
    request: ControlRequest,
    wait: Duration,
) -> Result<(Response, i32), ApiError> {
    let response = node.controllers.request(request, wait).await?;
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
    let mut applied = node.applied.clone();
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

/// The error of a call to the controller that didn't return the expected response.
pub(super) fn error_of<T>(unexpected: Result<T, ApiError>) -> ApiError {
    unexpected.err().unwrap_or_else(mismatched)
}

/// Converts the controller's error code and message for one entry.
pub(super) fn outcome_of(code: i32, message: &str) -> Outcome {
    match error_code(code) {
        ErrorCode::None => Ok(()),
        code => Err(ApiError::new(code, message)),
    }
}

/// Returns one outcome per entry of a request. `checked` holds the result of this broker's own validation for every
/// entry. `decided` holds the controller's outcomes for the entries that passed validation, in the same order.
pub(super) fn merge_outcomes<T>(
    checked: Vec<Result<T, ApiError>>,
    decided: Result<Vec<Outcome>, ApiError>,
) -> Vec<Outcome> {
    let count = checked.iter().flatten().count();
    let mut decided = match decided {
        Ok(outcomes) if outcomes.len() == count => outcomes.into_iter(),
        other => vec![Err(error_of(other)); count].into_iter(),
    };
    let merge =
        |checked: Result<T, ApiError>| checked.and_then(|_| decided.next().unwrap_or_else(|| Err(mismatched())));
    checked.into_iter().map(merge).collect()
}

/// The error code and the error message of an outcome, for a Kafka response.
pub(super) fn code_and_message(outcome: &Outcome) -> (i16, Option<StrBytes>) {
    match outcome {
        Ok(()) => (ErrorCode::None.code(), None),
        Err(error) => (error.code.code(), error.text()),
    }
}

/// Converts an error code from the controller.
pub(super) fn error_code(code: i32) -> ErrorCode {
    ErrorCode::from_code(i16::try_from(code).unwrap_or(-1))
}

/// Converts an error message for a Kafka response. An empty message becomes null.
pub(super) fn message_of(message: &str) -> Option<StrBytes> {
    (!message.is_empty()).then(|| text(message))
}
