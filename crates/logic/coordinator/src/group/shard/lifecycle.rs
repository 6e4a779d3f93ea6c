//! The calls from the broker to a group shard (the groups of one partition of `__consumer_offsets`). They handle
//! loading, requests, commits, refused appends, unloading and deleted topics.

use types::{ErrorCode, Offset, ProducerId, TimestampMs};

use super::{CommittedTopic, GroupShard};
use crate::effects::{append_error_for_clients, refused_replies};
use crate::encoding::RecordError;
use crate::group::classic::ClassicGroup;
use crate::group::record::{RecordKey, SavedKey};
use crate::{
    ClusterView, CoordinatorRecord, CoordinatorShard, GroupEffects, GroupRequest, GroupResponse, GroupState,
    GroupUndo as Undo, Growth, Reply, ReplyToken, ShardMemory, WallShift,
};

/// The minimum delay before the next check for expired offsets, after an append to the log has failed.
const REFUSED_PAUSE_MS: i64 = 1_000;

impl CoordinatorShard for GroupShard {
    type Request = GroupRequest;
    type Response = GroupResponse;
    type Undo = Undo;
    type Cluster = dyn ClusterView;
    type Topic = CommittedTopic;

    fn replay(&mut self, key: &[u8], value: Option<&[u8]>, offset: Offset) -> Result<(), RecordError> {
        self.last_offset = self.last_offset.max(Some(offset));
        self.replay_record(None, key, value, offset)
    }

    fn replay_in_transaction(
        &mut self,
        producer: ProducerId,
        key: &[u8],
        value: Option<&[u8]>,
        offset: Offset,
    ) -> Result<(), RecordError> {
        self.last_offset = self.last_offset.max(Some(offset));
        self.replay_record(Some(producer), key, value, offset)
    }

    fn replay_marker(&mut self, producer: ProducerId, committed: bool, offset: Offset) {
        self.last_offset = self.last_offset.max(Some(offset));
        self.complete_transaction(producer, committed);
    }

    fn set_wall_shift(&mut self, wall: WallShift) {
        self.wall = wall;
    }

    /// Starts the timers once the coordinator has loaded its partition of `__consumer_offsets`. Every member gets a
    /// full session timeout.
    fn on_load_finished(&mut self, now: TimestampMs, cluster: &dyn ClusterView) -> GroupEffects {
        self.active = true;
        self.loaded_until = self.last_offset;
        (self.loaded_at, self.decided_at) = (now, now);
        let mut turn = self.turn(now);
        let max_size = usize::try_from(self.config.max_size).unwrap_or(0);
        for (id, record) in &self.metadata {
            if self.groups.contains(id) {
                continue;
            }
            let mut group = ClassicGroup::from_record(id.clone(), record, now);
            // A group that exceeds a lowered `group.max.size` rebalances, and keeps the members that join first. A
            // group without a leader rebalances, too. Such a group was converted from a consumer group, and its members
            // haven't rejoined yet.
            let leaderless = record.leader.is_none() && !record.members.is_empty();
            if group.members.len() > max_size || leaderless {
                group.prepare_rebalance(&mut turn);
            }
            self.groups.insert_classic(group);
        }
        for id in self.offsets.keys().chain(self.pending_offsets.group_ids()) {
            if !self.groups.contains(id) {
                self.groups
                    .insert_classic(ClassicGroup::new(id.clone(), self.wall.stored(now)));
            }
        }
        for id in self.groups.iter().map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.restore_timers(now, &id, cluster);
        }
        self.settle("", turn)
    }

    fn decide(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: GroupRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        self.decided_at = now;
        request.decide(self, now, token, cluster)
    }

    fn tick(&mut self, now: TimestampMs, cluster: &dyn ClusterView) -> GroupEffects {
        self.decided_at = now;
        self.run_timers(now, cluster)
    }

    fn next_deadline(&self) -> Option<TimestampMs> {
        [self.next_group_deadline(), self.expiry_at, self.saved.next_check()]
            .into_iter()
            .flatten()
            .min()
    }

    fn last_offset(&self) -> Option<Offset> {
        self.last_offset
    }

    /// Sends members the assignments whose records are now committed.
    fn on_committed(&mut self, now: TimestampMs, high_watermark: Offset) -> GroupEffects {
        let mut effects = GroupEffects::default();
        while let Some((offset, group_id)) = self.uncommitted.first().filter(|(at, _)| *at < high_watermark).cloned() {
            self.uncommitted.remove(&(offset, group_id.clone()));
            let mut turn = self.turn(now);
            if let (Some(group), Some(record)) = (self.groups.classic_mut(&group_id), self.metadata.get(&group_id))
                // Skips an assignment that a later rebalance has made stale: the group no longer waits for this record.
                && group.assignment_at == Some(offset)
                && group.generation == record.generation
            {
                group.on_assignment_committed(&mut turn, record);
            }
            effects.replies.extend(self.settle(&group_id, turn).replies);
        }
        effects
    }

    /// Undoes an operation whose append failed. Members that wait for an assignment must join again, and a static
    /// member gets its old member id back.
    fn on_append_failed(
        &mut self,
        now: TimestampMs,
        failed: GroupEffects,
        error: ErrorCode,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        let error = append_error_for_clients(error);
        // Delay the next check for expired offsets. The failed append may have held the tombstones of such a check, and
        // retrying the check at once would be a busy loop.
        let pause = now.plus_ms(REFUSED_PAUSE_MS);
        self.expiry_at = self.expiry_at.map(|at| at.max(pause));
        self.expiry_from = None;
        let mut effects = GroupEffects {
            replies: refused_replies(failed.replies, error),
            ..GroupEffects::default()
        };
        let mut turn = self.turn(now);
        let group_id = match failed.undo {
            Undo::Nothing => {
                // The failed operation may have left an empty group that has no record. Such groups are removed.
                for record in &failed.records {
                    if let Ok(RecordKey::GroupMetadata { group_id }) = RecordKey::decode(&record.key) {
                        self.remove_if_unused(&group_id);
                    }
                }
                return effects;
            }
            Undo::Assignment { group_id, generation } => {
                if let Some(group) = self.groups.classic_mut(&group_id)
                    && group.state == GroupState::CompletingRebalance
                    && group.generation == generation
                {
                    group.fail_assignment(&mut turn, error);
                    group.prepare_rebalance(&mut turn);
                }
                group_id
            }
            Undo::Timers(groups) => {
                for group_id in groups {
                    self.restore_timers(now, &group_id, cluster);
                }
                return effects;
            }
            Undo::Group(mut before) => {
                let group_id = before.id.clone();
                for member in before.members.values_mut() {
                    member.restart_session(now);
                }
                self.groups.insert_classic(*before);
                group_id
            }
        };
        effects.replies.extend(self.settle(&group_id, turn).replies);
        effects
    }

    fn on_unload(&mut self) -> Vec<Reply<GroupResponse>> {
        self.active = false;
        self.disarm_all();
        self.uncommitted.clear();
        let mut effects = GroupEffects::default();
        for group in self.groups.take_classic() {
            for (member_id, mut member) in group.members {
                member.refuse_waiting(&mut effects, ErrorCode::NotCoordinator, &member_id);
            }
        }
        effects.replies
    }

    fn missing_topics(&self, cluster: &dyn ClusterView) -> Vec<CommittedTopic> {
        let mut missing = self.deleted_topics(cluster);
        missing.extend(self.deleted_share_topics(cluster));
        missing.extend(self.undeleted_topics(cluster));
        missing
    }

    fn copies_for_undelete(&self, topics: &[CommittedTopic], cluster: &dyn ClusterView) -> Vec<CoordinatorRecord> {
        self.copies_of_kept(topics, cluster)
    }

    fn pending_changes(&self, topic: &CommittedTopic, cluster: &dyn ClusterView) -> usize {
        match topic {
            CommittedTopic::Id(id) if cluster.kept_topic(*id).is_some() => self.pending_offsets.count_in(*id),
            _ => 0,
        }
    }

    fn hand_over_copies(&mut self, now: TimestampMs, cluster: &dyn ClusterView) -> Vec<CoordinatorRecord> {
        self.return_offsets(now, cluster)
    }

    fn is_copy(record: &CoordinatorRecord) -> bool {
        SavedKey::matches(&record.key)
    }

    fn on_topics_deleted(&self, topics: &[CommittedTopic]) -> Vec<CoordinatorRecord> {
        let mut records = self.tombstones_of(topics);
        records.extend(self.forget_share_topics(topics));
        records
    }

    fn memory(&self) -> ShardMemory {
        self.estimate_memory()
    }

    fn growth(&self, request: &GroupRequest) -> Option<Growth<GroupResponse>> {
        self.growth_by(request)
    }

    fn entry_count(&self) -> usize {
        self.groups.len()
    }
}
