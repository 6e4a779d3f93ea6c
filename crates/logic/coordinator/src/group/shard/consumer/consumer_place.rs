//! Finds the member of a consumer group that a heartbeat comes from, by its member id or by its instance id.

use super::consumer_draft::Draft;
use super::consumer_group_heartbeat::Refusal;
use crate::ConsumerGroupHeartbeatRequest;
use crate::group::consumer::{AWAY, ConsumerMember};
use crate::group::record::{Assignment, CurrentAssignment, HeldPartitions};
use types::ErrorCode;

/// Finds the member that sent the heartbeat. For a joining member, prepares the group to accept it. If the member
/// replaces a static member, returns the old member id.
pub(super) fn find_member(
    draft: &mut Draft<'_>,
    request: &ConsumerGroupHeartbeatRequest,
    member_id: &str,
    joins: bool,
) -> Result<Option<String>, Refusal> {
    let group_id = draft.group.id.clone();
    let mut replaced = None;
    if let Some(instance) = &request.instance_id {
        let holder = draft.group.static_members.get(instance).cloned();
        match holder {
            None if joins => {}
            None => {
                return Err((
                    ErrorCode::UnknownMemberId,
                    format!("Instance id {instance} is unknown."),
                ));
            }
            Some(holder) if holder == member_id => {}
            Some(holder) if joins => {
                // A static member must have left temporarily before it can be replaced. A member of the classic
                // protocol can't announce such a leave, so it can always be replaced.
                let gone =
                    |member: &ConsumerMember| member.current.epoch == AWAY || member.subscription.classic.is_some();
                if !draft.group.members.get(&holder).is_some_and(gone) {
                    let message = format!(
                        "Static member {member_id} with instance id {instance} cannot join the group {group_id} because the \
                         instance id is owned by member {holder}."
                    );
                    return Err((ErrorCode::UnreleasedInstanceId, message));
                }
                if draft.group.members.contains_key(member_id) {
                    draft.remove_member(member_id);
                    draft.end_removal();
                }
                replace(draft, &holder, member_id);
                replaced = Some(holder);
            }
            Some(holder) => {
                let message =
                    format!("Static member {member_id} with instance id {instance} was fenced by member {holder}.");
                return Err((ErrorCode::FencedInstanceId, message));
            }
        }
    }
    let Some(member) = draft.group.members.get(member_id) else {
        return if joins {
            Ok(replaced)
        } else {
            Err((
                ErrorCode::UnknownMemberId,
                format!("Member {member_id} is not a member of group {group_id}."),
            ))
        };
    };
    if joins {
        // A member that joins again with epoch 0 has given up its partitions, so its assignment is reset.
        if replaced.is_none() && member.current != CurrentAssignment::default() {
            let anew = CurrentAssignment {
                previous_epoch: 0,
                ..CurrentAssignment::default()
            };
            draft.set_current(member_id, anew);
        }
    } else {
        check_epoch(member, request.member_epoch, request.owned.as_ref())?;
    }
    Ok(replaced)
}

/// Replaces a static member by one with a new member id, which inherits the assignment.
pub(super) fn replace(draft: &mut Draft<'_>, before: &str, member_id: &str) {
    let Some(member) = draft.group.members.get(before).cloned() else {
        return;
    };
    let target = draft.group.target_of(before);
    draft.remove_member(before);
    draft.set_subscription(member_id, member.subscription);
    draft.set_target(member_id, target);
    let current = CurrentAssignment {
        epoch: 0,
        previous_epoch: 0,
        ..member.current
    };
    draft.set_current(member_id, current);
}

/// Checks the request's member epoch. The previous epoch is accepted too, because the response with the current one
/// may have been lost.
fn check_epoch(member: &ConsumerMember, received: i32, owned: Option<&Assignment>) -> Result<(), Refusal> {
    let known = member.current.epoch;
    let lost_answer = received == member.current.previous_epoch && is_subset(owned, &member.current.assigned);
    if received > known || (received < known && !lost_answer) {
        let relation = if received > known { "greater" } else { "smaller" };
        let message = format!(
            "The consumer group member has a {relation} member epoch ({received}) than the one known by the group \
             coordinator ({known}). The member must abandon all its partitions and rejoin."
        );
        return Err((ErrorCode::FencedMemberEpoch, message));
    }
    Ok(())
}

fn is_subset(owned: Option<&Assignment>, assigned: &HeldPartitions) -> bool {
    owned.is_some_and(|owned| {
        owned.iter().all(|(topic, partitions)| {
            let held = assigned.get(topic);
            partitions
                .iter()
                .all(|partition| held.is_some_and(|held| held.contains_key(partition)))
        })
    })
}
