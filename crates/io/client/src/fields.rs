//! Converts between plain values and the fields of requests and responses.

use std::collections::BTreeMap;

use types::ErrorCode;
use wire::messages::{BrokerId, TopicName};
use wire::protocol::StrBytes;

/// The replica id in requests that come from a client instead of a follower.
pub const NO_REPLICA: BrokerId = BrokerId(-1);

/// Kafka's `isolation.level`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Isolation {
    /// Up to the high watermark.
    Uncommitted = 0,
    /// Up to the last stable offset.
    Committed = 1,
}

/// Formats an address as `--bootstrap-server` expects it. An IPv6 address is put in brackets.
pub fn host_port(host: &str, port: i32) -> String {
    if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}

/// A string in the type that requests need.
pub fn str_bytes(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// A topic name in the type that requests need.
pub fn topic_name(name: &str) -> TopicName {
    TopicName(str_bytes(name))
}

/// Groups the partitions of a request by their topics.
pub fn by_topic<'a, T>(
    partitions: impl IntoIterator<Item = (&'a str, T)>,
) -> impl Iterator<Item = (TopicName, Vec<T>)> {
    let mut topics: BTreeMap<&str, Vec<T>> = BTreeMap::new();
    for (topic, partition) in partitions {
        topics.entry(topic).or_default().push(partition);
    }
    topics.into_iter().map(|(topic, items)| (topic_name(topic), items))
}

/// The broker ids of a response as plain numbers.
pub fn broker_ids(nodes: &[BrokerId]) -> Vec<i32> {
    nodes.iter().map(|node| node.0).collect()
}

/// Converts an error code of a response.
pub fn checked(code: i16) -> Result<(), ErrorCode> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        code => Err(code),
    }
}
