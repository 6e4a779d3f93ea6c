//! The response to an `ApiVersions` request with an unsupported version (KIP-511).
//!
//! Clients newer than Kafka 4.4 first send `ApiVersions` with a version above 5. Every client understands a version 0
//! response, and retries with a version from the range in that response. So the response must be identical to Kafka's.
//! It has the error `UNSUPPORTED_VERSION` (35), one entry with the versions of `ApiVersions` itself, and header
//! version 0.

use bytes::{BufMut, BytesMut};
use types::ErrorCode;

use crate::apis::served_api;
use crate::messages::ApiKey;
use crate::response::ResponseFrame;

/// Builds a version 0 response with `UNSUPPORTED_VERSION` that lists only the versions of `ApiVersions`. It matches
/// Kafka's `ApiVersionsRequest.getErrorResponse`.
#[must_use]
pub fn api_versions_fallback(correlation_id: i32) -> ResponseFrame {
    let key = ApiKey::ApiVersions as i16;
    let (min, max) = served_api(key).map_or((0, 0), |api| (api.min, api.max));
    let mut frame = BytesMut::with_capacity(FRAME_BYTES);
    frame.put_i32(FRAME_BYTES as i32 - 4);
    frame.put_i32(correlation_id);
    frame.put_i16(ErrorCode::UnsupportedVersion.code());
    frame.put_i32(1);
    frame.put_i16(key);
    frame.put_i16(min);
    frame.put_i16(max);
    ResponseFrame {
        chunks: vec![frame.freeze()],
    }
}

/// The size of the fallback response: size prefix, correlation id, error code, array count and one entry.
const FRAME_BYTES: usize = 4 + 4 + 2 + 4 + 6;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_version_gets_error_35_with_the_range_of_api_versions_only() {
        let expected = [0, 0, 0, 16, 0, 0, 0, 7, 0, 35, 0, 0, 0, 1, 0, 18, 0, 0, 0, 5];
        assert_eq!(api_versions_fallback(7).to_bytes()[..], expected);
    }
}
