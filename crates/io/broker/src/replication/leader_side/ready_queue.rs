//! The partitions that have something to send on a replication stream. A follow id identifies each one.

use std::collections::{HashSet, VecDeque};

use types::FollowId;

/// A queue of partitions, by follow id, without duplicates. It is first in, first out, so that a busy partition can't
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

    /// Moves all of `others` to the end.
    pub(super) fn append(&mut self, others: Self) {
        others.order.into_iter().for_each(|follow| self.push(follow));
    }
}
