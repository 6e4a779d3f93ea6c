//! Finds the groups that have committed in mirrored topics here. A new copy of these topics would lose their positions.

use std::collections::BTreeSet;

use coordinator::HeldOffset;
use coordinator::share_state::{SharePartitionKey, is_changed_here};
use metadata::proto::mirror_call::Call;
use metadata::proto::{MirrorReply, NoArguments, SyncedGroups};

use super::groups::all_shards;
use super::removed_offsets::id_of;
use super::shards::Shard;
use crate::Mirrors;
use crate::calls::Asked;

/// Asks all coordinators. It needs no source.
pub(crate) async fn moved_groups(asked: &Asked<'_>) -> MirrorReply {
    let (groups, findings) = all_shards(asked, Call::OwnMovedGroups(NoArguments {})).await;
    MirrorReply {
        is_done: findings.is_empty(),
        findings,
        groups: Some(groups),
        ..MirrorReply::default()
    }
}

/// The moved groups that this broker coordinates. A shard that doesn't answer is missing in the reply.
pub(crate) async fn own_moved_groups(asked: &Asked<'_>) -> MirrorReply {
    let (mut shards, mut moved) = (Vec::new(), BTreeSet::new());
    for shard in Shard::all_of(asked.mirrors) {
        let Ok(offsets) = shard.held().await else { continue };
        shards.push(shard.index.0);
        for held in offsets {
            if asked.topics.matches(held.partition.topic.as_str())
                && !moved.contains(&*held.group_id)
                && is_own(asked.mirrors, &held).await
            {
                moved.insert(held.group_id.to_string());
            }
        }
    }
    MirrorReply {
        groups: Some(SyncedGroups {
            shards,
            moved: moved.into_iter().collect(),
            ..SyncedGroups::default()
        }),
        ..MirrorReply::default()
    }
}

/// A share group whose state can't be read counts as moved.
async fn is_own(mirrors: &Mirrors, held: &HeldOffset) -> bool {
    if !held.is_share {
        return held.is_own;
    }
    let key = SharePartitionKey::new(&*held.group_id, id_of(held));
    match mirrors.share_leaders.summary(&key).await {
        Ok(state) => state.is_some_and(|state| is_changed_here(&state, held.topic)),
        Err(_) => true,
    }
}
