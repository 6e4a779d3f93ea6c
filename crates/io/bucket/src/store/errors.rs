//! Turns the errors of `object_store` into short texts without secrets.
//!
//! Those errors quote the URL and the response. S3 repeats the access key id and the session token there. So only the
//! status and the store's error code are kept.

use std::error::Error;
use std::io;

use object_store::RetryError;
use object_store::client::HttpError;
use reqwest::StatusCode;

use crate::BucketError;

/// The codes of a 404 that isn't about one object.
const NO_BUCKET: [&str; 2] = ["NoSuchBucket", "ContainerNotFound"];
/// S3 also answers 400 for a slow upload or an expired token.
const MALFORMED: [&str; 5] = [
    "InvalidRequest",
    "InvalidArgument",
    "MissingContentMD5",
    "BadRequest",
    "NotImplemented",
];
const LONGEST_CODE: usize = 64;

/// The error of a call that expects no particular object.
pub(super) fn failure(error: object_store::Error) -> BucketError {
    if let Some(status) = cause::<RetryError>(&error).and_then(RetryError::status) {
        let text = match code(&error) {
            Some(code) => format!("{status} ({code})"),
            None => status.to_string(),
        };
        return match status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => BucketError::Denied(text),
            _ => BucketError::Unavailable(text),
        };
    }
    let is_request = cause::<RetryError>(&error).is_some() || cause::<HttpError>(&error).is_some();
    let root = causes(&error).last().map(ToString::to_string).unwrap_or_default();
    let text = match error.to_string() {
        whole if !is_request && whole.contains(&root) => whole,
        _ => root,
    };
    match cause::<io::Error>(&error).map(io::Error::kind) {
        Some(io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem) => BucketError::Denied(text),
        _ => BucketError::Unavailable(text),
    }
}

/// The error of reading the object `name`.
pub(super) fn read_failure(name: &str, error: object_store::Error) -> BucketError {
    if is_missing(&error) {
        BucketError::Missing(name.to_owned())
    } else {
        failure(error)
    }
}

/// Whether the bucket exists, and the object doesn't.
pub(super) fn is_missing(error: &object_store::Error) -> bool {
    matches!(error, object_store::Error::NotFound { .. }) && !code(error).is_some_and(|code| NO_BUCKET.contains(&code))
}

/// Whether a read may have failed because its range begins after the object's end. For a directory, that error has no
/// public type.
pub(super) fn may_be_out_of_range(error: &object_store::Error) -> bool {
    let is_refused = |request: &RetryError| request.status() == Some(StatusCode::RANGE_NOT_SATISFIABLE);
    !is_missing(error) && cause::<RetryError>(error).is_none_or(is_refused)
}

/// Whether the store has refused a request's form, as for a header that is missing or unknown.
pub(super) fn is_malformed(error: &object_store::Error) -> bool {
    let status = cause::<RetryError>(error).and_then(RetryError::status);
    matches!(status, Some(StatusCode::BAD_REQUEST | StatusCode::NOT_IMPLEMENTED))
        && code(error).is_none_or(|code| MALFORMED.contains(&code))
}

fn code(error: &object_store::Error) -> Option<&str> {
    let (_, rest) = cause::<RetryError>(error)?.body()?.split_once("<Code>")?;
    let (code, _) = rest.split_once("</Code>")?;
    (code.len() <= LONGEST_CODE && code.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'.'))
        .then_some(code)
}

fn cause<T: Error + 'static>(error: &object_store::Error) -> Option<&T> {
    causes(error).find_map(|cause| cause.downcast_ref())
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}
