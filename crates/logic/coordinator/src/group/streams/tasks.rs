//! Tasks: the units of work that a streams group assigns.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use types::PartitionIndex;

/// A task processes the partitions with one index of all input topics of a subtopology.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TaskId {
    /// The id of the subtopology.
    pub subtopology: Arc<str>,
    /// The index of the input partitions.
    pub partition: PartitionIndex,
}

/// What a member does with a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// The member processes the task's input.
    Active,
    /// The member keeps a copy of the task's state.
    Standby,
    /// The member restores the task's state in order to take the task over. Like Kafka 4.4, Klamm never assigns it.
    Warmup,
}

impl Role {
    /// All roles, in the order of the lists in messages and records.
    pub const ALL: [Self; 3] = [Self::Active, Self::Standby, Self::Warmup];
}

/// A task in one role.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Task {
    /// The role.
    pub role: Role,
    /// The task.
    pub id: TaskId,
}

impl Task {
    pub(crate) fn in_role(&self, role: Role) -> Self {
        Self {
            role,
            id: self.id.clone(),
        }
    }

    /// The tasks of one subtopology with these partitions.
    pub fn list<Partitions: IntoIterator<Item = i32>>(
        role: Role,
        subtopology: &str,
        partitions: Partitions,
    ) -> impl Iterator<Item = Self> + use<Partitions> {
        let subtopology: Arc<str> = Arc::from(subtopology);
        partitions.into_iter().map(move |partition| Self {
            role,
            id: TaskId {
                subtopology: Arc::clone(&subtopology),
                partition: PartitionIndex(partition),
            },
        })
    }
}

/// A set of tasks in any roles.
pub type Tasks = BTreeSet<Task>;

/// The tasks that a member holds. An active task has the epoch in which it was assigned (KIP-1251), the others 0.
pub type HeldTasks = BTreeMap<Task, i32>;

/// The sum of the changelog offsets of each task whose state a member has.
pub type TaskOffsets = BTreeMap<TaskId, i64>;

/// The partitions of the tasks in `role`, by subtopology. Messages and records list tasks in this form.
pub fn by_subtopology<'a>(tasks: impl IntoIterator<Item = &'a Task>, role: Role) -> BTreeMap<&'a str, Vec<i32>> {
    let mut lists: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for task in tasks.into_iter().filter(|task| task.role == role) {
        lists.entry(&task.id.subtopology).or_default().push(task.id.partition.0);
    }
    lists
}
