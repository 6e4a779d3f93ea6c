//! The partitions that have something to send on a replication stream. Each is identified by its follow id, the id of
//! the follower's request to replicate it.

use std::collections::{HashSet, VecDeque};

use types::FollowId;

/// A queue of replicated partitions, without duplicates. It is first in, first out, so that a busy partition can't
/// starve the others.
#[derive(Debug, Default)]
pub(super) struct ReadyQueue {
    order: VecDeque<FollowId>,
    members: HashSet<FollowId>,
}

impl ReadyQueue {
    pub(super) fn push(&mut self, follow: FollowId) {
        if self.members.insert(follow) {
            self.order.push_back(follow);
        }
    }

    /// Queues the partition ahead of all others.
    pub(super) fn push_first(&mut self, follow: FollowId) {
        self.remove(follow);
        self.members.insert(follow);
        self.order.push_front(follow);
    }

    pub(super) fn remove(&mut self, follow: FollowId) -> bool {
        let is_there = self.members.remove(&follow);
        if is_there {
            self.order.retain(|one| *one != follow);
        }
        is_there
    }

    pub(super) fn pop(&mut self) -> Option<FollowId> {
        let follow = self.order.pop_front()?;
        self.members.remove(&follow);
        Some(follow)
    }

    pub(super) fn contains(&self, follow: FollowId) -> bool {
        self.members.contains(&follow)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.order.is_empty()
    }

    /// Appends the partitions in `others` to this queue.
    pub(super) fn append(&mut self, others: Self) {
        others.order.into_iter().for_each(|follow| self.push(follow));
    }
}
