//! Decodes requests and encodes responses, in the same way for every API.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use thiserror::Error;
use types::{TopicId, TopicName};
use wire::protocol::{Encodable, Message, Request, StrBytes};
use wire::{DecodeError, EXPECTED_TOPIC_TAG, EncodeError, RequestHeader, ResponseFrame, decode_body, encode_response};

/// A handler's result: a response frame, nothing (acks=0), or the reason to close the connection.
pub(crate) type Handled = Result<Option<ResponseFrame>, ApiFault>;
/// The future of a request handler. It yields the handler's result.
pub(crate) type Handling = BoxFuture<'static, Handled>;

/// The reason why a connection is closed without a response. Kafka also closes the connection if it can't report an
/// error in a response.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub(crate) enum ApiFault {
    /// The request is malformed, or its API or version isn't supported.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// A bug: the response can't be encoded in this version.
    #[error(transparent)]
    Encode(#[from] EncodeError),
    /// A produce request with acks=0 failed. It has no response, so only closing the connection reports the error
    /// (Kafka: `closeConnection`).
    #[error("a produce request with acks=0 failed: {0}")]
    UnacknowledgedFailure(String),
    /// A stranded leader has sent the client away, and its metadata would send the client back (STALL-1). Or the broker
    /// can get no producer id. Without this connection, the client asks another broker.
    #[error("this broker reaches no active controller, so the client must ask another broker")]
    Stranded,
    /// The client must repeat its EndTxn or its offset commit on a new connection.
    #[error("a request on an old connection may be a late copy, so the client must repeat it")]
    LateCopy,
    /// librdkafka repeats an OffsetFetch after a lost connection, but not after an error about the coordinator.
    #[error("this broker can't act as the group's coordinator, so the client must ask for its offsets again")]
    NoCoordinator,
    /// A Produce request has waited for a disk until its timeout. Nothing of it was appended.
    #[error("a produce request timed out while it waited for a slow or stalled disk")]
    DiskBusy,
    /// A response could acknowledge something that the last restore point lacks.
    #[error("the broker stops, and its last restore point has begun")]
    Closed,
    /// A request or its response can never fit into the node's memory.
    #[error(
        "a request or its response takes {bytes} bytes or more, and this node has {most} for one: raise its memory limit \
         (klamm.memory.limit.bytes)"
    )]
    TooLarge { bytes: usize, most: usize },
    /// A response that can't be built again finds no room while it waits for its client.
    #[error(
        "no memory is free for a response of {bytes} bytes: if this repeats, raise the node's memory limit \
         (klamm.memory.limit.bytes)"
    )]
    NoMemory { bytes: usize },
    /// See CONN-11.
    #[error("the client has left while its request was waiting")]
    Abandoned,
    /// The client's certificate may no longer be trusted (STORES-1).
    #[error("the listener's stores were replaced after the handshake")]
    OutdatedStores,
}

pub(crate) fn decode<T: Request>(header: &RequestHeader, body: Bytes) -> Result<T, ApiFault> {
    Ok(decode_body(header.api_version, body)?)
}

pub(crate) fn respond<T: Encodable + Message>(header: &RequestHeader, response: &T) -> Handled {
    Ok(Some(encode_response(
        header.api_key,
        header.api_version,
        header.correlation_id,
        response,
    )?))
}

/// Converts a string to the string type of Kafka's messages.
pub(crate) fn text(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

/// Converts a topic name for the wire.
pub(crate) fn wire_topic(name: &TopicName) -> wire::messages::TopicName {
    wire::messages::TopicName(text(name.as_str()))
}

/// Converts a topic name from the wire.
pub(crate) fn topic_name(name: &wire::messages::TopicName) -> TopicName {
    TopicName::new(name.0.as_str())
}

/// Whether a request's topic with these tagged fields may mean the topic `id` (UNDO-4).
pub(crate) fn is_expected(id: TopicId, tags: &BTreeMap<i32, Bytes>) -> bool {
    tags.get(&EXPECTED_TOPIC_TAG)
        .is_none_or(|expected| expected[..] == id.0.as_bytes()[..])
}

/// Converts a topic id from the wire. Returns `None` for the all-zero id, which means that the id isn't set.
pub(crate) fn topic_id(id: types::Uuid) -> Option<TopicId> {
    (!id.is_nil()).then_some(TopicId(id))
}

/// Converts a client's timeout to a `Duration`. A negative timeout becomes zero.
pub(crate) fn timeout(timeout_ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0))
}
