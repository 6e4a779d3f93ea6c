//! Reads the body of a request, within limits.

use std::time::Duration;

use axum::body::{Body, Bytes, to_bytes};
use axum::http::StatusCode;
use tokio::time::timeout;

/// How long a client may take to send a body.
const BODY_WAIT: Duration = Duration::from_secs(30);

/// Reads a whole body of at most `bytes_max` bytes.
///
/// # Errors
/// The status with which to refuse a body that is too large, incomplete or too slow.
pub async fn read_body(body: Body, bytes_max: usize) -> Result<Bytes, StatusCode> {
    let read = timeout(BODY_WAIT, to_bytes(body, bytes_max)).await;
    read.map_err(|_| StatusCode::REQUEST_TIMEOUT)?
        .map_err(|_| StatusCode::PAYLOAD_TOO_LARGE)
}
