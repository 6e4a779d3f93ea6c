//! Handles the expired timers of the groups of one partition of `__consumer_offsets`.

use types::TimestampMs;

use super::GroupShard;
use crate::GroupEffects;
use crate::group::consumer::ClusterView;
use crate::group::kinds::Group;
use crate::group::timers::MemberDue;
use crate::group::undo::Undo;

impl GroupShard {
    /// Handles all expired timers. They cover sessions, join phases, missing SyncGroup requests, uncommitted
    /// assignments and the expiry of offsets.
    pub(super) fn run_timers(&mut self, now: TimestampMs, cluster: &dyn ClusterView) -> GroupEffects {
        let mut effects = GroupEffects {
            records: self.saved.expire(now, self.wall.agreed(now), cluster),
            ..GroupEffects::default()
        };
        let mut ticked = Vec::new();
        while let Some(group_id) = self.next_due_group(now) {
            let records = match self.groups.get(&group_id) {
                Some(Group::Consumer(_)) => Some(self.tick_consumer_group(now, &group_id, cluster)),
                Some(Group::Share(_)) => Some(self.tick_share_group(now, &group_id, cluster)),
                Some(Group::Streams(_)) => Some(self.tick_streams_group(now, &group_id, cluster)),
                Some(Group::Classic(_)) | None => None,
            };
            if let Some(records) = records {
                effects.records.extend(records);
                self.arm(&group_id);
                ticked.push(group_id);
                continue;
            }
            self.forget_timers(&group_id);
            let mut turn = self.turn(now);
            if let Some(group) = self.groups.classic_mut(&group_id) {
                // `on_due` removes the timer or moves it past `now`, so the loop terminates.
                while let Some((_, due)) = group.next_due().filter(|(at, _)| *at <= now) {
                    group.on_due(&mut turn, due);
                }
            }
            let done = self.settle(&group_id, turn);
            effects.records.extend(done.records);
            effects.replies.extend(done.replies);
        }
        if !ticked.is_empty() {
            effects.undo = Undo::Timers(ticked);
        }
        if self.expiry_at.is_some_and(|at| at <= now) {
            self.expire_offsets(now, cluster, &mut effects.records);
        }
        effects
    }

    /// Removes and returns the expired timers of a group's members.
    pub(super) fn take_overdue(&mut self, now: TimestampMs, group_id: &str) -> Vec<MemberDue> {
        let mut timers = self.member_timers.get_mut(group_id);
        std::iter::from_fn(|| timers.as_mut()?.take_due(now)).collect()
    }

    /// Makes a group's timers match its members, after loading or after a refused append. A member without a timer
    /// gets a full timeout.
    pub(super) fn restore_timers(&mut self, now: TimestampMs, group_id: &str, cluster: &dyn ClusterView) {
        match self.groups.get(group_id) {
            Some(Group::Consumer(_)) => self.restore_consumer_timers(now, group_id, cluster),
            Some(Group::Share(_)) => self.restore_share_timers(now, group_id, cluster),
            Some(Group::Streams(_)) => self.restore_streams_timers(now, group_id, cluster),
            Some(Group::Classic(_)) | None => self.forget_timers(group_id),
        }
        self.arm(group_id);
    }

    /// Drops what the shard holds in memory for a consumer, share or streams group with this id.
    pub(super) fn forget_timers(&mut self, group_id: &str) {
        self.member_timers.remove(group_id);
        self.streams_memory.remove(group_id);
    }
}
