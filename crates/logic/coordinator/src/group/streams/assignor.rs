//! The assignor `sticky`. It balances the tasks over the members, and moves as little state as it can.
//!
//! The members' counts of active tasks differ by at most one. Within that bound, a task goes to:
//! 1. the member that has it;
//! 2. else a member that has its state: as a standby, or on disk from before a restart;
//! 3. else the least loaded process.
//!
//! The standbys of a task with state go to other processes, by the same preferences. If the group names client tags,
//! processes with other values than the task's other copies come first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{AssignorSettings, ConfiguredTopology, Role, StreamsMemberMetadata, Task, TaskId, TaskOffsets, Tasks};

/// The assignor's name.
pub const ASSIGNOR_NAME: &str = "sticky";

/// Scales a process's tasks per member, so that loads can be compared as integers.
const LOAD_SCALE: usize = 1 << 12;
/// Kafka Streams reports this offset for a task that it runs. Its state is then up to date.
const LATEST_OFFSET: i64 = -2;

/// A member, as input to the assignor.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Assignee<'a> {
    pub(crate) metadata: &'a StreamsMemberMetadata,
    /// The member's previous target assignment.
    pub(crate) previous: Option<&'a Tasks>,
    /// The tasks whose state the member has reported.
    pub(crate) offsets: Option<&'a TaskOffsets>,
}

/// The target assignment of each member, in the order of `members`.
pub(crate) fn assign(
    members: &[Assignee<'_>],
    topology: &ConfiguredTopology,
    settings: &AssignorSettings,
) -> Vec<Tasks> {
    if members.is_empty() {
        return Vec::new();
    }
    let mut plan = Plan::new(members, topology, &settings.rack_aware_tags);
    plan.assign_active();
    plan.assign_standby(settings.standby_replicas);
    plan.targets
}

/// How good a member's copy of a task's state is. The best sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    Active,
    Standby,
    OnDisk(Reverse<i64>),
}

/// A task during the assignment. Members and processes are named by their positions.
struct Slot {
    id: TaskId,
    is_stateful: bool,
    /// The members that have the task's state.
    claims: Vec<(Claim, usize)>,
    /// The processes that have got the task so far.
    holders: Vec<usize>,
}

struct Process<'a> {
    members: Vec<usize>,
    task_count: usize,
    /// The process's values of the group's rack-aware tags.
    tags: Vec<Option<&'a String>>,
}

impl Process<'_> {
    fn load(&self) -> usize {
        self.task_count * LOAD_SCALE / self.members.len()
    }
}

struct Plan<'a> {
    /// The tasks, by subtopology and then by partition.
    slots: Vec<Slot>,
    processes: Vec<Process<'a>>,
    /// The processes, by load.
    by_load: BTreeSet<(usize, usize)>,
    /// The process of each member.
    process_of: Vec<usize>,
    targets: Vec<Tasks>,
    /// The number of active tasks that every member gets.
    share: usize,
    /// How many more members may get one active task above `share`.
    extras: usize,
}

impl<'a> Plan<'a> {
    fn new(members: &[Assignee<'a>], topology: &ConfiguredTopology, tags: &[String]) -> Self {
        let mut processes: Vec<Process<'a>> = Vec::new();
        let mut positions = BTreeMap::new();
        let mut process_of = Vec::with_capacity(members.len());
        for (member, Assignee { metadata, .. }) in members.iter().copied().enumerate() {
            let process = *positions.entry(&metadata.process_id).or_insert(processes.len());
            if process == processes.len() {
                processes.push(Process {
                    members: Vec::new(),
                    task_count: 0,
                    tags: tags.iter().map(|tag| metadata.client_tags.get(tag)).collect(),
                });
            }
            processes[process].members.push(member);
            process_of.push(process);
        }
        let slots = slots(members, topology);
        Self {
            share: slots.len() / members.len(),
            extras: slots.len() % members.len(),
            slots,
            by_load: (0..processes.len()).map(|process| (0, process)).collect(),
            processes,
            process_of,
            targets: vec![Tasks::new(); members.len()],
        }
    }

    /// The tasks by partition. In this order, a member that must give up tasks keeps some of each subtopology.
    fn by_partition(&self) -> Vec<usize> {
        let mut slots: Vec<usize> = (0..self.slots.len()).collect();
        slots.sort_by_key(|slot| self.slots[*slot].id.partition);
        slots
    }

    fn assign_active(&mut self) {
        let mut left = self.by_partition();
        left.retain(|&slot| {
            let mut claims = self.slots[slot].claims.iter();
            let owner = claims.find(|(claim, member)| *claim == Claim::Active && self.has_room(*member));
            let owner = owner.map(|(_, member)| *member);
            !self.give(slot, Role::Active, owner)
        });
        // Tasks with state choose first, so that a task without any doesn't take their place.
        left.sort_by_key(|slot| !self.slots[*slot].is_stateful);
        left.retain(|&slot| {
            let member = self.with_state(slot, |member| self.has_room(member));
            !self.give(slot, Role::Active, member)
        });
        // One subtopology after the other, so that each is spread over all processes.
        left.sort_unstable();
        for slot in left {
            let member = self.least_loaded(|member| self.has_room(member));
            self.give(slot, Role::Active, member);
        }
    }

    fn has_room(&self, member: usize) -> bool {
        self.targets[member].len() < self.share + usize::from(self.extras > 0)
    }

    fn assign_standby(&mut self, replicas: usize) {
        let replicas = replicas.min(self.processes.len() - 1);
        let stateful = self.by_partition().into_iter().rev();
        let stateful = stateful.filter(|slot| self.slots[*slot].is_stateful);
        let mut left: Vec<usize> = stateful.flat_map(|slot| std::iter::repeat_n(slot, replicas)).collect();
        let quota = (self.slots.len() + left.len()).div_ceil(self.targets.len());
        left.retain(|&slot| {
            let fits = self.fits_standby(slot);
            let member = self.with_state(slot, |member| self.targets[member].len() < quota && fits(member));
            drop(fits);
            !self.give(slot, Role::Standby, member)
        });
        left.sort_unstable_by_key(|slot| Reverse(*slot));
        for slot in left {
            let member = self.least_loaded(self.fits_standby(slot));
            self.give(slot, Role::Standby, member);
        }
    }

    /// Whether a member's process lacks the task, and shares as few tag values with its holders as any such process.
    fn fits_standby(&self, slot: usize) -> impl Fn(usize) -> bool {
        let holders = &self.slots[slot].holders;
        let shared_tags = move |process: usize| {
            let tags = self.processes[process].tags.iter().enumerate();
            let is_shared = |(tag, value): &(usize, &Option<&String>)| {
                holders
                    .iter()
                    .any(|holder| self.processes[*holder].tags[*tag] == **value)
            };
            (!holders.contains(&process)).then(|| tags.filter(is_shared).count())
        };
        let mut fewest = usize::MAX;
        for shared in (0..self.processes.len()).filter_map(shared_tags) {
            fewest = fewest.min(shared);
            if fewest == 0 {
                break;
            }
        }
        move |member| shared_tags(self.process_of[member]) == Some(fewest)
    }

    /// The eligible member with the best copy of the task's state. The other members of a process count, too, because
    /// they share its state directory.
    fn with_state(&self, slot: usize, is_eligible: impl Fn(usize) -> bool) -> Option<usize> {
        let candidates = self.slots[slot].claims.iter().filter_map(|&(claim, claimant)| {
            let process = &self.processes[self.process_of[claimant]];
            let member = Some(claimant).filter(|claimant| is_eligible(*claimant) && claim <= Claim::Standby);
            let member = member.or_else(|| self.least_loaded_in(process, &is_eligible))?;
            Some((claim, process.load(), member))
        });
        candidates.min().map(|(_, _, member)| member)
    }

    fn least_loaded(&self, is_eligible: impl Fn(usize) -> bool) -> Option<usize> {
        let mut processes = self.by_load.iter();
        processes.find_map(|(_, process)| self.least_loaded_in(&self.processes[*process], &is_eligible))
    }

    fn least_loaded_in(&self, process: &Process<'_>, is_eligible: &impl Fn(usize) -> bool) -> Option<usize> {
        let eligible = process.members.iter().copied().filter(|member| is_eligible(*member));
        eligible.min_by_key(|member| self.targets[*member].len())
    }

    /// Gives the task to the member. Returns whether there is one.
    fn give(&mut self, slot: usize, role: Role, member: Option<usize>) -> bool {
        let Some(member) = member else { return false };
        let (slot, position) = (&mut self.slots[slot], self.process_of[member]);
        slot.holders.push(position);
        let id = slot.id.clone();
        self.targets[member].insert(Task { role, id });
        if role == Role::Active && self.targets[member].len() > self.share {
            self.extras -= 1;
        }
        let process = &mut self.processes[position];
        self.by_load.remove(&(process.load(), position));
        process.task_count += 1;
        self.by_load.insert((process.load(), position));
        true
    }
}

/// All tasks of the topology in their order, each with the members that have its state.
fn slots(members: &[Assignee<'_>], topology: &ConfiguredTopology) -> Vec<Slot> {
    let mut slots = Vec::new();
    for (id, subtopology) in &topology.subtopologies {
        slots.extend(
            Task::list(Role::Active, id, 0..subtopology.task_count).map(|task| Slot {
                id: task.id,
                is_stateful: subtopology.is_stateful,
                claims: Vec::new(),
                holders: Vec::new(),
            }),
        );
    }
    for (member, assignee) in members.iter().enumerate() {
        let assigned = assignee.previous.into_iter().flatten().map(|task| match task.role {
            Role::Active => (&task.id, Claim::Active),
            Role::Standby | Role::Warmup => (&task.id, Claim::Standby),
        });
        let on_disk = assignee.offsets.into_iter().flatten().map(|(id, offset)| {
            let offset = if *offset == LATEST_OFFSET { i64::MAX } else { *offset };
            (id, Claim::OnDisk(Reverse(offset)))
        });
        for (id, claim) in assigned.chain(on_disk) {
            if let Ok(slot) = slots.binary_search_by(|slot| slot.id.cmp(id)) {
                slots[slot].claims.push((claim, member));
            }
        }
    }
    slots
}
