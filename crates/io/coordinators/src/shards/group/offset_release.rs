//! Tells the shards which of the offsets that have outlasted the default retention period may expire.

use std::sync::Arc;

use coordinator::{GroupRequest, GroupResponse, KeptOffsets, KeptOffsetsResponse, OffsetRelease};
use futures::future::{BoxFuture, join_all};
use types::{Offset, TopicIdPartition};

use super::GroupCoordinator;

/// The most calls that are in flight together.
const CALLS_AT_ONCE: usize = 256;

impl GroupCoordinator {
    /// Lets the offsets expire that are below their log's start. `log_start` gives `None` if no leader tells it.
    pub async fn release_offsets<'a>(&self, log_start: impl Fn(TopicIdPartition) -> BoxFuture<'a, Option<Offset>>) {
        let mut kept = KeptOffsets::default();
        for answer in self.runtime.ask_all(GroupRequest::KeptOffsets(())).await {
            if let Ok(GroupResponse::KeptOffsets(KeptOffsetsResponse(Ok(of_shard)))) = answer {
                kept.partitions.extend(of_shard.partitions);
            }
        }
        if kept.partitions.is_empty() {
            return;
        }
        let mut release = OffsetRelease::default();
        for ids in Vec::from_iter(kept.partitions).chunks(CALLS_AT_ONCE) {
            let starts = join_all(ids.iter().map(|id| log_start(*id))).await;
            release
                .log_starts
                .extend(ids.iter().zip(starts).filter_map(|(id, start)| Some((*id, start?))));
        }
        self.runtime
            .ask_all(GroupRequest::ReleaseOffsets(Arc::new(release)))
            .await;
    }
}
