//! Creates, resets and deletes the states of share groups in `__share_group_state`.
//!
//! The group's shard names the work in its records, and this file does it. Each step may be repeated, so any crash
//! heals by itself. A member's next heartbeat finishes a creation, and a task in the background finishes a deletion.
//! This broker works for one request of a group at a time, so that a creation and a deletion never overlap.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use coordinator::record::{Assignment, SaveCause, SavedOffset};
use coordinator::share_state::{INHERITED_START_OFFSET, SharePartitionKey};
use coordinator::{
    AlterShareOffsetsRequest, GroupRequest, GroupResponse, SaveStartsRequest, ShareRefusal, ShareStateDone,
    ShareStateWork, StartToSave,
};
use coordinators::GroupCoordinator;
use futures::future::{BoxFuture, join, join_all};
use tokio::sync::{Mutex, OwnedMutexGuard, watch};
use tokio::time::sleep;
use types::{ErrorCode, Offset, PartitionIndex, TopicId, TopicIdPartition};

use crate::share_leaders::ShareLeaders;
use crate::share_state::ShareStateClient;

/// The most calls for the partitions of one topic that are in flight together.
const CALLS_AT_ONCE: usize = 256;
/// The pause before the background task looks at a deletion. Mostly, the request that began it has finished by then.
const DELETION_PAUSE: Duration = Duration::from_secs(1);

/// The result of AlterShareGroupOffsets for each partition.
pub(crate) type AlteredOffsets = BTreeMap<TopicIdPartition, Result<(), ErrorCode>>;

/// Keeps the states in `__share_group_state` in line with the share groups that this broker coordinates.
#[derive(Debug)]
pub struct ShareGroups {
    groups: Arc<GroupCoordinator>,
    state: Arc<ShareStateClient>,
    leaders: Arc<ShareLeaders>,
    /// The lock of each group for which work is running or waiting.
    turns: parking_lot::Mutex<BTreeMap<String, Weak<Mutex<()>>>>,
}

impl ShareGroups {
    /// Starts the background task, which ends when the result and `groups` are dropped.
    pub fn start(
        groups: &Arc<GroupCoordinator>,
        state: &Arc<ShareStateClient>,
        leaders: &Arc<ShareLeaders>,
    ) -> Arc<Self> {
        let deletions = groups.share_deletions().subscribe();
        let this = Arc::new(Self {
            groups: Arc::clone(groups),
            state: Arc::clone(state),
            leaders: Arc::clone(leaders),
            turns: parking_lot::Mutex::default(),
        });
        tokio::spawn(finish_deletions(Arc::downgrade(&this), deletions));
        this
    }

    /// Creates and deletes all states that the group waits for. Work that has begun goes on if the caller gives up.
    ///
    /// # Errors
    /// The first error of a coordinator or a leader. The work for the other topics is done and stored.
    pub fn settle<'a>(self: &'a Arc<Self>, group_id: &'a str) -> BoxFuture<'a, Result<(), ErrorCode>> {
        Box::pin(async move {
            let turn = self.turn(group_id).await;
            let (this, group_id) = (Arc::clone(self), Arc::from(group_id));
            let work = tokio::spawn(async move {
                let _turn = turn;
                this.work(&group_id).await
            });
            work.await.unwrap_or(Err(ErrorCode::CoordinatorNotAvailable))
        })
    }

    /// Sets the start offsets of a group without members, and discards its records in flight. A partition's result is
    /// `Ok` only if its leader has dropped the old state. `is_copy` tells a mirror from a client.
    ///
    /// # Errors
    /// The group's shard has refused, or has failed to store the partitions.
    pub fn alter<'a>(
        self: &'a Arc<Self>,
        group_id: &'a str,
        offsets: BTreeMap<TopicIdPartition, Offset>,
        is_copy: bool,
    ) -> BoxFuture<'a, Result<AlteredOffsets, ShareRefusal>> {
        Box::pin(async move {
            let turn = self.turn(group_id).await;
            let (this, group_id) = (Arc::clone(self), Arc::from(group_id));
            // A client that disconnects must not stop this between the reset and the call to the leader.
            let work = tokio::spawn(async move {
                let _turn = turn;
                this.reset(&group_id, &offsets, is_copy).await
            });
            work.await.unwrap_or(Err(ErrorCode::CoordinatorNotAvailable.into()))
        })
    }

    async fn turn(&self, group_id: &str) -> OwnedMutexGuard<()> {
        let lock = {
            let mut turns = self.turns.lock();
            turns.retain(|_, lock| lock.strong_count() > 0);
            let lock = turns.get(group_id).and_then(Weak::upgrade).unwrap_or_default();
            turns.insert(group_id.to_owned(), Arc::downgrade(&lock));
            lock
        };
        lock.lock_owned().await
    }

    async fn reset(
        &self,
        group_id: &Arc<str>,
        offsets: &BTreeMap<TopicIdPartition, Offset>,
        is_copy: bool,
    ) -> Result<AlteredOffsets, ShareRefusal> {
        self.work(group_id).await?;
        let mut partitions = Assignment::new();
        for id in offsets.keys() {
            partitions.entry(id.topic_id).or_default().insert(id.partition);
        }
        let request = GroupRequest::AlterShareOffsets(AlterShareOffsetsRequest {
            group_id: group_id.to_string(),
            partitions,
        });
        let GroupResponse::AlterShareOffsets(response) = self.groups.ask(group_id, request).await? else {
            return Err(ErrorCode::UnknownServerError.into());
        };
        let state_epoch = response.0?;
        let offsets = offsets.iter().map(|(id, offset)| (*id, *offset));
        let (inheriting, offsets): (Vec<_>, Vec<_>) =
            offsets.partition(|(_, offset)| *offset == INHERITED_START_OFFSET);
        if !is_copy {
            self.save(group_id, SaveCause::Reset, &offsets).await?;
        }
        let mut results: AlteredOffsets = inheriting.into_iter().map(|(id, _)| (id, Ok(()))).collect();
        for chunk in offsets.chunks(CALLS_AT_ONCE) {
            let calls = chunk.iter().map(|(id, offset)| async move {
                let key = SharePartitionKey::new(Arc::clone(group_id), *id);
                let mut marks = self.state.marks(&key, self.leaders.epoch_below(&key, *offset).await);
                if is_copy {
                    marks.changed_in_mirror = None;
                }
                let reset = self.state.reset(&key, state_epoch, *offset, marks).await;
                // A reset that has timed out may still have been stored.
                let forgotten = self.leaders.forget(&key, state_epoch).await;
                (*id, reset.and(forgotten))
            });
            results.extend(join_all(calls).await);
        }
        // The partitions that had no state are still listed as initializing. Creating changes none that was reset.
        self.work(group_id).await?;
        Ok(results)
    }

    /// The state epoch and the stored start offset of each partition, also of a kept topic. Without a state, 0 and -1.
    ///
    /// # Errors
    /// The first error of a share coordinator.
    pub async fn starts(&self, group_id: &str, ids: &[TopicIdPartition]) -> Result<Vec<(i32, Offset)>, ErrorCode> {
        let mut starts = Vec::with_capacity(ids.len());
        for chunk in ids.chunks(CALLS_AT_ONCE) {
            let keys = Vec::from_iter(chunk.iter().map(|id| SharePartitionKey::new(group_id, *id)));
            for state in join_all(keys.iter().map(|key| self.leaders.summary(key))).await {
                starts.push(state?.map_or((0, SavedOffset::NONE), |state| (state.state_epoch, state.start_offset)));
            }
        }
        Ok(starts)
    }

    /// Has the group's shard save the start offsets for an undo, before they become those of `next`.
    async fn save(
        &self,
        group_id: &str,
        cause: SaveCause,
        next: &[(TopicIdPartition, Offset)],
    ) -> Result<(), ErrorCode> {
        if next.is_empty() || self.groups.undo_keep_ms(&self.state.shared.image.load()) <= 0 {
            return Ok(());
        }
        let ids = Vec::from_iter(next.iter().map(|(id, _)| *id));
        let mut starts = Vec::new();
        for ((state_epoch, before), &(partition, after)) in self.starts(group_id, &ids).await?.into_iter().zip(next) {
            starts.push(StartToSave {
                partition,
                state_epoch,
                before,
                after,
            });
        }
        let request = SaveStartsRequest {
            group_id: group_id.to_owned(),
            cause,
            starts,
        };
        match self.groups.ask(group_id, GroupRequest::SaveStarts(request)).await? {
            GroupResponse::SaveStarts(response) => response.0.map_err(|refusal| refusal.error),
            _ => Err(ErrorCode::UnknownServerError),
        }
    }

    /// Asks the shard for the group's work, does it, and reports it. The caller holds the group's lock.
    async fn work(&self, group_id: &Arc<str>) -> Result<(), ErrorCode> {
        let request = GroupRequest::ShareStateWork(group_id.to_string());
        let GroupResponse::ShareStateWork(response) = self.groups.ask(group_id, request).await? else {
            return Err(ErrorCode::UnknownServerError);
        };
        let work = response.0.map_err(|refusal| refusal.error)?;
        if work.is_empty() {
            return Ok(());
        }
        let mut deleted = Vec::new();
        for &(topic_id, partitions) in &work.delete {
            let keys = self.current_keys(group_id, topic_id, partitions);
            deleted.extend(keys.iter().map(|key| (key.partition, SavedOffset::NONE)));
        }
        self.save(group_id, SaveCause::Deletion, &deleted).await?;
        let (done, outcome) = self.carry_out(group_id, &work).await;
        if let Err(error) = outcome {
            tracing::debug!(group = &**group_id, %error, "failed to create or delete the state of a share group");
        }
        match self.groups.ask(group_id, GroupRequest::ShareStateDone(done)).await? {
            GroupResponse::ShareStateDone(response) => response.0.map_err(|refusal| refusal.error).and(outcome),
            _ => Err(ErrorCode::UnknownServerError),
        }
    }

    /// Returns the topics whose calls have all succeeded, and the first error.
    async fn carry_out(&self, group_id: &Arc<str>, work: &ShareStateWork) -> (ShareStateDone, Result<(), ErrorCode>) {
        let epoch = work.state_epoch;
        let creations = work.create.iter().map(|topic| {
            let keys = keys(group_id, topic.topic_id, topic.partitions.iter().copied());
            self.create(keys, epoch, topic.start_offset)
        });
        let deletions = work.delete.iter().map(|(topic_id, partitions)| {
            self.delete(*topic_id, self.current_keys(group_id, *topic_id, *partitions), epoch)
        });
        let (creations, deletions) = join(join_all(creations), join_all(deletions)).await;
        let mut outcome = Ok(());
        let mut done = ShareStateDone {
            group_id: group_id.to_string(),
            as_of: work.as_of,
            ..ShareStateDone::default()
        };
        for (topic, created) in work.create.iter().zip(creations) {
            outcome = outcome.and(created.map(|state_epoch| {
                done.highest_state_epoch = done.highest_state_epoch.max(state_epoch);
                done.created.insert(topic.topic_id, topic.partitions.clone());
            }));
        }
        for ((topic_id, _), deleted) in work.delete.iter().zip(deletions) {
            outcome = outcome.and(deleted.map(|()| done.deleted.push(*topic_id)));
        }
        (done, outcome)
    }

    /// Creates the states that are missing. Returns the highest state epoch that is stored for the partitions.
    async fn create(
        &self,
        keys: Vec<SharePartitionKey>,
        epoch: i32,
        mut start_offset: Offset,
    ) -> Result<i32, ErrorCode> {
        let mut highest = epoch;
        for chunk in keys.chunks(CALLS_AT_ONCE) {
            let mut fresh = Vec::new();
            let inherited = join_all(chunk.iter().map(|key| self.state.inherit(key, epoch))).await;
            for (key, stored) in chunk.iter().zip(inherited) {
                match stored? {
                    // The group has read this topic, so it skips nothing in added partitions.
                    Some(stored) => (highest, start_offset) = (highest.max(stored), Offset::ZERO),
                    None => fresh.push(key),
                }
            }
            for stored in join_all(fresh.iter().map(|key| self.state.create(key, epoch, start_offset))).await {
                highest = highest.max(stored?);
            }
        }
        Ok(highest)
    }

    /// The keys of a topic that the group lists. After a rescue, they are those of its successor.
    fn current_keys(&self, group_id: &Arc<str>, listed: TopicId, partitions: i32) -> Vec<SharePartitionKey> {
        let image = self.state.shared.image.load();
        let topic = image.topic_or_heir(listed);
        let (id, partitions) = topic.map_or((listed, partitions), |topic| (topic.id, topic.partition_count()));
        keys(group_id, id, (0..partitions).map(PartitionIndex))
    }

    /// Deletes the states of the `listed` topic and of its predecessors, and makes the partitions' leaders drop them.
    async fn delete(&self, listed: TopicId, keys: Vec<SharePartitionKey>, epoch: i32) -> Result<(), ErrorCode> {
        for chunk in keys.chunks(CALLS_AT_ONCE) {
            let calls = chunk.iter().map(|key| async move {
                self.state.delete_former(key).await?;
                if key.partition.topic_id != listed {
                    return Ok(());
                }
                self.state.delete(key, epoch).await?;
                self.leaders.forget(key, epoch.saturating_add(1)).await
            });
            join_all(calls).await.into_iter().collect::<Result<(), _>>()?;
        }
        Ok(())
    }
}

fn keys(
    group_id: &Arc<str>,
    topic_id: TopicId,
    partitions: impl Iterator<Item = PartitionIndex>,
) -> Vec<SharePartitionKey> {
    let key = |partition| SharePartitionKey::new(Arc::clone(group_id), TopicIdPartition { topic_id, partition });
    partitions.map(key).collect()
}

/// Finishes the deletions that the shards report, until they succeed or another broker coordinates the group.
async fn finish_deletions(share_groups: Weak<ShareGroups>, mut deletions: watch::Receiver<BTreeSet<String>>) {
    while deletions.wait_for(|groups| !groups.is_empty()).await.is_ok() {
        sleep(DELETION_PAUSE).await;
        let Some(this) = share_groups.upgrade() else { return };
        let reported = this.groups.share_deletions();
        let group_ids = reported.send_replace(BTreeSet::new());
        let results = join_all(group_ids.iter().map(|group_id| this.settle(group_id))).await;
        let failed = group_ids.into_iter().zip(results);
        let failed = failed.filter(|(_, result)| result.is_err_and(|error| error != ErrorCode::NotCoordinator));
        reported.send_modify(|groups| groups.extend(failed.map(|(group_id, _)| group_id)));
    }
}
