//! The target assignment. It is computed again when the group's epoch grows.

use std::collections::{BTreeMap, BTreeSet};

use types::{ErrorCode, TimestampMs, TopicId, TopicName};

use super::assignor::{AssignorKind, Subscriber};
use super::{ClusterView, ConsumerGroup, TopicFilter};
use crate::group::record::{Assignment, ResolvedPattern};
use crate::pattern::compile_whole_match;

/// An FNV-1a hash of the subscribed topics' names, ids and partition counts. The result is never 0, because 0 means
/// "unknown".
pub(crate) fn metadata_hash<'a>(topics: impl IntoIterator<Item = &'a TopicName>, cluster: &dyn ClusterView) -> i64 {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    let mut feed = |bytes: &[u8]| {
        for byte in bytes {
            hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    };
    for name in topics {
        if let Some(topic) = cluster.topic(name) {
            feed(name.as_str().as_bytes());
            feed(topic.id.0.as_bytes());
            feed(&topic.partitions.to_be_bytes());
        }
    }
    match hash.cast_signed() {
        0 => 1,
        hash => hash,
    }
}

/// Finds the topics whose whole name matches a regular expression, as with RE2.
///
/// # Errors
/// INVALID_REGULAR_EXPRESSION if the pattern is malformed or too large to compile.
pub(crate) fn resolve_pattern(
    pattern: &str,
    cluster: &dyn ClusterView,
    filter: Option<&dyn TopicFilter>,
    now: TimestampMs,
) -> Result<ResolvedPattern, ErrorCode> {
    let whole = compile_whole_match(pattern)?;
    let matching =
        |name: &TopicName| whole.is_match(name.as_str()) && filter.is_none_or(|filter| filter.is_visible(name));
    Ok(ResolvedPattern {
        topics: cluster.topic_names().into_iter().filter(matching).collect(),
        version: cluster.version(),
        resolved_at: now,
    })
}

/// Computes the target assignment of each member. The assignor moves as few partitions as it can.
pub(crate) fn new_targets(
    group: &ConsumerGroup,
    assignor: AssignorKind,
    cluster: &dyn ClusterView,
) -> BTreeMap<String, Assignment> {
    let mut partitions: BTreeMap<TopicId, i32> = BTreeMap::new();
    let mut views = BTreeMap::new();
    for name in group.subscribed_topics() {
        if let Some(topic) = cluster.topic(name) {
            partitions.insert(topic.id, topic.partitions);
            views.insert(name, topic.id);
        }
    }
    let subscribers = group.members.iter().map(|(member_id, member)| {
        let topics: BTreeSet<TopicId> = group
            .topics_of(member)
            .into_iter()
            .filter_map(|name| views.get(name).copied())
            .collect();
        Subscriber {
            member_id,
            instance_id: member.subscription.instance_id.as_deref(),
            topics,
            has: group.targets.get(member_id),
        }
    });
    assignor.assign(&subscribers.collect::<Vec<_>>(), &partitions)
}
