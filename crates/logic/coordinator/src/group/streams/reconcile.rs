//! Computes a member's next step towards its target assignment. The steps are those of a consumer group (KIP-848): the
//! member revokes what isn't in its target, and then gets each task of its target as soon as the task is free.
//!
//! A task is free when no other member of the same process holds it in any role (STR-3). To become active, it must also
//! have been revoked by its active owner (STR-1).
//!
//! A member's own task changes its role in one step, because the client would otherwise close the task's stores. A standby
//! stays until the active task is free. An active task becomes a standby in the step that revokes it.

use std::collections::BTreeSet;

use types::ErrorCode;

use super::{CurrentTasks, HeldTasks, Refusal, Role, StreamsGroup, StreamsMember, Task, Tasks};
use crate::group::record::MemberState;

/// The member's next assignment, or `None` if it doesn't change. `owned` is what the member reports to run, if its
/// heartbeat has these fields.
///
/// # Errors
/// FENCED_MEMBER_EPOCH if a later release wrote a member state that this release doesn't recognize.
pub(crate) fn next_tasks(
    group: &StreamsGroup,
    member_id: &str,
    owned: Option<&Tasks>,
) -> Result<Option<CurrentTasks>, Refusal> {
    let target_epoch = group.target_epoch.epoch;
    let member = group.members.get(member_id);
    let Some(member) = member.filter(|member| !member.is_reconciled_to(target_epoch)) else {
        return Ok(None);
    };
    let current = &member.current;
    let revoking_epoch = match current.state {
        MemberState::Stable | MemberState::Unreleased => current.epoch,
        MemberState::Unrevoked if may_run(owned, &current.pending_revocation, &current.assigned) => return Ok(None),
        MemberState::Unrevoked => current.epoch.saturating_add(1).min(target_epoch),
        MemberState::Unknown if owned.is_some_and(Tasks::is_empty) => target_epoch,
        MemberState::Unknown => {
            let reason = "The member's state is unknown to this coordinator. It must abandon all its tasks and rejoin.";
            return Err((ErrorCode::FencedMemberEpoch, reason.to_owned()));
        }
    };
    let no_tasks = Tasks::new();
    let target = group.targets.get(member_id).unwrap_or(&no_tasks);
    let stays = |task: &Task| target.contains(task) || target.contains(&task.in_role(Role::Active));
    let (kept, revoked): (HeldTasks, HeldTasks) =
        (current.assigned.clone().into_iter()).partition(|(task, _)| stays(task));
    let mut next = CurrentTasks {
        epoch: target_epoch,
        previous_epoch: current.epoch,
        state: MemberState::Stable,
        assigned: kept,
        pending_revocation: HeldTasks::new(),
    };
    let demoted = revoked.keys().map(|task| task.in_role(Role::Standby));
    next.assigned
        .extend(demoted.filter(|task| target.contains(task)).map(|task| (task, 0)));
    if !revoked.is_empty() && may_run(owned, &revoked, &next.assigned) {
        next.epoch = revoking_epoch;
        next.state = MemberState::Unrevoked;
        next.pending_revocation = revoked;
    } else {
        let wanted: Vec<&Task> = target.iter().filter(|task| !next.assigned.contains_key(task)).collect();
        let unreleased = unreleased(group, (member_id, member), &wanted);
        if !unreleased.is_empty() {
            next.state = MemberState::Unreleased;
        }
        for task in wanted.into_iter().filter(|task| !unreleased.contains(task)) {
            let since = if task.role == Role::Active { target_epoch } else { 0 };
            for role in Role::ALL {
                next.assigned.remove(&task.in_role(role));
            }
            next.assigned.insert(task.clone(), since);
        }
    }
    Ok((next != *current).then_some(next))
}

/// Whether the member may still be running any of the `revoked` tasks. It may, unless it reports otherwise. A member that
/// has missed a change of the role reports the earlier one.
fn may_run(owned: Option<&Tasks>, revoked: &HeldTasks, assigned: &HeldTasks) -> bool {
    let mut in_any_role = revoked.keys().flat_map(|task| Role::ALL.map(|role| task.in_role(role)));
    owned.is_none_or(|owned| in_any_role.any(|task| owned.contains(&task) && !assigned.contains_key(&task)))
}

/// The tasks among `wanted` that another member must revoke first.
fn unreleased<'a>(
    group: &StreamsGroup,
    (member_id, member): (&str, &StreamsMember),
    wanted: &[&'a Task],
) -> BTreeSet<&'a Task> {
    let is_held_as = |task: &Task, role: Role| {
        group.other_holders(&task.in_role(role), member_id).any(|other| {
            let is_sibling = other.metadata.process_id == member.metadata.process_id;
            let is_sibling = is_sibling && !bugs::is_planted(bugs::Bug::StreamsProcessHoldsTaskTwice);
            if bugs::is_planted(bugs::Bug::StreamsTaskGivenBeforeRevoked) {
                return is_sibling;
            }
            is_sibling || (role == Role::Active && task.role == Role::Active)
        })
    };
    let is_held = |task: &&Task| Role::ALL.into_iter().any(|role| is_held_as(task, role));
    wanted.iter().copied().filter(is_held).collect()
}
