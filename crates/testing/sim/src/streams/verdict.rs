//! The checks of the streams group.
//!
//! - (STR-1) An active task has one owner at a time.
//! - (STR-2) All tasks of a stable group are assigned, each with a standby if there is a second process.
//! - (STR-3) No process holds a task twice, in whichever roles.

use std::collections::BTreeSet;

use types::ErrorCode;
use wire::messages::streams_group_describe_response::DescribedGroup;
use wire::messages::{GroupId, StreamsGroupDescribeRequest};

use super::ledger::{Ledger, SharedLedger, Tenure};
use super::topology::{Role, Task, Tasks, all_tasks, tasks_of};
use crate::clients::{Clients, GROUP};
use crate::invariants::Violation;
use crate::transactions::{Router, Target};

/// Compares the times for which members have held tasks.
pub(super) fn check_tenures(ledger: &Ledger) -> Result<(), Violation> {
    let proven = ledger.tenures.iter().filter_map(|it| Some((it, it.confirmed_ms?)));
    let proven: Vec<(&Tenure, u64)> = proven.collect();
    for (at, (one, one_ms)) in proven.iter().enumerate() {
        for (other, other_ms) in proven[..at].iter().filter(|(it, _)| it.task == one.task) {
            if one.since_ms.max(other.since_ms) >= *one_ms.min(other_ms) {
                continue;
            }
            if let Some(promise) = conflict(one.thread.process == other.thread.process, [one.role, other.role]) {
                let of =
                    |it: &Tenure, until| format!("{:?} as {:?} from {} to {until}", it.thread, it.role, it.since_ms);
                let why = format!(
                    "{:?} was held by {}, and by {}",
                    one.task,
                    of(other, other_ms),
                    of(one, one_ms)
                );
                return Err(Violation::new(promise, why));
            }
        }
    }
    Ok(())
}

/// The guarantee that two holders of one task violate, if any.
fn conflict(is_one_process: bool, roles: [Role; 2]) -> Option<&'static str> {
    match roles {
        [Role::Active, Role::Active] => Some("STR-1"),
        _ => is_one_process.then_some("STR-3"),
    }
}

/// Checks the tasks of all members at one moment. Each member is given with its process.
pub(super) fn check_assignment<P: Ord + std::fmt::Debug>(
    members: &[(P, Tasks)],
    partitions: i32,
    is_stable: bool,
) -> Result<(), Violation> {
    let processes: BTreeSet<&P> = members.iter().map(|(process, _)| process).collect();
    for task in all_tasks(partitions) {
        let holders = holders(members, &task);
        let broken = |promise| Err(Violation::new(promise, format!("{task:?} is held by {holders:?}")));
        for (at, (process, role)) in holders.iter().enumerate() {
            let mut others = holders[..at].iter();
            if let Some(promise) = others.find_map(|other| conflict(other.0 == *process, [other.1, *role])) {
                return broken(promise);
            }
        }
        let count = |role| holders.iter().filter(|it| it.1 == role).count();
        if is_stable && (count(Role::Active), count(Role::Standby)) != (1, usize::from(processes.len() > 1)) {
            return broken("STR-2");
        }
    }
    Ok(())
}

fn holders<'a, P>(members: &'a [(P, Tasks)], task: &Task) -> Vec<(&'a P, Role)> {
    let all = members
        .iter()
        .flat_map(|(process, tasks)| tasks.iter().map(move |it| (process, it)));
    let holders = all.filter(|(_, (held, _))| held == task);
    holders.map(|(process, (_, role))| (process, *role)).collect()
}

/// Describes the group again and again, and checks each description.
pub(super) async fn describe(clients: Clients, ledger: SharedLedger, partitions: i32, seed: u64) {
    let mut router = Router::new(clients.clone(), seed).expecting(&[ErrorCode::GroupIdNotFound]);
    let request = StreamsGroupDescribeRequest::default().with_group_ids(vec![GroupId(GROUP.into())]);
    loop {
        router.client.rest(30..200).await;
        let sent_ms = clients.now_ms();
        let sent = router.ask(Target::Group, 1, &request, |it| Some(it.groups.first()?.error_code));
        for group in sent.await.into_iter().flat_map(|response| response.groups) {
            let is_stable = group.group_state.as_str() == "Stable";
            if let Err(Violation { id, why }) = check_assignment(&members(&group), partitions, is_stable) {
                clients.history.odd(id, format!("{why}\n  {group:?}"));
            }
            if is_stable {
                ledger.lock().stable_ms = sent_ms;
            }
        }
    }
}

fn members(group: &DescribedGroup) -> Vec<(&str, Tasks)> {
    let members = group.members.iter().map(|member| {
        let active = member.assignment.active_tasks.iter().map(|it| (it, Role::Active));
        let entries = active.chain(member.assignment.standby_tasks.iter().map(|it| (it, Role::Standby)));
        let tasks = entries.flat_map(|(it, role)| tasks_of(&it.subtopology_id, &it.partitions, role));
        (member.process_id.as_str(), tasks.collect())
    });
    members.collect()
}
