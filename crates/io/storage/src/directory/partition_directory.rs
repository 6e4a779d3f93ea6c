//! Kafka's names of partition directories:
//! - `<topic>-<partition>`;
//! - `<topic>-<partition>.<unique id>-delete` before its removal;
//! - `<topic>-<partition>.<unique id>-future` while the log is being copied from another log directory;
//! - `<topic>-<partition>.<unique id>-stray` for a log that is set aside. For the log of a kept topic, the unique id is
//!   `<topic id>-kept`.

use std::path::PathBuf;

use types::{PartitionIndex, TopicId, TopicName, TopicPartition, Uuid};

/// Maximum length of a file name on all common file systems.
const MAX_NAME_BYTES: usize = 255;
const DELETE_SUFFIX: &str = "-delete";
const FUTURE_SUFFIX: &str = "-future";
const STRAY_SUFFIX: &str = "-stray";
const KEPT_SUFFIX: &str = "-kept-stray";

/// A partition in a log directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionDirectory {
    /// Topic and partition, from the directory's name.
    pub partition: TopicPartition,
    /// The id in `partition.metadata`. `None` when that file is missing or invalid.
    pub topic_id: Option<TopicId>,
    /// The directory.
    pub path: PathBuf,
}

/// Parses a directory name of the form `<topic>-<partition>`.
pub(crate) fn parse(name: &str) -> Option<TopicPartition> {
    let (topic, partition) = name.rsplit_once('-')?;
    // A directory `a-00` would be loaded as partition 0, whose removal renames `a-0`.
    let is_padded = partition.len() > 1 && partition.starts_with('0');
    if is_padded || partition.is_empty() || !partition.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let topic = TopicName::new(topic);
    topic.validate().ok()?;
    Some(TopicPartition {
        topic,
        partition: PartitionIndex(partition.parse().ok()?),
    })
}

/// Whether a directory with this name is removed at startup. That applies to interrupted deletions (`-delete`) and
/// unfinished copies (`-future`, MOVE-2). Kafka's `-stray` directories are kept.
pub(crate) fn is_retired(name: &str) -> bool {
    let rest = name
        .strip_suffix(DELETE_SUFFIX)
        .or_else(|| name.strip_suffix(FUTURE_SUFFIX));
    rest.and_then(|rest| rest.rsplit_once('.'))
        .is_some_and(|(_, id)| id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// The `-delete` name that a partition's directory gets before it is removed. A long topic name is truncated, as in
/// Kafka.
pub(crate) fn retired_name(partition: &TopicPartition, unique: Uuid) -> String {
    unique_name(partition, unique, DELETE_SUFFIX)
}

/// The name of a partition's directory while its log is being copied from another log directory.
pub(crate) fn future_name(partition: &TopicPartition, unique: Uuid) -> String {
    unique_name(partition, unique, FUTURE_SUFFIX)
}

/// The name of the directory of a log that is set aside.
pub(crate) fn stray_name(partition: &TopicPartition, unique: Uuid) -> String {
    unique_name(partition, unique, STRAY_SUFFIX)
}

/// The name of the directory of a kept topic's log. It tells the log's fate even if a full disk has no room for a note.
pub(crate) fn kept_name(partition: &TopicPartition, topic_id: Uuid) -> String {
    unique_name(partition, topic_id, KEPT_SUFFIX)
}

/// The topic id in a [`kept_name`].
pub(crate) fn parse_kept(name: &str) -> Option<TopicId> {
    Uuid::try_parse(name.strip_suffix(KEPT_SUFFIX)?.rsplit_once('.')?.1)
        .ok()
        .map(TopicId)
}

/// Parses the name of a future replica's directory.
pub(crate) fn parse_future(name: &str) -> Option<TopicPartition> {
    parse(name.strip_suffix(FUTURE_SUFFIX)?.rsplit_once('.')?.0)
}

/// Parses the name of a directory that waits for its removal.
pub(crate) fn parse_deleted(name: &str) -> Option<TopicPartition> {
    parse(name.strip_suffix(DELETE_SUFFIX)?.rsplit_once('.')?.0)
}

/// Parses the name of the directory of a log that is set aside.
pub(crate) fn parse_stray(name: &str) -> Option<TopicPartition> {
    parse(name.strip_suffix(STRAY_SUFFIX)?.rsplit_once('.')?.0)
}

fn unique_name(partition: &TopicPartition, unique: Uuid, suffix: &str) -> String {
    let suffix = format!("-{}.{}{suffix}", partition.partition, unique.as_simple());
    let topic: String = partition
        .topic
        .as_str()
        .chars()
        .take(MAX_NAME_BYTES - suffix.len())
        .collect();
    topic + &suffix
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_kafkas() {
        let partition = parse("my-topic-12").unwrap();
        assert_eq!(
            (partition.topic.as_str(), partition.partition),
            ("my-topic", PartitionIndex(12))
        );
        assert_eq!(parse("lost+found"), None);
        assert_eq!(parse("a-b"), None);
        assert_eq!(parse("-1"), None);
        let retired = retired_name(&partition, Uuid::from_u128(1));
        assert_eq!(retired, "my-topic-12.00000000000000000000000000000001-delete");
        assert!(is_retired(&retired));
        assert_eq!(parse(&retired), None);
        assert!(!is_retired("really-delete"));
        let future = future_name(&partition, Uuid::from_u128(1));
        assert_eq!(future, "my-topic-12.00000000000000000000000000000001-future");
        assert!(is_retired(&future));
        let stray = stray_name(&partition, Uuid::from_u128(1));
        assert_eq!(stray, "my-topic-12.00000000000000000000000000000001-stray");
        assert!(!is_retired(&stray) && parse(&stray).is_none());
        assert_eq!(parse_stray(&stray), Some(partition));
        let long = TopicPartition {
            topic: TopicName::new(&"t".repeat(249)),
            partition: PartitionIndex(0),
        };
        assert_eq!(retired_name(&long, Uuid::nil()).len(), 255);
    }
}
