//! The limits that apply to all requests for ACLs, SCRAM credentials and delegation tokens.

use types::ErrorCode;

use crate::control::ApiError;

/// The maximum number of changes in one request, like Kafka's `MAX_RECORDS_PER_USER_OP`.
pub(super) const CHANGES_MAX: usize = 10_000;

pub(super) fn check_count(count: usize, max: usize, what: &str) -> Result<(), ApiError> {
    if count <= max {
        return Ok(());
    }
    Err(ApiError::new(
        ErrorCode::PolicyViolation,
        format!("the request would exceed the limit of {max} {what}"),
    ))
}
