//! Checks the invariants of a group shard (the groups of one partition of `__consumer_offsets`). Tests run these checks
//! after every step.

use std::collections::BTreeSet;

use thiserror::Error;

use super::GroupShard;
use crate::GroupState;
use crate::group::classic::{ClassicGroup, GroupId};
use crate::group::kinds::Group;
use crate::group::timers::MemberTimers;

/// An invariant that doesn't hold. This is always a bug.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("invariant {rule} is broken in group {group_id}: {detail}")]
pub struct BrokenInvariant {
    /// The invariant's id, as in the module headers.
    pub rule: &'static str,
    /// The group.
    pub group_id: String,
    /// A description of the violation.
    pub detail: &'static str,
}

impl GroupShard {
    /// Checks every invariant. Call it between operations, once the records that the last operation returned have been
    /// replayed.
    ///
    /// # Errors
    /// The first invariant that doesn't hold.
    pub fn check_invariants(&self) -> Result<(), BrokenInvariant> {
        let broken_in = |group_id: &GroupId, (rule, detail)| BrokenInvariant {
            rule,
            group_id: group_id.to_string(),
            detail,
        };
        let mut parked = BTreeSet::new();
        for group in self.groups.all_classic() {
            let group_id = &group.id;
            let own = self.broken_by(group_id, group);
            let twice = group
                .members
                .values()
                .flat_map(|member| [member.awaiting_join, member.awaiting_sync]);
            let twice = twice.flatten().any(|token| !parked.insert(token));
            let broken = own.or(twice.then_some(("SHARD-3", "two pending requests have the same reply token")));
            if let Some(broken) = broken {
                return Err(broken_in(group_id, broken));
            }
        }
        for (group_id, group) in self.groups.iter() {
            let both = !matches!(group, Group::Classic(_)) && self.metadata.contains_key(group_id);
            let both = both.then_some((
                "SHARD-10",
                "a classic group and a group of another kind have the same id",
            ));
            let due = self.member_timers.get(group_id).and_then(MemberTimers::next_due);
            let late = due.is_some_and(|(due, _)| self.armed_at(group_id).is_none_or(|armed| armed > due));
            let late = late.then_some(("SHARD-9", "no timer is set for a deadline of the group"));
            if let Some(broken) = group.violated_invariant().or(both).or(late) {
                return Err(broken_in(group_id, broken));
            }
        }
        if let Some(group_id) = self
            .groups_with_offsets()
            .find(|id| self.active && !self.groups.contains(id))
        {
            let detail = "offsets are stored for a group that doesn't exist";
            return Err(broken_in(group_id, ("SHARD-2", detail)));
        }
        Ok(())
    }

    fn broken_by(&self, group_id: &GroupId, group: &ClassicGroup) -> Option<(&'static str, &'static str)> {
        let record = self.metadata.get(group_id);
        if record.is_some_and(|record| group.generation < record.generation) {
            return Some(("SHARD-1", "the generation is below the stored one"));
        }
        if group.state == GroupState::Stable {
            let Some(record) = record.filter(|record| record.generation == group.generation) else {
                return Some(("SHARD-4", "a stable group has no record for its generation"));
            };
            let stored = |id: &String| record.members.iter().rfind(|stored| stored.member_id == *id);
            let same = group
                .members
                .iter()
                .all(|(id, m)| stored(id).is_some_and(|s| s.assignment == m.assignment));
            if !same {
                return Some(("SHARD-4", "a member's assignment isn't the stored one"));
            }
        }
        let due = group.next_due().map(|(at, _)| at);
        if due.is_some_and(|due| self.armed_at(group_id).is_none_or(|armed| armed > due)) {
            return Some(("SHARD-9", "no timer is set for a deadline of the group"));
        }
        None
    }
}
