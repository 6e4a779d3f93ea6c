//! Sends a change of ACLs, users or tokens to the active controller.

use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use types::ErrorCode;

use crate::apis::controller_call::{ApiError, DEFAULT_TIMEOUT_MS, ask_controller};
use crate::clients::ClientConnection;
use crate::context::NodeContext;

/// Maximum size of a request to the controller. Without this check, an oversized message would fail at the controller
/// like a broken connection, and the broker would resend it.
const REQUEST_BYTES_MAX: usize = 16 << 20;

pub(super) async fn change(
    node: &NodeContext,
    client: &ClientConnection,
    request: Request,
) -> Result<Response, ApiError> {
    if request.encoded_len() > REQUEST_BYTES_MAX {
        return Err(ApiError::new(
            ErrorCode::PolicyViolation,
            format!("the request exceeds the limit of {REQUEST_BYTES_MAX} bytes"),
        ));
    }
    ask_controller(node, client, request, DEFAULT_TIMEOUT_MS).await
}
