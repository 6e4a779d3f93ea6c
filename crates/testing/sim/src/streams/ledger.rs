//! The history of the streams group.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::topology::{Role, Task, Tasks};

/// A stream thread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Thread {
    pub(super) process: usize,
    /// A thread that starts again gets a new number, and so a new member id.
    pub(super) member: usize,
}

/// The time for which a member has held a task in one role.
#[derive(Debug)]
pub(super) struct Tenure {
    pub(super) thread: Thread,
    pub(super) task: Task,
    pub(super) role: Role,
    /// When the assignment arrived.
    pub(super) since_ms: u64,
    /// When the member sent its last successful heartbeat with the task. A member that the coordinator has removed still
    /// believes in its tasks, and no response may reach it. So only a heartbeat proves that it holds them.
    pub(super) confirmed_ms: Option<u64>,
}

/// What a running member knows.
#[derive(Debug, Clone, Default)]
pub(super) struct Standing {
    pub(super) epoch: i32,
    pub(super) tasks: Tasks,
    /// When its last successful heartbeat was sent.
    pub(super) heard_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// The number of members that have started.
    pub(super) members: usize,
    /// Whether the members stay in the group, and give up tasks at once.
    pub(super) is_calm: bool,
    pub(super) tenures: Vec<Tenure>,
    pub(super) standings: BTreeMap<Thread, Standing>,
    /// When the last StreamsGroupDescribe was sent that found the group stable.
    pub(super) stable_ms: u64,
}

pub(super) type SharedLedger = Arc<Mutex<Ledger>>;
