//! Hands offsets to this broker's group coordinator.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use coordinator::{CopyOutcome, GroupRequest, GroupResponse, HeldOffset, LowerOffsetsRequest, OffsetToCopy};
use futures::future::join_all;
use metadata::proto::{MirrorCut, MirrorFinding};
use mirror::GroupGap;
use mirror::finding::blocking;
use replicas::OFFSETS_TOPIC;
use tokio::time::{Instant, sleep};
use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicName, TopicPartition};

use crate::Mirrors;

/// The offsets in one decision. The shard answers no client meanwhile.
const OFFSETS_AT_ONCE: usize = 1_000;
/// The wait for a shard that is loading.
const LOAD_WAIT: Duration = Duration::from_secs(3);
const LOAD_POLL: Duration = Duration::from_millis(50);

/// A partition of `__consumer_offsets`, in one leader epoch of this broker. In a later epoch it takes nothing, because
/// another broker may have copied newer offsets in between.
#[derive(Debug, Clone, Copy)]
pub(super) struct Shard<'a> {
    mirrors: &'a Mirrors,
    pub(super) index: PartitionIndex,
    epoch: LeaderEpoch,
}

impl<'a> Shard<'a> {
    /// The shards that this broker leads now.
    pub(super) fn all_of(mirrors: &'a Mirrors) -> Vec<Self> {
        let image = mirrors.shared.image.load();
        let partitions = image
            .topic(OFFSETS_TOPIC)
            .into_iter()
            .flat_map(|topic| topic.partitions());
        let led = partitions.filter(|(_, partition)| partition.leader == Some(mirrors.shared.local));
        led.map(|(index, partition)| Self {
            mirrors,
            index,
            epoch: partition.leader_epoch,
        })
        .collect()
    }

    /// Returns the first gap of each kind that a group has.
    pub(super) async fn copy(self, mut offsets: &[OffsetToCopy]) -> Result<Vec<(String, GroupGap)>, ErrorCode> {
        let mut gaps = BTreeMap::new();
        while !offsets.is_empty() {
            let request = GroupRequest::CopyOffsets(offsets.iter().take(OFFSETS_AT_ONCE).cloned().collect());
            let GroupResponse::CopyOffsets(response) = self.ask(request).await? else {
                return Err(ErrorCode::UnknownServerError);
            };
            let outcomes = response.0?;
            for (offset, outcome) in offsets.iter().zip(&outcomes) {
                if let Some(gap) = gap_of(*outcome, offset.partition.clone()) {
                    gaps.entry((&*offset.group_id, *outcome as u8)).or_insert(gap);
                }
            }
            offsets = &offsets[outcomes.len()..];
        }
        Ok(gaps
            .into_iter()
            .map(|((group, _), gap)| (group.to_owned(), gap))
            .collect())
    }

    pub(super) async fn held(self) -> Result<Vec<HeldOffset>, ErrorCode> {
        match self.ask(GroupRequest::HeldOffsets(())).await? {
            GroupResponse::HeldOffsets(response) => response.0,
            _ => Err(ErrorCode::UnknownServerError),
        }
    }

    pub(super) async fn lower(self, request: &LowerOffsetsRequest) -> Result<(), ErrorCode> {
        let mut is_done = request.ends.is_empty();
        while !is_done {
            let GroupResponse::LowerOffsets(response) = self.ask(GroupRequest::LowerOffsets(request.clone())).await?
            else {
                return Err(ErrorCode::UnknownServerError);
            };
            is_done = response.0? == 0;
        }
        Ok(())
    }

    async fn ask(self, request: GroupRequest) -> Result<GroupResponse, ErrorCode> {
        let deadline = Instant::now() + LOAD_WAIT;
        loop {
            match self
                .mirrors
                .groups
                .ask_in_epoch(self.index, self.epoch, request.clone())
                .await
            {
                Err(_) if Instant::now() < deadline && self.is_led() => sleep(LOAD_POLL).await,
                answer => return answer,
            }
        }
    }

    fn is_led(self) -> bool {
        Self::all_of(self.mirrors)
            .iter()
            .any(|shard| (shard.index, shard.epoch) == (self.index, self.epoch))
    }
}

pub(super) fn gap_of(outcome: CopyOutcome, partition: TopicPartition) -> Option<GroupGap> {
    match outcome {
        CopyOutcome::Complete => None,
        CopyOutcome::Lagging => Some(GroupGap::Lagging(partition)),
        CopyOutcome::Pending => Some(GroupGap::Pending(partition)),
        CopyOutcome::InUse => Some(GroupGap::InUse(partition)),
        CopyOutcome::CommittedLower => Some(GroupGap::CommittedLower(partition)),
        CopyOutcome::CommittedHigher => Some(GroupGap::CommittedHigher(partition)),
        CopyOutcome::Moved => Some(GroupGap::Moved),
        CopyOutcome::Unfit => Some(GroupGap::Unfit),
    }
}

/// Lowers the offsets of this broker's groups to the cuts of `start --truncate`. Once the logs have grown again, nothing
/// shows that such an offset was for other records.
pub(crate) async fn lower_to_cuts(mirrors: &Mirrors, cuts: &[MirrorCut]) -> Option<MirrorFinding> {
    let ends = cuts
        .iter()
        .map(|cut| {
            (
                TopicPartition {
                    topic: TopicName::new(&cut.topic),
                    partition: PartitionIndex(cut.partition),
                },
                Offset(cut.offset),
            )
        })
        .collect();
    let request = LowerOffsetsRequest {
        ends: Arc::new(ends),
        only_outdated: false,
    };
    let is_offline = mirrors
        .image()
        .topic(OFFSETS_TOPIC)
        .is_some_and(|topic| topic.partitions().any(|(_, partition)| partition.leader.is_none()));
    let calls: Vec<_> = Shard::all_of(mirrors)
        .into_iter()
        .map(|shard| shard.lower(&request))
        .collect();
    (join_all(calls).await.iter().any(Result::is_err) || is_offline).then(|| {
        blocking(
            "groups",
            "a coordinator here was unavailable, so some offsets may still be beyond the truncation",
            "the source's offsets replace them. Reset the groups that the source doesn't have, or that have moved here",
        )
    })
}
