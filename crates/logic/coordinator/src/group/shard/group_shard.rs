//! A group shard: the state of the groups of one partition of `__consumer_offsets`.
//!
//! Durable state (`metadata`, `offsets`, `pending_offsets`, `saved`, `first_views`, and all groups but the classic ones) changes only when the
//! partition's records are replayed. All other state is rebuilt from the durable state when another broker becomes the
//! coordinator. Invariants, checked by `check_invariants`:
//! - SHARD-1: a group's generation is never below the one in its last record.
//! - SHARD-2: the committed offset of a partition is that of its last record outside of open and aborted transactions.
//!   Every committed or pending offset belongs to an existing group.
//! - SHARD-3: every request that waits in a group gets exactly one reply, and no two of them have the same reply token
//!   (the id that the broker gives to an unanswered request).
//! - SHARD-4: a Stable group's last record has the group's current generation, and every member has exactly the
//!   assignment in that record.
//! - SHARD-5 to SHARD-8 are in `group/classic/classic_group.rs`.
//! - SHARD-9: the shard's timer never fires later than the next deadline of any group.
//! - SHARD-10: only a classic group has a classic group's metadata record.
//! - CGR-1 to CGR-5 are in `group/consumer/consumer_group.rs`, SGR-1 to SGR-5 in `group/share/share_group.rs`, and
//!   STR-1 to STR-5 in `group/streams`.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use types::{Offset, PartitionIndex, TimestampMs, TopicName};

use crate::group::activity::Activity;
use crate::group::classic::{ClassicGroup, GroupId, Turn};
use crate::group::commit_connections::CommitConnections;
use crate::group::kinds::Groups;
use crate::group::pending_offsets::PendingOffsets;
use crate::group::record::{CommittedOffset, GroupMetadata};
use crate::group::saved_offsets::SavedOffsets;
use crate::group::share::UsedEpochs;
use crate::group::streams::StreamsMemory;
use crate::group::timers::MemberTimers;
use crate::{GroupConfig, GroupEffects, OffsetRelease, TopicView, WallShift};

/// The committed offsets of a group.
pub(crate) type GroupOffsets = BTreeMap<TopicName, BTreeMap<PartitionIndex, CommittedOffset>>;

/// All groups whose id hashes to one partition of `__consumer_offsets`. The crate's documentation describes how the
/// broker calls a shard.
#[derive(Debug)]
pub struct GroupShard {
    pub(super) config: GroupConfig,
    pub(super) wall: WallShift,
    /// The last metadata record of each classic group.
    pub(super) metadata: BTreeMap<GroupId, GroupMetadata>,
    /// Hashed, because loading searches it for each record. Records must follow [`Self::offsets_in_order`].
    pub(super) offsets: HashMap<GroupId, GroupOffsets>,
    pub(super) pending_offsets: PendingOffsets,
    pub(super) saved: SavedOffsets,
    /// The topics as each group has first seen them, until an offset stores their partition count.
    pub(super) first_views: BTreeMap<GroupId, BTreeMap<TopicName, TopicView>>,
    pub(super) commit_connections: CommitConnections,
    /// Offset of the last record replayed.
    pub(super) last_offset: Option<Offset>,
    /// Whether the shard serves requests. It does so from `on_load_finished` until `on_unload`.
    pub(super) active: bool,
    /// The value of `last_offset` when loading had finished.
    pub(super) loaded_until: Option<Offset>,
    pub(super) loaded_at: TimestampMs,
    /// The time of the latest request or timer, and so of the records that are replayed next.
    pub(super) decided_at: TimestampMs,
    pub(crate) groups: Groups,
    pub(super) activities: BTreeMap<GroupId, Activity>,
    /// The timers of all groups but the classic ones. A group's first timer starts before its records are replayed.
    pub(super) member_timers: BTreeMap<GroupId, MemberTimers>,
    pub(super) streams_memory: BTreeMap<GroupId, StreamsMemory>,
    /// When a check for expired offsets first found each of these streams groups without members and offsets.
    pub(super) unused_since: BTreeMap<GroupId, TimestampMs>,
    /// The share groups with topics whose state is being deleted.
    pub(super) deleting_state: BTreeSet<GroupId>,
    pub(super) used_share_epochs: UsedEpochs,
    /// The classic groups whose assignment record isn't committed yet, ordered by the offset of that record.
    pub(super) uncommitted: BTreeSet<(Offset, GroupId)>,
    /// When each group's timers are checked next. The check may be early, because a heartbeat extends a session without
    /// rescheduling the check.
    timers: BTreeSet<(TimestampMs, GroupId)>,
    armed: BTreeMap<GroupId, TimestampMs>,
    /// When the shard next checks for expired offsets.
    pub(super) expiry_at: Option<TimestampMs>,
    /// The group with which that check continues, if the last one has reached its limit of tombstones.
    pub(super) expiry_from: Option<GroupId>,
    pub(super) release: Arc<OffsetRelease>,
}

impl GroupShard {
    /// Creates a shard without groups. The caller then replays the partition's log into it.
    #[must_use]
    pub fn new(config: GroupConfig) -> Self {
        Self {
            config,
            wall: WallShift::default(),
            metadata: BTreeMap::new(),
            offsets: HashMap::new(),
            pending_offsets: PendingOffsets::default(),
            saved: SavedOffsets::default(),
            first_views: BTreeMap::new(),
            commit_connections: CommitConnections::default(),
            last_offset: None,
            active: false,
            loaded_until: None,
            loaded_at: TimestampMs::default(),
            decided_at: TimestampMs::default(),
            groups: Groups::default(),
            activities: BTreeMap::new(),
            member_timers: BTreeMap::new(),
            streams_memory: BTreeMap::new(),
            unused_since: BTreeMap::new(),
            deleting_state: BTreeSet::new(),
            used_share_epochs: UsedEpochs::default(),
            uncommitted: BTreeSet::new(),
            timers: BTreeSet::new(),
            armed: BTreeMap::new(),
            expiry_at: None,
            expiry_from: None,
            release: Arc::default(),
        }
    }

    /// The number of committed offsets.
    #[must_use]
    pub fn offset_count(&self) -> usize {
        self.offsets
            .values()
            .flat_map(BTreeMap::values)
            .map(BTreeMap::len)
            .sum()
    }

    /// The committed offsets, ordered by group id, so that the same state always leads to the same records.
    pub(super) fn offsets_in_order(&self) -> BTreeMap<&GroupId, &GroupOffsets> {
        self.offsets.iter().collect()
    }

    /// Whether the group has committed or pending offsets.
    pub(super) fn has_offsets(&self, group_id: &str) -> bool {
        self.offsets.contains_key(group_id) || self.pending_offsets.has_group(group_id)
    }

    /// The groups with committed or pending offsets, each once.
    pub(super) fn groups_with_offsets(&self) -> impl Iterator<Item = &GroupId> {
        let pending = self.pending_offsets.group_ids();
        self.offsets
            .keys()
            .chain(pending.filter(|id| !self.offsets.contains_key(*id)))
    }

    /// The partitions in which the group has a committed or a pending offset, each once.
    pub(super) fn partitions_with_offsets(&self, group_id: &str) -> impl Iterator<Item = (&TopicName, PartitionIndex)> {
        let topics = self.offsets.get(group_id);
        let committed = topics
            .into_iter()
            .flatten()
            .flat_map(|(topic, partitions)| partitions.keys().map(move |partition| (topic, *partition)));
        let pending = self
            .pending_offsets
            .partitions_of(group_id)
            .filter(move |(topic, partition)| topics.and_then(|topics| topics.get(topic)?.get(partition)).is_none());
        committed.chain(pending.map(|(topic, partition)| (topic, *partition)))
    }

    pub(super) fn turn(&self, now: TimestampMs) -> Turn {
        Turn::new(self.config, now, self.wall)
    }

    /// Finishes an operation on a group. Removes the group if it is unused, and schedules its next timer check.
    pub(super) fn settle(&mut self, group_id: &str, turn: Turn) -> GroupEffects {
        if turn.effects.records.is_empty() {
            self.remove_if_unused(group_id);
        }
        if !self.is_armed_in_time(group_id, turn.now) {
            self.arm(group_id);
        }
        if !self.groups.is_empty() || !self.first_views.is_empty() {
            self.schedule_expiry(turn.now);
        }
        turn.effects
    }

    /// Whether the scheduled check of a classic group is still early enough after an operation at `now` (SHARD-9).
    fn is_armed_in_time(&self, group_id: &str, now: TimestampMs) -> bool {
        let (Some(group), Some(at)) = (self.groups.classic(group_id), self.armed_at(group_id)) else {
            return false;
        };
        let has_sessions = !group.members.is_empty() || !group.pending.is_empty();
        has_sessions && now < at && at <= group.earliest_new_deadline(now)
    }

    /// Schedules the next check for expired offsets, unless one is scheduled.
    pub(super) fn schedule_expiry(&mut self, now: TimestampMs) {
        let interval_ms = self.config.offsets_retention_check_interval_ms.max(1);
        self.expiry_at.get_or_insert(now.plus_ms(interval_ms));
    }

    /// Removes a classic group that has no members, no offsets and no metadata record in the log. Kafka keeps such a
    /// group until its next check for expired offsets.
    pub(super) fn remove_if_unused(&mut self, group_id: &str) {
        if self.groups.classic(group_id).is_some_and(|group| self.is_unused(group)) {
            self.groups.remove(group_id);
            self.forget_activity(group_id);
            self.arm(group_id);
        }
    }

    fn is_unused(&self, group: &ClassicGroup) -> bool {
        let is_empty = group.state == crate::GroupState::Empty && group.pending.is_empty();
        is_empty && !self.metadata.contains_key(&group.id) && !self.has_offsets(&group.id)
    }

    pub(super) fn arm(&mut self, group_id: &str) {
        let classic = self.groups.classic(group_id).and_then(ClassicGroup::next_due);
        let members = self.member_timers.get(group_id).and_then(MemberTimers::next_due);
        let streams = self.streams_memory.get(group_id).and_then(StreamsMemory::next_due);
        let others = members.map(|(at, _)| at).into_iter().chain(streams).min();
        let due = classic.map(|(at, _)| at).or(others);
        if self.armed.get(group_id).copied() == due {
            return;
        }
        if let Some((group_id, at)) = self.armed.remove_entry(group_id) {
            self.timers.remove(&(at, group_id));
        }
        if let Some(at) = due {
            let id = self.group_id(group_id);
            self.armed.insert(id.clone(), at);
            self.timers.insert((at, id));
        }
    }

    /// The earliest time at which the timers of any group must be checked.
    pub(super) fn next_group_deadline(&self) -> Option<TimestampMs> {
        self.timers.first().map(|(at, _)| *at)
    }

    /// When the group's timers are checked next.
    pub(super) fn armed_at(&self, group_id: &str) -> Option<TimestampMs> {
        self.armed.get(group_id).copied()
    }

    /// The group whose timer check has been due the longest, or `None` if no check is due at `now`.
    pub(super) fn next_due_group(&self, now: TimestampMs) -> Option<GroupId> {
        self.timers
            .first()
            .filter(|(at, _)| *at <= now)
            .map(|(_, group_id)| group_id.clone())
    }

    pub(super) fn disarm_all(&mut self) {
        self.timers.clear();
        self.armed.clear();
        self.expiry_at = None;
    }

    /// Whether two shards have the same durable state, as after replaying the same log.
    #[must_use]
    pub fn same_durable_state(&self, other: &Self) -> bool {
        self.metadata == other.metadata
            && self.offsets == other.offsets
            && self.pending_offsets == other.pending_offsets
            && self.first_views == other.first_views
            && self.saved.groups == other.saved.groups
            && self.groups.same_durable_state(&other.groups)
    }
}
