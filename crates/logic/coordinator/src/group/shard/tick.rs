//! Handles the expired timers of the groups of one partition of `__consumer_offsets`.

use types::TimestampMs;

use super::GroupShard;
use crate::GroupEffects;
use crate::group::consumer::ClusterView;
use crate::group::undo::Undo;

impl GroupShard {
    /// Handles all expired timers. They cover sessions, join phases, missing SyncGroup requests, uncommitted
    /// assignments and the expiry of offsets.
    pub(super) fn run_timers(&mut self, now: TimestampMs, cluster: &dyn ClusterView) -> GroupEffects {
        let mut effects = GroupEffects::default();
        let mut consumers = Vec::new();
        while let Some(group_id) = self.next_due_group(now) {
            if self.consumer_timers.contains_key(&group_id) {
                effects
                    .records
                    .extend(self.tick_consumer_group(now, &group_id, cluster));
                self.arm(&group_id);
                consumers.push(group_id);
                continue;
            }
            let mut turn = self.turn(now);
            if let Some(group) = self.groups.get_mut(&group_id) {
                // `on_due` removes the timer or moves it past `now`, so the loop terminates.
                while let Some((_, due)) = group.next_due().filter(|(at, _)| *at <= now) {
                    group.on_due(&mut turn, due);
                }
            }
            let done = self.settle(&group_id, turn);
            effects.records.extend(done.records);
            effects.replies.extend(done.replies);
        }
        if !consumers.is_empty() {
            effects.undo = Undo::Consumers(consumers);
        }
        if self.expiry_at.is_some_and(|at| at <= now) {
            self.expire_offsets(now, &mut effects.records);
        }
        effects
    }
}
