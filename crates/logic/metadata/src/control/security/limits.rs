//! The limits that apply to all requests for ACLs, SCRAM credentials and delegation tokens.

use types::ErrorCode;

use crate::control::ApiError;
use crate::image::MetadataImage;
use crate::levels::Level;

/// The maximum number of changes in one request, like Kafka's `MAX_RECORDS_PER_USER_OP`.
pub(super) const CHANGES_MAX: usize = 10_000;

/// Checks that the cluster's format level allows requests for ACLs, SCRAM credentials and delegation tokens. A broker
/// calls this before it sends one, because a controller of release 0.1 doesn't support them.
///
/// # Errors
/// `UNSUPPORTED_VERSION` if the cluster's level is below `Level::SECURITY`.
pub fn check_security_level(image: &MetadataImage) -> Result<(), ApiError> {
    if image.level() >= Level::SECURITY {
        return Ok(());
    }
    let message = "ACLs, SCRAM users and delegation tokens need a finished upgrade: run `klamm cluster upgrade finish`";
    Err(ApiError::new(ErrorCode::UnsupportedVersion, message))
}

pub(super) fn check_count(count: usize, max: usize, what: &str) -> Result<(), ApiError> {
    if count <= max {
        return Ok(());
    }
    Err(ApiError::new(
        ErrorCode::PolicyViolation,
        format!("the request would exceed the limit of {max} {what}"),
    ))
}
