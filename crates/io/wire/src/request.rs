//! Decodes requests from frames.
//!
//! The codec (`kafka-protocol`) allocates arrays with the lengths that the client declares. So the decode guard first
//! checks every body against its schema (WIRE-1, WIRE-2). Bytes after the last field are ignored, as in Kafka's parser.

use bytes::{Buf, Bytes, BytesMut};
use kafka_protocol::protocol::Request;
use thiserror::Error;

use crate::apis::{request_header_version, served_api};
use crate::decode_guard::{GuardError, check_body, check_header};
use crate::messages::ApiKey;

/// The size of the fields before the metrics in a PushTelemetry request: the client instance id, the subscription id,
/// `terminating`, and the compression type.
const BEFORE_METRICS: usize = 16 + 4 + 1 + 1;

/// The header of a request (Kafka's `RequestHeader`, versions 1 and 2).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestHeader {
    /// Kafka's API key.
    pub api_key: i16,
    /// The API version of the request. If it isn't supported, the body can't be decoded.
    pub api_version: i16,
    /// An id from the client. The response repeats it.
    pub correlation_id: i32,
    /// `client.id`. Also `None` for an `ApiVersions` request of an unknown version, because the rest of its header
    /// isn't read.
    pub client_id: Option<String>,
}

/// Why a request can't be decoded.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum DecodeError {
    /// The API key is unknown or not supported. Kafka closes the connection after such a request.
    #[error("api key {api_key} is not supported")]
    UnknownApi {
        /// The API key.
        api_key: i16,
    },
    /// The API version isn't supported. The broker closes the connection, unless the request is `ApiVersions`. That
    /// request gets [`crate::api_versions_fallback`], with `UNSUPPORTED_VERSION` (35).
    #[error("version {version} of api key {api_key} is not supported")]
    UnsupportedVersion {
        /// The API key.
        api_key: i16,
        /// The API version of the request.
        version: i16,
    },
    /// The bytes aren't a valid request of this API and version. Kafka closes the connection after such a request.
    #[error("malformed request (api key {api_key}, version {version}): {reason}")]
    Malformed {
        /// The API key; -1 if it couldn't be read.
        api_key: i16,
        /// The version; -1 if it couldn't be read.
        version: i16,
        /// What is wrong with the request's bytes.
        reason: MalformedReason,
    },
}

/// Why a request is malformed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum MalformedReason {
    /// The request failed the check against its schema (the decode guard), which runs before decoding.
    #[error(transparent)]
    Guard(#[from] GuardError),
    /// The request passed the check against its schema, but the codec (`kafka-protocol`) couldn't decode it.
    #[error("decoding failed: {0}")]
    Codec(String),
}

/// Reads the header, and advances `frame` to the body.
///
/// For an `ApiVersions` request of an unsupported version, only the first 8 bytes are read. A newer client may use a
/// header format that this broker doesn't know. Such a client always gets the version 0 fallback response (KIP-511).
///
/// # Errors
/// [`DecodeError::UnknownApi`] for a key that Kafka doesn't have, [`DecodeError::Malformed`] for an invalid header.
pub fn decode_header(frame: &mut Bytes) -> Result<RequestHeader, DecodeError> {
    let (api_key, api_version, correlation_id) = {
        let mut peek: &[u8] = frame;
        match (peek.try_get_i16(), peek.try_get_i16(), peek.try_get_i32()) {
            (Ok(key), Ok(version), Ok(correlation_id)) => (key, version, correlation_id),
            _ => return Err(malformed(-1, -1, GuardError::header_cut())),
        }
    };
    let lenient =
        api_key == ApiKey::ApiVersions as i16 && !served_api(api_key).is_some_and(|api| api.serves(api_version));
    if lenient {
        frame.clear();
        return Ok(RequestHeader {
            api_key,
            api_version,
            correlation_id,
            client_id: None,
        });
    }
    let Some(header_version) = request_header_version(api_key, api_version) else {
        return Err(DecodeError::UnknownApi { api_key });
    };
    let header = check_header(header_version, frame).map_err(|error| malformed(api_key, api_version, error))?;
    let client_id = header.client_id.map(str::to_owned);
    let length = header.length;
    frame.advance(length);
    Ok(RequestHeader {
        api_key,
        api_version,
        correlation_id,
        client_id,
    })
}

/// Checks a request body against its schema, and decodes it. `version` is the API version from the request's header.
/// Byte fields, like the records of Produce, are slices of `body`.
///
/// # Errors
/// [`DecodeError::UnknownApi`] and [`DecodeError::UnsupportedVersion`] for APIs and versions that aren't in
/// [`crate::served_apis`], [`DecodeError::Malformed`] for an invalid body.
pub fn decode_body<T: Request>(version: i16, body: Bytes) -> Result<T, DecodeError> {
    let mut body = checked_body(T::KEY, version, body)?;
    T::decode(&mut body, version).map_err(|error| refused(T::KEY, version, error.to_string()))
}

/// Checks a body, and cuts it after its last field. It isn't generic, so it is compiled once for all APIs.
fn checked_body(api_key: i16, version: i16, mut body: Bytes) -> Result<Bytes, DecodeError> {
    let Some(api) = served_api(api_key) else {
        return Err(DecodeError::UnknownApi { api_key });
    };
    if !api.serves(version) {
        return Err(DecodeError::UnsupportedVersion { api_key, version });
    }
    body = without_null_metrics(api_key, body);
    let length = check_body(api_key, version, &body).map_err(|error| malformed(api_key, version, error))?;
    body.truncate(length);
    Ok(body)
}

/// Replaces null metrics in a PushTelemetry request by empty bytes. Clients without metrics may send either form, and
/// the codec refuses the null. Any other request is returned without a copy.
fn without_null_metrics(api_key: i16, body: Bytes) -> Bytes {
    let is_null = api_key == ApiKey::PushTelemetry as i16 && body.get(BEFORE_METRICS) == Some(&0);
    if !is_null {
        return body;
    }
    let mut empty = BytesMut::from(&body[..]);
    if let Some(length) = empty.get_mut(BEFORE_METRICS) {
        *length = 1;
    }
    empty.freeze()
}

fn refused(api_key: i16, version: i16, reason: String) -> DecodeError {
    DecodeError::Malformed {
        api_key,
        version,
        reason: MalformedReason::Codec(reason),
    }
}

fn malformed(api_key: i16, version: i16, error: GuardError) -> DecodeError {
    DecodeError::Malformed {
        api_key,
        version,
        reason: MalformedReason::Guard(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::PushTelemetryRequest;

    #[test]
    fn null_metrics_become_empty_ones() {
        let push = |metrics: &[u8]| {
            let head = [&[7; 16][..], &[0, 0, 0, 9], &[1, 0]].concat();
            let body = Bytes::from([&head, metrics, &[0]].concat());
            decode_body::<PushTelemetryRequest>(0, body).unwrap()
        };
        let null = push(&[0]);
        assert!(null.terminating && null.metrics.is_empty());
        assert_eq!(null, push(&[1]));
        assert_eq!(push(&[2, 0]).metrics, Bytes::from_static(&[0]));
    }
}
