//! The pushes that wait for a repair's turn on the follower's disk.
//!
//! A push is *old* if it starts below its high watermark. That is never so for a member of the ISR, and so no producer waits for it.
//!
//! REPL-8: old pushes wait beside the stream, which goes on with the other partitions. Later pushes of the same partition wait behind
//! them. None is acknowledged meanwhile, so the leader's window bounds their memory (REPL-1).

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use metadata::levels::Level;
use rpc::proto::{Lane, Push};
use types::FollowId;

use super::super::to_leader::{Closed, ToLeaderTx};
use super::LaneTask;
use crate::blocking::yield_after;
use crate::partition::{Partition, Prefetch};
use crate::repair_turns::RepairTurn;

/// The stream is read again after this many bytes of waiting pushes were written.
const ROUND_BYTES: usize = 1 << 20;

#[derive(Debug, Default)]
pub(super) struct OldRecords {
    /// The first push of each partition is old.
    pushes: HashMap<FollowId, VecDeque<Push>>,
    /// It may also have follows that have ended.
    order: VecDeque<FollowId>,
    /// For the first push of the first follow.
    turn: Option<RepairTurn>,
}

fn is_old(push: &Push) -> bool {
    !push.records.is_empty() && push.base_offset < push.high_watermark
}

impl OldRecords {
    /// Drops the pushes of a follow that has ended.
    pub(super) fn forget(&mut self, follow: FollowId) {
        if self.pushes.remove(&follow).is_some() && self.order.front() == Some(&follow) {
            self.turn = None;
        }
    }

    /// Waits until a push may be written.
    pub(super) async fn due(&self) {
        match &self.turn {
            Some(turn) => turn.begun().await,
            None => std::future::pending().await,
        }
    }

    fn add(&mut self, push: Push) {
        let follow = FollowId(push.follow_id);
        let pushes = self.pushes.entry(follow).or_insert_with(|| {
            self.order.push_back(follow);
            VecDeque::new()
        });
        // No window limits the pushes without records, and each push repeats what they say.
        pushes.pop_back_if(|last| last.records.is_empty());
        pushes.push_back(push);
    }

    /// Takes one old push, and the later ones up to the next old one. With the first, the replica may join the ISR.
    fn take_first(&mut self) -> Vec<Push> {
        let Some((follow, mut pushes)) = self.order.pop_front().and_then(|it| self.pushes.remove_entry(&it)) else {
            return Vec::new();
        };
        let count = 1 + pushes.iter().skip(1).take_while(|push| !is_old(push)).count();
        let taken = pushes.drain(..count).collect();
        if !pushes.is_empty() {
            self.pushes.insert(follow, pushes);
            self.order.push_back(follow);
        }
        taken
    }
}

impl LaneTask {
    /// Takes the pushes that must wait out of a message.
    pub(super) fn defer_old(&mut self, pushes: &mut Vec<Push>) {
        // A leader of release 0.5 has one window for a stream, which waiting pushes would fill.
        if self.lane == Lane::Tail && self.fetcher.shared.image.load().level() == Level::OLDEST {
            return;
        }
        let message_bytes: usize = pushes.iter().map(|push| push.records.len()).sum();
        pushes.retain_mut(|push| {
            let follow = FollowId(push.follow_id);
            let waits = self.old.pushes.contains_key(&follow) || (is_old(push) && self.by_follow.contains_key(&follow));
            if waits {
                if push.records.len() <= message_bytes / 2 {
                    // As a slice, it would keep the records of the other partitions in memory.
                    push.records = Bytes::copy_from_slice(&push.records);
                }
                self.old.add(std::mem::take(push));
            }
            !waits
        });
    }

    /// Queues the first waiting push for its turn, unless it is queued.
    pub(super) fn ask_for_turn(&mut self) {
        while self.old.turn.is_none()
            && let Some(&follow) = self.old.order.front()
        {
            let first = self.old.pushes.get(&follow).and_then(VecDeque::front);
            match first.zip(self.partition_of(follow)) {
                Some((push, partition)) => self.old.turn = Some(partition.ask_for_repair_turn(push.records.len())),
                None => drop(self.old.take_first()),
            }
        }
    }

    /// Writes the waiting pushes whose turns begin at once.
    pub(super) async fn write_old(&mut self, tx: &ToLeaderTx) -> Result<(), Closed> {
        let (mut bytes, mut prefetch) = (0, Prefetch::default());
        while bytes < ROUND_BYTES {
            self.ask_for_turn();
            let Some(turn) = self.old.turn.take_if(|turn| turn.has_begun()).map(Arc::new) else {
                break;
            };
            if let Some(next) = self.next_written().next() {
                prefetch.before_append(&next, self.next_written());
            }
            let pushes = self.old.take_first();
            self.wait_for_disk(&pushes, tx).await?;
            for push in &pushes {
                self.on_push(push, Some(&turn), tx).await?;
                bytes += push.records.len();
            }
        }
        yield_after(bytes).await;
        Ok(())
    }

    /// The partitions of the next round.
    fn next_written(&self) -> impl Iterator<Item = Arc<Partition>> {
        let firsts = self.old.order.iter().filter_map(|it| self.old.pushes.get(it)?.front());
        firsts.scan(0, |bytes, push| {
            let is_in_round = *bytes < ROUND_BYTES;
            *bytes += push.records.len();
            self.appended_by(push).filter(|_| is_in_round)
        })
    }
}
