//! Kafka's protocol for servers and clients: frames, the decode guard, and typed requests and responses.
//!
//! The path of a request: [`FrameReader`] (limited by `socket.request.max.bytes`) → [`decode_header`] →
//! [`decode_body`], where the decode guard checks the body before the codec decodes it → the broker's `apis/` →
//! [`encode_response`] or [`FetchResponse::encode`] → [`write_frame`].
//!
//! - WIRE-1: memory is only allocated for bytes that have arrived, never because of a declared size or count.
//! - WIRE-2: no bytes from the network cause a panic or abort the process.
//! - WIRE-3: records are never copied, neither out of a Produce request nor into a Fetch or ShareFetch response.
//! - WIRE-4: the header version of a response depends on the API key and the version. For `ApiVersions` it is always 0.
//!
//! Only `broker/apis`, `client` and its users need the types of `kafka-protocol` outside this crate. They import
//! them from [`messages`] and [`protocol`].

mod api_versions;
mod apis;
mod chain;
pub mod dead_letter;
mod decode_guard;
mod fetch_response;
mod frame;
mod list_response;
mod metadata_response;
mod own_tags;
mod request;
mod response;
mod share_fetch_response;
mod share_window;
mod varint;
mod write;

pub use api_versions::api_versions_fallback;
pub use apis::{
    ApiKey, ServedApi, advertised_min_version, request_header_version, response_header_version, served_api, served_apis,
};
pub use decode_guard::{
    DECODED_ELEMENTS_MAX, GuardError, REPEATED_BYTES_MAX, Violation, check_body, check_response, decoded_bytes,
};
pub use fetch_response::{
    FetchAbortedTransaction, FetchDeferred, FetchLeader, FetchNodeEndpoint, FetchPartition, FetchResponse, FetchTopic,
};
pub use frame::{FrameError, FrameReader, FrameStep, NotKafka, SOCKET_REQUEST_MAX_BYTES_DEFAULT};
pub use kafka_protocol::{messages, protocol};
pub use list_response::EncodedList;
pub use metadata_response::{ancestry_of, encode_metadata_response, encode_metadata_topic};
pub use own_tags::{
    ACTIVITY_TAG, ANCESTRY_TAG, AUDIT_TAG, BALANCE_TAG, CAVEAT_TAG, CUT_OFF_TAG, DISCONNECT_TAG, DRY_RUN_TAG,
    ERASE_TAG, EVENTS_TAG, EXPECTED_TOPIC_TAG, FAILED_LOGINS_TAG, FINDINGS_TAG, HIDDEN_TOPICS_TAG, HORIZON_TAG,
    KEPT_TAG, MIRROR_TAG, MISFITS_TAG, NODE_LOGIN_TAG, OWN_USER_TAG, OWN_VALUES_TAG, OwnCall, POINT_TAG, POLICY_TAG,
    SAVED_GROUPS_TAG, SAVED_OFFSETS_TAG, SCHEMA_REGISTRY_TAG, SET_ASIDE_TAG, SHARE_WINDOW_TAG, SKIP_DAMAGE_TAG,
    STALE_VIEW_TAG, UNREACHABLE_BROKER_TAG, USAGE_TAG, USER_GROUPS_TAG, VERSIONS_TAG,
};
pub use request::{DecodeError, MalformedReason, RequestHeader, decode_body, decode_header};
pub use response::{EncodeError, ResponseFrame, encode_response};
pub use share_fetch_response::{ShareRecords, encode_share_fetch_response};
pub use share_window::{Blocker, InFlightRange, InFlightState, ShareWindow, WindowOrder};
pub use varint::skip_tagged_fields;
pub use write::{write_bare_frame, write_frame, write_frame_with};
