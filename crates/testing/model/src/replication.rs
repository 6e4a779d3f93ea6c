//! The steps between a leader and a follower.

use std::sync::Arc;

use partition::{FollowAnswer, FollowerAck, truncation_target};
use types::Offset;

use crate::checks::Violation;
use crate::log::{Log, index, offset};
use crate::messages::Ack;
use crate::node::{NOW, Slot};
use crate::world::World;

impl World {
    /// The follower acknowledges its log end to its leader.
    pub(crate) fn acknowledge(&mut self, at: usize) {
        let node = &self.nodes[at];
        let Some((leader, follow_id)) = node
            .follower()
            .and_then(|follower| Some((follower.leader?, follower.follow?)))
        else {
            return;
        };
        let Some(to) = self.nodes.iter().position(|node| node.id == leader) else {
            return;
        };
        // The follower can't acknowledge until the leader has accepted its request to replicate.
        if !self.nodes[to]
            .slots
            .iter()
            .any(|slot| slot.follow_id == follow_id && slot.replica == at)
        {
            return;
        }
        let ack = Ack {
            from: at,
            to,
            to_epoch: self.nodes[to].epoch,
            follow_id,
            end: node.acknowledgeable_end(),
        };
        self.flight_mut().ack(ack);
    }

    /// Replicates from leader to follower in one step. A network delay needn't be modelled, because it is equivalent to
    /// taking this step later. A follower ignores late messages from an earlier replication connection.
    pub(crate) fn push(&mut self, from: usize, to: usize) -> bool {
        let leader = Arc::clone(&self.nodes[from]);
        let Some(at) = leader.slots.iter().position(|slot| slot.replica == to) else {
            return false;
        };
        let slot = leader.slots[at];
        let follower = self.node_mut(to);
        let end = follower.log.end();
        let Some(state) = follower.follower() else {
            return false;
        };
        if state.check_push(slot.follow_id, slot.next_offset, end).is_err() {
            return false;
        }
        // The leader has deleted records that the follower lacks, and ends the session.
        if index(slot.next_offset) < leader.log.start {
            self.follow(to);
            return true;
        }
        let news = leader.log.records.get(index(slot.next_offset)..).unwrap_or_default();
        if news.iter().any(|record| record.epoch > state.leader_epoch) {
            return false;
        }
        for record in news {
            follower.log.append(*record);
        }
        let end = follower.log.end();
        let crate::node::Role::Follower(state) = &mut follower.role else {
            return false;
        };
        let rose = state.on_high_watermark(leader.high_watermark(), end);
        follower.log.take_start_of(&leader.log);
        let log_start = offset(follower.log.start);
        if log_start != slot.log_start {
            self.node_mut(from).slots[at].log_start = log_start;
        }
        if news.is_empty() {
            return rose || log_start != slot.log_start;
        }
        self.node_mut(from).slots[at].next_offset = end;
        self.acknowledge(to);
        true
    }

    pub(crate) fn take_follow(&mut self, message: usize) -> Result<bool, Violation> {
        let follow = self.flight.follows[message];
        let view = Arc::clone(&self.views[self.learned[follow.to]]);
        let node = self.node_mut(follow.to);
        let log = node.log.clone();
        let Some(leader) = node.leader_mut() else {
            return Ok(false);
        };
        if leader.leader_epoch() != follow.request.leader_epoch {
            return Ok(false);
        }
        let answered = leader.on_follow(&follow.request, &log, &|id| view.eligible(id), NOW);
        self.flight_mut().follows.remove(message);
        let Ok((answer, effects)) = answered else {
            return Ok(true);
        };
        let node = self.node_mut(follow.to);
        node.slots.retain(|slot| slot.replica != follow.from);
        if let FollowAnswer::Append(next_offset) = answer {
            node.slots.push(Slot {
                replica: follow.from,
                follow_id: follow.request.follow_id,
                next_offset,
                log_start: Offset::ZERO,
            });
            node.slots.sort_by_key(|slot| slot.replica);
        }
        self.settle(follow.to, effects)?;
        self.answer_follow(follow.from, follow.request.follow_id, answer, &log);
        Ok(true)
    }

    fn answer_follow(&mut self, at: usize, follow_id: types::FollowId, answer: FollowAnswer, leader: &Log) {
        let node = self.node_mut(at);
        let Some(follower) = node.follower() else { return };
        if follower.check_follow(follow_id).is_err() {
            return;
        }
        match answer {
            FollowAnswer::Append(_) => return,
            FollowAnswer::Truncate(end) => node.log.truncate_to(truncation_target(&node.log, end)),
            FollowAnswer::RestartAtLogStart(_) => {
                node.log = Log::default();
                node.log.take_start_of(leader);
            }
        }
        node.promise.update(node.flush, node.log.end());
        if let crate::node::Role::Follower(follower) = &mut node.role {
            follower.on_truncated(node.log.end());
            follower.high_watermark = follower.high_watermark.max(offset(node.log.start));
        }
        self.follow(at);
    }

    pub(crate) fn take_ack(&mut self, message: usize) -> Result<bool, Violation> {
        let ack = self.flight.acks[message];
        let view = Arc::clone(&self.views[self.learned[ack.to]]);
        let replica = self.nodes[ack.from].id;
        let before = self.nodes[ack.to].leader().cloned();
        let node = self.node_mut(ack.to);
        let Some(leader) = node.leader_mut() else {
            return Ok(false);
        };
        let taken = FollowerAck {
            replica,
            follow_id: ack.follow_id,
            end: ack.end,
        };
        let effects = leader.on_follower_ack(taken, &|id| view.eligible(id), NOW);
        if before.as_ref() == Some(leader) {
            return Ok(false);
        }
        self.flight_mut().acks.remove(message);
        self.settle(ack.to, effects).map(|()| true)
    }
}
