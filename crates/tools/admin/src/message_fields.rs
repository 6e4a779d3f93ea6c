//! Converts between plain values and the fields of requests and responses.

pub use client::{broker_ids, produce_request, produced_in, str_bytes, topic_name};
use types::{TopicId, Uuid};
use wire::messages::GroupId;

/// A group id in the type that requests need.
pub fn group_id(group: &str) -> GroupId {
    GroupId(str_bytes(group))
}

/// The topic id of a response as text. `None` for the zero id, which means that the broker returned no id.
pub fn topic_id_text(id: Uuid) -> Option<String> {
    (TopicId(id) != TopicId::ZERO).then(|| TopicId(id).to_string())
}
