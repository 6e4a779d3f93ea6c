//! Validates a request's header and body before they are decoded, and reports which field is invalid and why.

use thiserror::Error;

use super::walk::{self, Direction};
use super::{response_schemas, schemas};

/// The maximum number of array elements (structures, strings and numbers) in one request.
///
/// A decoded element uses at most a few hundred bytes of memory, so a decoded request uses at most about 200 MB. Only a
/// request of several megabytes can reach that size. The largest ordinary requests list each partition of a broker
/// once.
pub const DECODED_ELEMENTS_MAX: usize = 1 << 20;

/// Limits the memory that a handler can use by copying the names in a request (DECODE-3). For example, a handler may
/// copy a topic's name for each partition. So each string's length is counted once for each array element nested under
/// it.
///
/// The limit allows [`DECODED_ELEMENTS_MAX`] partitions of topics with the longest valid name. Without the limit, a 4
/// MB request could make a handler copy a 32 KB name a million times.
pub const REPEATED_BYTES_MAX: usize = 256 * DECODED_ELEMENTS_MAX;

/// The maximum number of unknown tagged fields in one request. Such a field may take only two bytes in the request, but
/// about 400 bytes of memory after decoding. Current clients send none.
pub(super) const UNKNOWN_TAGGED_FIELDS_MAX: usize = 1 << 14;

/// The maximum number of structures, strings in arrays and unknown tagged fields in one response. A Metadata response
/// has one structure for each partition of the cluster.
pub(super) const RESPONSE_ELEMENTS_MAX: usize = 1 << 22;

/// Why a request is refused before it is decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("{violation} at byte {offset} (field {field})")]
pub struct GuardError {
    /// The invalid field, with Kafka's name in snake case.
    pub field: &'static str,
    /// The byte offset of the error, from the start of the body. For an error in the header, the offset is from the
    /// start of the frame.
    pub offset: usize,
    /// What is wrong with the field.
    pub violation: Violation,
}

impl GuardError {
    /// The error for a frame that is shorter than the eight bytes that every request header has.
    pub(crate) fn header_cut() -> Self {
        Self {
            field: "header",
            offset: 0,
            violation: Violation::HeaderCut,
        }
    }
}

/// What is wrong with the bytes of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Violation {
    /// The frame is shorter than any request header.
    #[error("the frame is shorter than a request header")]
    HeaderCut,
    /// The decode guard has no request schema for this API key.
    #[error("no request schema exists for this API")]
    NoSchema,
    /// A value is longer than the remaining bytes.
    #[error("the value needs {needed_bytes} bytes, but only {left_bytes} are left")]
    Truncated {
        /// The number of bytes that the value needs.
        needed_bytes: usize,
        /// The number of unread bytes in the request.
        left_bytes: usize,
    },
    /// An array declares more elements than the remaining bytes can hold.
    #[error("{count} elements of at least {element_bytes} bytes are declared, but only {left_bytes} bytes are left")]
    CountExceedsBytes {
        /// The number of elements that the request declares.
        count: usize,
        /// The smallest size of an element.
        element_bytes: usize,
        /// The number of unread bytes in the request.
        left_bytes: usize,
    },
    /// A length is below -1. The only valid negative length is -1, which means null.
    #[error("length {length} is negative")]
    NegativeLength {
        /// The declared length.
        length: i32,
    },
    /// A field is null in a version that doesn't allow that.
    #[error("null is not allowed")]
    Null,
    /// A string is longer than 32767 bytes.
    #[error("a string of {length_bytes} bytes is too long")]
    StringTooLong {
        /// The declared length.
        length_bytes: usize,
    },
    /// A client id that isn't UTF-8. The codec checks the strings in a body.
    #[error("a string is not UTF-8")]
    NotUtf8,
    /// A varint of more than 32 bits.
    #[error("a varint has more than 32 bits")]
    VarintTooLong,
    /// A tagged field's actual size differs from its declared size.
    #[error("tagged field {tag} declares {declared_bytes} bytes but has {taken_bytes}")]
    TagSize {
        /// The tag number of the tagged field.
        tag: u32,
        /// The size that the tagged field declares.
        declared_bytes: usize,
        /// The size that the tagged field's value really has.
        taken_bytes: usize,
    },
    /// A tagged field that this version does not have.
    #[error("tagged field {tag} does not exist in this version")]
    TagNotInVersion {
        /// The tag number of the tagged field.
        tag: u32,
    },
    /// The byte before a nullable structure is neither 1 nor negative.
    #[error("invalid presence byte {mark} before a nullable structure")]
    PresenceMark {
        /// The invalid byte, which should say whether the structure is null.
        mark: u8,
    },
    /// More than [`DECODED_ELEMENTS_MAX`] elements in all.
    #[error("the request has more than {DECODED_ELEMENTS_MAX} array elements")]
    TooManyElements,
    /// The request's strings exceed [`REPEATED_BYTES_MAX`] when each counts once per array element nested under it. For
    /// example, a topic's name counts once per partition.
    #[error(
        "the request's names exceed {REPEATED_BYTES_MAX} bytes (a name counts once per nested element, such as a topic \
         name once per partition)"
    )]
    TooManyRepeatedBytes,
    /// More than 16384 unknown tagged fields in all.
    #[error("more than {UNKNOWN_TAGGED_FIELDS_MAX} unknown tagged fields")]
    TooManyTaggedFields,
    /// A response with more than about four million elements in all.
    #[error("the response has more than {RESPONSE_ELEMENTS_MAX} elements")]
    ResponseTooLarge,
}

/// Checks the body of a request, without any allocation. Returns the number of bytes that belong to the request.
///
/// # Errors
/// The first [`Violation`], with its field and offset.
pub fn check_body(api_key: i16, version: i16, body: &[u8]) -> Result<usize, GuardError> {
    let Some(schema) = schemas::of(api_key) else {
        return Err(GuardError {
            field: "api_key",
            offset: 0,
            violation: Violation::NoSchema,
        });
    };
    walk::walk(schema, Direction::Request, version, body)
}

/// About how much memory the handler of a request takes for its elements. 0 if the request is invalid.
#[must_use]
pub fn decoded_bytes(api_key: i16, version: i16, body: &[u8]) -> usize {
    let weighed = schemas::of(api_key).and_then(|schema| walk::weigh(schema, version, body).ok());
    weighed.unwrap_or(0)
}

/// Checks that the body of a response has the bytes for every count that it declares.
pub fn check_response(api_key: i16, version: i16, body: &[u8]) -> Result<(), GuardError> {
    match response_schemas::of(api_key) {
        Some(schema) => walk::walk(schema, Direction::Response, version, body).map(drop),
        None => Ok(()),
    }
}

/// A checked request header. It borrows the client id from the frame.
#[derive(Debug)]
pub(crate) struct CheckedHeader<'a> {
    pub(crate) client_id: Option<&'a str>,
    /// The size of the whole header.
    pub(crate) length: usize,
}

/// Checks a request header of version 1 or 2. In both versions the client id has an int16 length, because a broker must
/// be able to read the header of an unknown version (KIP-511). Unknown tagged fields are skipped.
pub(crate) fn check_header(header_version: i16, frame: &[u8]) -> Result<CheckedHeader<'_>, GuardError> {
    let mut cursor = walk::Cursor::new(frame, Direction::Request);
    cursor.at("header");
    cursor.take(8)?;
    let mut client_id = None;
    if header_version >= 1 {
        cursor.at("client_id");
        if let Some(length) = cursor.string_length(false)? {
            let text = cursor.take(length)?;
            client_id = Some(std::str::from_utf8(text).map_err(|_| cursor.refuse(Violation::NotUtf8))?);
        }
    }
    if header_version >= 2 {
        cursor.at("tagged fields");
        cursor.tagged_fields(|_, _| Ok(false))?;
    }
    Ok(CheckedHeader {
        client_id,
        length: cursor.offset(),
    })
}
