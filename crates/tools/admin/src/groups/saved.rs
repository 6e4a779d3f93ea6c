//! Reads the offsets that coordinators have saved before resets and deletions.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use bytes::Bytes;
use coordinator::record::SaveCause;
use metadata::proto::{SavedGroupsCall, SavedOffset, SavedOffsetsCall};
use serde::Serialize;
use types::ErrorCode;
use wire::OwnCall as _;

use super::coordinator::ask_coordinator;
use super::offsets::OFFSET_FETCH_VERSION_MAX;
use crate::brokers::Brokers;
use crate::error_advice::accepted;

const UNKNOWN_CALL: &str = "only Klamm saves offsets for an undo";

/// What a coordinator has saved for one group.
#[derive(Debug, Clone)]
pub struct SavedOffsets {
    pub(super) group: String,
    /// The newest first.
    pub(super) copies: Vec<SavedOffset>,
    pub(super) is_on: bool,
}

/// A reset or a deletion whose earlier offsets are saved.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedChange {
    /// When it happened, in milliseconds since 1970.
    pub time_ms: i64,
    /// `reset`, `commit without a member`, `deletion` or `topic deletion`.
    pub cause: &'static str,
    /// The topics.
    pub topics: BTreeSet<String>,
    /// The number of partitions.
    pub partitions: usize,
    /// When the saved offsets expire.
    pub deadline_ms: i64,
}

impl SavedOffsets {
    /// The changes, the newest first.
    pub fn changes(&self) -> Vec<SavedChange> {
        let changes = self.copies.chunk_by(|one, other| one.saved_ms == other.saved_ms);
        let changes = changes.filter_map(|copies| {
            let first = copies.first()?;
            Some(SavedChange {
                time_ms: first.saved_ms,
                cause: SaveCause::from_code(first.cause).name(),
                topics: copies.iter().map(|copy| copy.topic.clone()).collect(),
                partitions: copies.len(),
                deadline_ms: first.deadline_ms,
            })
        });
        changes.collect()
    }
}

/// The saved offsets of a group, which may be deleted.
pub async fn saved_offsets(brokers: &mut Brokers, group: &str) -> Result<SavedOffsets> {
    let request = SavedOffsetsCall {
        group: group.to_owned(),
    }
    .request();
    ask_coordinator(brokers, group, &request, OFFSET_FETCH_VERSION_MAX, |response| {
        let mut reply = SavedOffsetsCall::reply_in(&response)?.context(UNKNOWN_CALL)?;
        let what = format!("reading the saved offsets of group {group}");
        accepted(&what, i16::try_from(reply.error_code)?, None)?;
        reply.offsets.sort_by_key(|copy| std::cmp::Reverse(copy.saved_ms));
        Ok(SavedOffsets {
            group: group.to_owned(),
            copies: reply.offsets,
            is_on: reply.keep_ms > 0,
        })
    })
    .await
}

/// The deleted groups that an undo can bring back, each with the time of its deletion. It doesn't retry.
pub async fn deleted_groups(brokers: &mut Brokers) -> Result<BTreeMap<String, i64>> {
    saved_groups(brokers, Bytes::new()).await
}

/// Sends a `SavedGroupsCall` to all brokers. It fails unless each partition of `__consumer_offsets` has answered.
pub(super) async fn saved_groups(brokers: &mut Brokers, topic_id: Bytes) -> Result<BTreeMap<String, i64>> {
    let (request, what) = (
        SavedGroupsCall { topic_id }.request(),
        "listing the groups with saved offsets",
    );
    let (mut groups, mut shards, mut shard_count) = (BTreeMap::new(), BTreeSet::new(), 0);
    for broker in brokers.ids() {
        let reply = SavedGroupsCall::reply_in(&brokers.call(broker, &request).await?)?.context(UNKNOWN_CALL)?;
        accepted(what, i16::try_from(reply.error_code)?, None)?;
        groups.extend(reply.groups.into_iter().map(|it| (it.group, it.saved_ms)));
        shards.extend(reply.shards);
        shard_count = reply.shard_count.max(shard_count);
    }
    if !(0..shard_count).all(|shard| shards.contains(&shard)) {
        accepted(what, ErrorCode::CoordinatorNotAvailable.code(), None)?;
    }
    Ok(groups)
}
