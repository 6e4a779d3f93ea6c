//! The limits that all decisions about security share.

use types::ErrorCode;

use crate::control::ApiError;
use crate::image::MetadataImage;
use crate::levels::Level;

/// The most changes in one request, as Kafka's `MAX_RECORDS_PER_USER_OP`.
pub(super) const CHANGES_MAX: usize = 10_000;

/// Checks that the cluster's level allows security requests. A broker calls this before it sends one, because a
/// controller of release 0.1 wouldn't know the request.
///
/// # Errors
/// The cluster's level is too low.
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
        format!("the limit is {max} {what}"),
    ))
}
