//! Converts between plain values and the fields of requests and responses.

use std::collections::BTreeMap;

pub use client::{broker_ids, topic_name};
use types::{TopicId, Uuid};
use wire::messages::GroupId;
use wire::protocol::StrBytes;

use crate::groups::TopicPartition;

/// A string in the type that requests need.
pub fn str_bytes(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// A group id in the type that requests need.
pub fn group_id(group: &str) -> GroupId {
    GroupId(str_bytes(group))
}

/// Groups the values by topic, as requests list them.
pub fn by_topic<'a, T>(places: impl IntoIterator<Item = (&'a TopicPartition, T)>) -> BTreeMap<&'a str, Vec<T>> {
    let mut topics: BTreeMap<&str, Vec<T>> = BTreeMap::new();
    for (place, item) in places {
        topics.entry(&place.0).or_default().push(item);
    }
    topics
}

/// The topic id of a response as text. `None` for the zero id, which means that the broker returned no id.
pub fn topic_id_text(id: Uuid) -> Option<String> {
    (TopicId(id) != TopicId::ZERO).then(|| TopicId(id).to_string())
}
