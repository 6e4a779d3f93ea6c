//! Tells the shards which of the offsets that have outlasted the default retention period may expire.

use std::sync::Arc;

use coordinator::{GroupRequest, GroupResponse, KeptOffsets, KeptOffsetsResponse, OffsetRelease};
use futures::future::{BoxFuture, join_all};
use replicas::{ClientMemory, StateKind};
use types::{Offset, TimestampMs, TopicIdPartition};

use super::GroupCoordinator;

/// The most calls that are in flight together.
const CALLS_AT_ONCE: usize = 256;
/// A warning names this many groups.
const NAMED_MAX: usize = 20;

impl GroupCoordinator {
    /// Lets the offsets expire that are below their log's start. `log_start` gives `None` if no leader tells it.
    pub async fn release_offsets<'a>(
        &self,
        memory: &ClientMemory,
        log_start: impl Fn(TopicIdPartition) -> BoxFuture<'a, Option<Offset>>,
    ) {
        let mut kept = KeptOffsets::default();
        for answer in self.runtime.ask_all(GroupRequest::KeptOffsets(())).await {
            if let Ok(GroupResponse::KeptOffsets(KeptOffsetsResponse(Ok(of_shard)))) = answer {
                kept.partitions.extend(of_shard.partitions);
                kept.groups.extend(of_shard.groups);
            }
        }
        if kept.groups.is_empty() {
            return;
        }
        let mut release = OffsetRelease::default();
        for ids in Vec::from_iter(kept.partitions).chunks(CALLS_AT_ONCE) {
            let starts = join_all(ids.iter().map(|id| log_start(*id))).await;
            release
                .log_starts
                .extend(ids.iter().zip(starts).filter_map(|(id, start)| Some((*id, start?))));
        }
        let (used, allowed) = (
            memory.used_bytes(StateKind::Groups),
            memory.allowed_bytes(StateKind::Groups),
        );
        release.unused_since = give_up(&mut kept.groups, used, allowed);
        if release.unused_since.is_some() {
            let oldest = Vec::from_iter(kept.groups.iter().take(NAMED_MAX).map(|(_, id)| id));
            logging::warn!(
                groups = kept.groups.len(),
                ?oldest,
                used,
                allowed,
                "the memory for groups is nearly full, expiring the longest unused offsets although their records exist"
            );
        }
        self.runtime
            .ask_all(GroupRequest::ReleaseOffsets(Arc::new(release)))
            .await;
    }
}

/// Shortly before new groups would be refused, cuts `groups` to the longest unused eighth, and returns its latest time.
fn give_up(groups: &mut Vec<(TimestampMs, Arc<str>)>, used_bytes: i64, allowed_bytes: i64) -> Option<TimestampMs> {
    if used_bytes < allowed_bytes / 8 * 7 {
        return None;
    }
    groups.sort_unstable();
    let (latest, _) = *groups.get(groups.len() / 8)?;
    groups.retain(|(since, _)| *since <= latest);
    Some(latest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_nearly_full_memory_costs_offsets_and_only_the_longest_unused() {
        let mut groups = Vec::from_iter((0..20).rev().map(|at| (TimestampMs(at), Arc::from("g"))));
        assert_eq!(give_up(&mut groups, 699, 800), None);
        assert_eq!(give_up(&mut groups, 700, 800), Some(TimestampMs(2)));
        assert_eq!(groups.len(), 3);
    }
}
