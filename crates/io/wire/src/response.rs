//! Encodes responses as frames.
//!
//! A frame is a chain of slices, so that a Fetch response doesn't copy its records (WIRE-3). [`crate::FetchResponse`]
//! and [`crate::messages::ShareFetchResponse`] have their own encoders, and so has Metadata for all topics. Each
//! other response is encoded as one slice.

use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::protocol::{Encodable, Message, VersionRange};
use thiserror::Error;

use crate::apis::response_header_version;

/// An encoded response: size prefix, header and body.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ResponseFrame {
    /// The frame's bytes as slices, in the order of sending. An empty slice marks the place of
    /// [`crate::FetchPartition::deferred`] records.
    pub chunks: Vec<Bytes>,
}

impl ResponseFrame {
    /// The size of the frame, with the size prefix and without deferred records.
    #[must_use]
    pub fn len(&self) -> usize {
        self.chunks.iter().map(Bytes::len).sum()
    }

    /// Whether there is nothing to write.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.chunks.iter().all(Bytes::is_empty)
    }

    /// Copies the frame into one buffer, for tests and small frames.
    #[must_use]
    pub fn to_bytes(&self) -> Bytes {
        self.chunks.concat().into()
    }
}

/// Why a response can't be encoded. It is always a bug in the code that built the response.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum EncodeError {
    /// The API key is unknown, or the response doesn't exist in this version.
    #[error("no response exists for api key {api_key}, version {version}")]
    UnsupportedVersion {
        /// The API key.
        api_key: i16,
        /// The requested version.
        version: i16,
    },
    /// The codec refuses the response, mostly because of a field that this version lacks.
    #[error("response (api key {api_key}, version {version}) cannot be encoded: {reason}")]
    Codec {
        /// The API key.
        api_key: i16,
        /// The requested version.
        version: i16,
        /// The codec's error.
        reason: String,
    },
    /// The frame is longer than 2 GiB, the limit of its size prefix.
    #[error("response (api key {api_key}) has {length_bytes} bytes, more than a frame can hold")]
    TooLong {
        /// The API key.
        api_key: i16,
        /// The size of the frame.
        length_bytes: usize,
    },
    /// A string above Kafka's limit of 32767 bytes.
    #[error("response (api key {api_key}) has a string of {length_bytes} bytes, but the limit is 32767")]
    StringTooLong {
        /// The API key.
        api_key: i16,
        /// The length of the string.
        length_bytes: usize,
    },
}

/// Encodes a response with its size prefix and header.
///
/// # Errors
/// See [`EncodeError`]. The codec refuses a field that this version lacks, unless it has its default value.
pub fn encode_response<T: Encodable + Message>(
    api_key: i16,
    version: i16,
    correlation_id: i32,
    response: &T,
) -> Result<ResponseFrame, EncodeError> {
    let compute_size = |version| response.compute_size(version);
    let encode = |buffer: &mut BytesMut, version| response.encode(buffer, version);
    encode_frame(api_key, version, correlation_id, &T::VERSIONS, &compute_size, &encode)
}

/// The work of [`encode_response`]. It isn't generic, so it is compiled once for all APIs.
fn encode_frame(
    api_key: i16,
    version: i16,
    correlation_id: i32,
    versions: &VersionRange,
    compute_size: &dyn Fn(i16) -> anyhow::Result<usize>,
    encode: &dyn Fn(&mut BytesMut, i16) -> anyhow::Result<()>,
) -> Result<ResponseFrame, EncodeError> {
    let unsupported = EncodeError::UnsupportedVersion { api_key, version };
    if version < versions.min || version > versions.max {
        return Err(unsupported);
    }
    let header_version = response_header_version(api_key, version).ok_or(unsupported)?;
    let codec = |reason: String| EncodeError::Codec {
        api_key,
        version,
        reason,
    };
    let body_bytes = compute_size(version).map_err(|error| codec(error.to_string()))?;
    let mut buffer = BytesMut::with_capacity(HEADER_BYTES_MAX + body_bytes);
    put_header(&mut buffer, header_version, correlation_id);
    encode(&mut buffer, version).map_err(|error| codec(error.to_string()))?;
    let size = frame_size(api_key, buffer.len() - SIZE_BYTES)?;
    if let Some(prefix) = buffer.first_chunk_mut::<SIZE_BYTES>() {
        *prefix = size.to_be_bytes();
    }
    Ok(ResponseFrame {
        chunks: vec![buffer.freeze()],
    })
}

/// The length of the int32 prefix that holds a frame's size.
pub(crate) const SIZE_BYTES: usize = 4;
/// The maximum combined size of the size prefix and the response header (a correlation id and empty tagged fields).
pub(crate) const HEADER_BYTES_MAX: usize = SIZE_BYTES + 4 + 1;

/// Writes a placeholder for the size prefix, then the response header.
pub(crate) fn put_header(buffer: &mut BytesMut, header_version: i16, correlation_id: i32) {
    buffer.put_i32(0);
    buffer.put_i32(correlation_id);
    if header_version >= 1 {
        buffer.put_u8(0);
    }
}

/// Converts a frame's length to the int32 of its size prefix. Fails above 2 GiB.
pub(crate) fn frame_size(api_key: i16, length_bytes: usize) -> Result<i32, EncodeError> {
    i32::try_from(length_bytes).map_err(|_| EncodeError::TooLong { api_key, length_bytes })
}
